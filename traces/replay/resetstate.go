package replay

import (
	"math"
	"slices"
)

// This file compares a single replica with the states of ResetRecord and TransferReset.

// resetState is a state of ResetRecord.tla or TransferReset.tla.
type resetState struct {
	commonState
	Disk struct {
		partial
		resetRecords
		Segs  file[batch]
		Files map[string]file[version] // by bookmark key
	}
	Found     int  // the highest op that the last boot found on the disk
	Finishing bool // a boot is finishing a bookmark cleanup
	Work      struct {
		partial
		Step string // the stage of the running purge
	}
}

// A file is the specification's model of a file on disk: a sequence of entries, of which the first
// Synced are durable.
type file[E any] struct {
	Entries []E `tla:"es"`
	Synced  int
}

// A version is one stored value of a consumer's offset, with its purge generation. The TLA+
// specification models each consumer's bookmark file as a sequence of these values, oldest first.
type version struct {
	bookmark
	Generation int `tla:"g"`
}

// resetDisk holds the disk contents that are compared with ResetRecord.tla.
type resetDisk struct {
	resetRecords
	Segs       []batch
	SegsSynced int
	Files      map[string]bookmarkFile
}

// bookmarkFile summarizes the file that holds the history of one consumer's stored offset, for
// comparison with the specification. Now is the latest offset. Then is the offset at the time of the
// last checkpoint. Stable is the latest offset that would survive a power loss.
type bookmarkFile struct{ Now, Then, Stable *bookmark }

// addFile adds one consumer's bookmark file to the disk state that is compared with the
// specification. The file holds a history of the consumer's stored offset. The slice all is that
// history, oldest first, and durable is the part that would survive a power loss.
func (v *resetDisk) addFile(key string, all, durable []bookmark) {
	if len(all) == 0 {
		return
	}
	f := bookmarkFile{Now: newest(all, math.MaxInt), Stable: newest(durable, math.MaxInt)}
	if !v.resetting() && !v.cleaning() {
		f.Then = newest(all, v.Ckpt.Applied)
	}
	v.Files[key] = f
}

// newest returns a consumer's stored offset as of op n, or nil if it had none. The slice versions is
// the history of that offset, oldest first.
func newest(versions []bookmark, n int) *bookmark {
	for _, v := range slices.Backward(versions) {
		if v.Op <= n {
			return &v
		}
	}
	return nil
}

func (s *resetState) view() localView {
	disk := resetDisk{s.Disk.resetRecords, s.Disk.Segs.Entries, s.Disk.Segs.Synced, map[string]bookmarkFile{}}
	serves := max(s.Found, front(disk.Ckpt.Applied, disk.Segs, nil))
	for key, f := range s.Disk.Files { //purgelab:unordered each goes under its own key
		var versions []bookmark
		for _, v := range f.Entries {
			versions = append(versions, v.bookmark)
		}
		if n := len(versions); n > 0 {
			serves = max(serves, versions[n-1].Op)
		}
		disk.addFile(key, versions, versions[:f.Synced])
	}
	if s.Mem != nil && s.Mem.Gen > s.Mem.Settled || s.Work.Step != "none" || disk.resetting() {
		serves = math.MaxInt // the replica must finish a purge first
	}
	v := s.viewWith(disk, serves)
	if s.Finishing { // the implementation's boot has not returned yet
		v.Up, v.Log, v.Mem = "down", nil, nil
	}
	if v.Mem != nil && disk.resetting() {
		v.Mem.Bookmarks = nil
	}
	return v
}

func (d *driver) readResetDisk() (any, error) {
	now, durable, err := readNowAndDurable(d, d.readFlat)
	if err != nil {
		return nil, err
	}
	disk := resetDisk{now.resetRecords, now.segs, min(len(durable.segs), len(now.segs)), map[string]bookmarkFile{}}
	for key, versions := range now.marks { //purgelab:unordered each goes under its own key
		disk.addFile(key, versions, durable.marks[key])
	}
	return disk, nil
}
