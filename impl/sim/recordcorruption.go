package sim

import (
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"purgelab/impl/host"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// Damage corrupts a small metadata file of machine id's replica of partition p, by flipping a bit
// or cutting off its second half. The file's name matches pattern. Like all corruption, this is
// allowed only on a minority of the machines (or the only one), and in one partition on each.
// Damage returns the file's path, or "" if the fault is not allowed.
func (f *Faults) Damage(id, p int, pattern string, r *rand.Rand) string {
	m := &f.machines[id]
	if !f.mayCorrupt(m, p) {
		return ""
	}
	// Read from a clone, because the machine's own handles are invalid after a crash.
	fs, at := m.Disk.Clone().FS(), f.runningShard(m, p)
	who := host.Identity(id, at.partition, at.incarnation)
	files := slices.DeleteFunc(filesUnder(fs, at.dir()), func(file string) bool {
		matches, _ := path.Match(pattern, path.Base(file))
		_, answer, _ := record.Read(fs, file, who)
		return !matches || answer != record.Value
	})
	if len(files) == 0 {
		return ""
	}
	file := files[r.IntN(len(files))]
	size, err := sizeOf(fs, file)
	if err != nil || size == 0 {
		return ""
	}
	if r.IntN(3) == 0 {
		err = m.Disk.Tear(file, size/2)
	} else {
		err = m.Disk.Rot(file, r.Int64N(size), 1<<r.IntN(8))
	}
	if err != nil {
		return ""
	}
	f.noteCorruption(m, op.Partition(p))
	m.scar(file)
	f.Effects.Rotten++
	return file
}

// filesUnder returns the sorted paths of the files in dir and its subdirectories.
func filesUnder(fs vfs.FS, dir string) (files []string) {
	names, _ := fs.List(dir) // a missing directory has none
	for _, name := range names {
		if sub, ok := strings.CutSuffix(name, "/"); ok {
			files = append(files, filesUnder(fs, dir+"/"+sub)...)
		} else {
			files = append(files, dir+"/"+name)
		}
	}
	slices.Sort(files)
	return files
}

func sizeOf(fs vfs.FS, file string) (int64, error) {
	f, err := fs.Open(file)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return f.Size()
}
