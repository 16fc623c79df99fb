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

// A version is one entry of a consumer's bookmark file in the specification: a stored offset with
// its purge generation.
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

// bookmarkFile holds the values in one consumer's bookmark file that are compared with the
// specification: the newest stored offset (Now), the one as of the checkpoint (Then), and the newest
// durable one (Stable).
type bookmarkFile struct{ Now, Then, Stable *bookmark }

// addFile adds one consumer's bookmark file to the disk contents that are compared with the
// specification. It takes the list of all offsets that the file holds, and the list of those that
// would survive a power loss.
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

// newest returns the last version of a bookmark that was stored by an op up to n, or nil.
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
