package powerfs

import (
	"maps"
	"slices"
	"time"

	"purgelab/impl/vfs/crashfs"
)

// A Disk with a capacity charges what ext4 charges: a page for each directory, and each page of a file that was written
// or preallocated. An empty file, a name and a hole are free, and so is an overwrite. A file is freed once it has neither
// a name nor an open handle. crashfs.Capacity cannot do this, because crashfs sees neither fallocate nor those handles.
//
// The disk does not charge for the extent tree of a fragmented file, or for the further pages of a large directory. It
// takes a store to a mapping even if it is full, where ext4 would send SIGBUS; see Overdrawn.

// space is the part of a Disk that limits its size. The disk's lock guards it.
type space struct {
	capacity int64 // in bytes; 0 means no limit
	refused  []Call
	// overdrawn is set once a store to a mapping has needed a page that was not free.
	overdrawn bool
	// handles counts the open handles of each file.
	handles map[*attributes]int
}

// SetCapacity limits the disk to the given number of bytes, or lifts the limit if that is 0. A disk that holds more is
// full, and loses nothing. A Snapshot has no capacity.
func (d *Disk) SetCapacity(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.capacity = bytes
}

// Used returns the bytes that the files and directories take.
func (d *Disk) Used() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.awaitUnlinked()
	return d.usedPages() * page
}

// TakeRefused returns the calls that have failed with ENOSPC for the disk's capacity, and forgets them.
func (d *Disk) TakeRefused() (calls []Call) {
	d.mu.Lock()
	defer d.mu.Unlock()
	calls, d.refused = d.refused, nil
	return calls
}

// Overdrawn reports whether the disk has taken a store to a mapping without room for it. Host.WriteBack passes on the latest stores.
func (d *Disk) Overdrawn() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.overdrawn
}

func (d *Disk) usedPages() (used int64) {
	counted := map[uint64]bool{}
	count := func(a *attributes) {
		if a != nil && !counted[a.id] {
			counted[a.id] = true
			used += int64(a.pages.count())
		}
	}
	d.disk.WalkContents(func(_ string, inode uint64, dir bool, _ crashfs.Contents) {
		if dir {
			used++
		} else {
			count(d.attributes[inode])
		}
	})
	for a := range d.handles {
		count(a)
	}
	return used
}

func (d *Disk) freePages() int64 { return max(d.capacity/page-d.usedPages(), 0) }

// hasRoom reports whether the given number of pages is free. It may release the disk's lock for a while.
func (d *Disk) hasRoom(pages int) bool {
	if d.capacity == 0 || int64(pages) <= d.freePages() {
		return true
	}
	d.awaitUnlinked()
	return d.capacity == 0 || int64(pages) <= d.freePages()
}

// fitting returns the end of that first part of a file's bytes [from, to) for which the disk has room.
func (d *Disk) fitting(file *attributes, from, to int64) int64 {
	if d.capacity == 0 || d.hasRoom(pages{}.with(from, to).minus(file.pages).count()) {
		return to
	}
	free := d.freePages()
	for at := roundDown(from); at < to; at += page {
		if file.pages.holds(at) {
			continue
		} else if free == 0 {
			return max(at, from)
		}
		free--
	}
	return to
}

// refuse records that the current call finds no room.
func (d *Disk) refuse() {
	if len(d.refused) < maxCalls {
		d.refused = append(d.refused, *d.origin)
	}
}

// awaitUnlinked waits for the release of each file that has no name. FUSE reports a release only some time after the
// last close has returned. The wait passes in full if a program does hold such a file.
func (d *Disk) awaitUnlinked() {
	holdsPages := func(a *attributes) bool { return a.links == 0 && a.pages.count() > 0 }
	origin, deadline := d.origin, time.Now().Add(releaseLimit)
	for slices.ContainsFunc(slices.Collect(maps.Keys(d.handles)), holdsPages) && time.Now().Before(deadline) {
		d.mu.Unlock()
		time.Sleep(time.Millisecond)
		d.mu.Lock()
	}
	if d.origin != origin { // another call has passed meanwhile
		d.origin = origin
		d.disk.SetOrigin(origin)
	}
}
