package powerfs

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"purgelab/impl/vfs/crashfs"
)

// Snapshot is a Disk at one instant, with its unsynced changes. It is not safe for concurrent use.
type Snapshot struct {
	disk       *crashfs.Disk
	attributes map[uint64]attributes
	journal    journal
	calls      int
	// lostPower is set if a power loss has changed the files since the attributes were copied.
	lostPower bool
}

// snapshot copies the disk, without the directory entries whose names omit accepts. The caller holds its lock.
func (d *Disk) snapshot(omit func(name string) bool) *Snapshot {
	s := &Snapshot{disk: d.disk.Snapshot(omit), attributes: map[uint64]attributes{}, journal: d.journal, calls: d.calls}
	for _, inode := range s.disk.Inodes() {
		if a := d.attributes[inode]; a != nil {
			s.attributes[inode] = *a
		}
	}
	return s
}

// Snapshot copies the disk as it is now.
func (d *Disk) Snapshot() *Snapshot {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.awaitCloses()
	return d.snapshot(nil)
}

// Copy returns a snapshot that another goroutine may use.
func (s *Snapshot) Copy() *Snapshot {
	copied := *s
	copied.disk = s.disk.Snapshot(nil)
	return &copied
}

// Deduplicate makes the disk and its later snapshots share the memory of the bytes that s has too. It counts as a change of s.
func (d *Disk) Deduplicate(s *Snapshot) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.disk.Deduplicate(s.disk)
}

// Paths returns the path of each file, in order.
func (d *Disk) Paths() []string {
	paths := d.actualPaths()
	for i, path := range paths {
		paths[i] = shown(d.names, path)
	}
	return paths
}

func (d *Disk) actualPaths() (paths []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.disk.WalkContents(func(path string, _ uint64, dir bool, _ crashfs.Contents) {
		if !dir {
			paths = append(paths, path)
		}
	})
	return paths
}

// LosePower returns the disk after a power loss with the given outcome.
func (s *Snapshot) LosePower(state State) (*Snapshot, *Loss, error) {
	after, err := s.Aftermath(state)
	return after.Disk, after.Loss, err
}

// Digest returns a hash of the files as they are, and as a power loss would leave them.
func (s *Snapshot) Digest() uint64 {
	hashes := binary.LittleEndian.AppendUint64(nil, s.disk.Digest())
	none := s.unsynced()
	for _, c := range none {
		hashes = fmt.Append(hashes, c.parts[0].Offset, c.parts[0].End, c.forgotten(), c.number <= s.journal.certain, ";")
	}
	if len(none) > 0 {
		for _, o := range []outcome{s.journaled(none), none} {
			hashes = binary.LittleEndian.AppendUint64(hashes, s.after(o).disk.Digest())
		}
	}
	return xxhash.Sum64(hashes)
}

// CachedOnly reports whether some data is in the page cache only, because its fsync has failed.
func (s *Snapshot) CachedOnly() bool {
	return slices.ContainsFunc(s.unsynced(), func(c change) bool { return c.forgotten() })
}

// Unsynced returns the calls whose changes are not durable, in order.
func (s *Snapshot) Unsynced() (calls []Call) {
	for _, c := range s.unsynced() {
		calls = append(calls, *c.Call)
	}
	return calls
}

// After returns the files that a power loss with the given outcome leaves.
func (s *Snapshot) After(state State) (Files, *Loss, error) {
	after, loss, err := s.LosePower(state)
	if err != nil {
		return nil, nil, err
	}
	return after.files(), loss, nil
}

// Export writes the files, as the page cache shows them, to a directory that is empty or does not exist.
func (s *Snapshot) Export(dir string) error { return export(s.files(), dir) }

func (s *Snapshot) files() (files Files) {
	s.disk.WalkContents(func(path string, inode uint64, dir bool, data crashfs.Contents) {
		a, known := s.attributes[inode]
		if !known {
			a = *newAttributes(inode)
		}
		files = append(files, File{Path: path, Dir: dir, data: data, attributes: a})
	})
	return files
}

// Files lists the contents of a disk, each directory before its entries.
type Files []File

// File is a file, a symbolic link or a directory. Its path is relative to the mount point.
type File struct {
	Path string
	Dir  bool
	data crashfs.Contents
	attributes
}

// Digest returns a hash of the paths and the contents.
func (files Files) Digest() uint64 {
	h := xxhash.New()
	for _, f := range files {
		fmt.Fprintf(h, "%q %t %q %d;", f.Path, f.Dir, f.target, f.data.Size())
		for offset, data := range f.data.Data() {
			fmt.Fprintf(h, "%d %d;", offset, len(data))
			_, _ = h.Write(data) // cannot fail
		}
	}
	return h.Sum64()
}
