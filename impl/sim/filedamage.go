package sim

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"

	"purgelab/impl/vfs/crashfs"
)

// sectorBytes is the unit in which a disk loses data.
const sectorBytes = 512

// fileDamages lists the ways in which one file of a machine that is down gets damaged. Each begins at or near the given
// site, and returns what it did, or "" if it has changed nothing.
var fileDamages = []func(m *machine, x site, r *rand.Rand) string{
	(*machine).flipBit, (*machine).zeroSector, (*machine).truncateFile, (*machine).loseFile, (*machine).restoreOlderCopy,
}

func (m *machine) flipBit(x site, r *rand.Rand) string {
	if m.Disk.Rot(x.file, x.at, 1<<r.IntN(8)) != nil {
		return ""
	}
	m.scar(x.file)
	return fmt.Sprintf("%s byte %d", x.file, x.at)
}

func (m *machine) zeroSector(x site, _ *rand.Rand) string {
	from := x.at - x.at%sectorBytes
	sector := contentsOf(m.Disk, x.file)[from:]
	zeros := make([]byte, min(len(sector), sectorBytes))
	if bytes.HasPrefix(sector, zeros) || m.Disk.Put(x.file, from, zeros) != nil {
		return ""
	}
	m.scar(x.file)
	return fmt.Sprintf("%s has zeros in the sector at byte %d", x.file, from)
}

func (m *machine) truncateFile(x site, _ *rand.Rand) string {
	m.overwrite(x.file, contentsOf(m.Disk, x.file)[:x.at])
	return fmt.Sprintf("%s is truncated to %d bytes", x.file, x.at)
}

// loseFile leaves its scar on the file's directory.
func (m *machine) loseFile(x site, _ *rand.Rand) string {
	fs, dir := m.Disk.FS(), path.Dir(x.file)
	if err := errors.Join(fs.Remove("sim.damage.remove", x.file), fs.SyncDir("sim.damage.dirsync", dir)); err != nil {
		panic(err) // no fault is armed on a disk whose machine is down
	}
	m.scar(dir)
	return x.file + " is missing"
}

func (m *machine) restoreOlderCopy(x site, r *rand.Rand) string {
	now := contentsOf(m.Disk, x.file)
	var versions [][]byte
	for _, disk := range m.olderCopies {
		if old := contentsOf(disk, x.file); old != nil && !bytes.Equal(old, now) {
			versions = append(versions, old)
		}
	}
	if len(versions) == 0 {
		return ""
	}
	m.overwrite(x.file, versions[r.IntN(len(versions))])
	return x.file + " is replaced by an older copy"
}

// overwrite durably replaces the contents of a file, whether or not the disk has the room.
func (m *machine) overwrite(file string, data []byte) {
	defer m.Disk.SetCapacity(m.Disk.Capacity())
	m.Disk.SetCapacity(crashfs.Capacity{})
	h, err := m.Disk.FS().Open(file)
	if err == nil {
		_, err = h.WriteAt("sim.damage.write", data, 0)
		err = errors.Join(err, h.Truncate("sim.damage.truncate", int64(len(data))), h.Sync("sim.damage.sync"), h.Close())
	}
	if err != nil {
		panic(err) // no fault is armed on a disk whose machine is down
	}
	m.scar(file)
}

// contentsOf returns a copy of a file's bytes, or nil if there is no such file.
func contentsOf(disk *crashfs.Disk, file string) (data []byte) {
	disk.WalkContents(func(name string, _ uint64, isDir bool, c crashfs.Contents) {
		if name == file && !isDir {
			data = append([]byte{}, c.Bytes()...)
		}
	})
	return data
}

// KeepCopy keeps a copy of a machine's own disk, from which a later fault may restore a file.
func (f *Faults) KeepCopy(id int) {
	m := &f.machines[id]
	m.olderCopies = append(m.olderCopies, cmp.Or(m.foreign, m.Disk).Clone())
}
