package replay

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
)

// This file performs the actions of Ordered that differ in the variant in-place, and compares a single
// replica with that variant's states.

// A subdirectory is one that a purge in place empties.
type subdirectory struct {
	path func(dataDir string) string
	sync string // the label of its fsync
}

// subdirectoryOf returns the subdirectory that action a names.
func subdirectoryOf(a *localAct) (subdirectory, error) {
	switch a.K {
	case "segs":
		return subdirectory{segmentsIn, syncSegments}, nil
	case "bms":
		return subdirectory{bookmarksIn, syncBookmarks}, nil
	}
	return subdirectory{}, &invalidAction{fmt.Sprintf("k %q: must be segs or bms", a.K)}
}

func takeBootInPlace(d *driver, a *localAct) error {
	disk, err := d.readFlat(d.Disk)
	if err != nil {
		return err
	}
	if disk.marker.State != "begun" {
		return takeBoot(d, a)
	}
	d.beginBoot(before("purge.segment."))
	return nil
}

// cleanUntil runs the steps of the replica's purge until done holds.
func (d *driver) cleanUntil(a *localAct, done func() bool) error {
	for range d.stepLimit() {
		if _, err := d.work(replica.PurgeOn, ""); err != nil || done() {
			return err
		}
	}
	return &notTaken{a.Action}
}

func takeUnlink(d *driver, a *localAct) error {
	sub, err := subdirectoryOf(a)
	if err != nil {
		return err
	}
	if d.partialBoot != nil {
		return d.advanceBoot(before(sub.sync), a.Action)
	}
	dataDir, err := d.dataDirOn(d.Disk.FS())
	if err != nil {
		return err
	}
	return d.cleanUntil(a, func() bool { return len(list(d.Disk.FS(), sub.path(dataDir))) == 0 })
}

func takeSyncDir(d *driver, a *localAct) error {
	sub, err := subdirectoryOf(a)
	if err != nil {
		return err
	}
	if d.partialBoot != nil {
		return d.advanceBoot(after(sub.sync, 1), a.Action)
	}
	synced := false
	d.Disk.Arm(func(l vfs.Label, _ string) crashfs.Action {
		synced = synced || string(l) == sub.sync
		return crashfs.Continue
	})
	defer d.Disk.Arm(nil)
	return d.cleanUntil(a, func() bool { return synced })
}

// takeSyncFailsInPlace fails a directory fsync. The replica must stop with the error that makes its
// host reboot the machine.
func takeSyncFailsInPlace(d *driver, a *localAct) error {
	sub, err := subdirectoryOf(a)
	if err != nil {
		return err
	}
	err = d.failing(faultfs.FailBefore, sub.sync, a.Action)
	if !Stopped(err) || !errors.Is(err, vfs.ErrUnsure) {
		return err // if it is nil, the replica still runs, and the states differ
	}
	d.processCrash()
	return nil
}

func takePurgeSwitchInPlace(d *driver, a *localAct) error {
	if d.partialBoot != nil {
		return d.advanceBoot(after("purge.switch.checkpoint.dirsync", 1), a.Action)
	}
	return takePurgeSwitch(d, a)
}

func takePowerLossInPlace(d *driver, a *localAct) error {
	was := a.before.(*inPlaceState).directory()
	back := map[string]bool{}
	for _, b := range was.Unlinked.Segs {
		back["seg-"] = slices.Contains(a.Back, b.Op)
	}
	for _, m := range was.Unlinked.Bms {
		back[strings.TrimPrefix(m.Key, "k")] = slices.Contains(a.Back, m.Op)
	}
	writes := map[string]int{}
	for i, m := range was.Bms[:min(max(a.Bookmarks, 0), len(was.Bms))] {
		name := strings.TrimPrefix(m.Key, "k")
		unsynced := writes[name]
		if i >= was.BmsSynced {
			unsynced++
		}
		writes[name] = unsynced
	}
	return d.powerLossFlat(a, a.Batches, writes, back)
}

// inPlaceState is a state of Ordered.tla or Transfer.tla with InPlace.
type inPlaceState struct {
	commonState
	Disk struct {
		partial
		Marker, Stable marker
		Dirs           map[int]inPlaceDirectory // one, by the generation of its checkpoint
	}
	Undoable  []int // the ops whose removal a power loss can undo
	Finishing bool  // a boot is finishing a cleanup
}

type inPlaceDirectory struct {
	directory
	Unlinked struct {
		Segs []batch
		Bms  []mark
	}
	Dropped ignored
}

// directory returns the one directory of the state.
func (s *inPlaceState) directory() inPlaceDirectory {
	for _, f := range s.Disk.Dirs { //purgelab:unordered there is one
		return f
	}
	return inPlaceDirectory{}
}

// inPlaceDisk holds the disk contents that are compared with Ordered.tla in place.
type inPlaceDisk struct {
	Marker     marker
	Stable     marker // the marker that survives any power loss
	Ckpt       checkpoint
	Segs       []batch
	SegsSynced int
	Files      map[string]bookmarkFile
	// A power loss can bring back a removed file with messages, or with bookmarks.
	SegsUndoable, BmsUndoable bool
}

// addFile adds the file of one consumer's bookmark, with all its versions and the durable ones.
func (v *inPlaceDisk) addFile(key string, all, durable []bookmark) {
	if len(all) > 0 {
		v.Files[key] = bookmarkFile{newest(all, math.MaxInt), newest(all, v.Ckpt.Applied), newest(durable, math.MaxInt)}
	}
}

func (s *inPlaceState) view() localView {
	f := s.directory()
	disk := inPlaceDisk{
		Marker: s.Disk.Marker, Stable: s.Disk.Stable, Ckpt: f.Ckpt, Segs: f.Segs, SegsSynced: f.SegsSynced, Files: map[string]bookmarkFile{},
		SegsUndoable: slices.ContainsFunc(f.Unlinked.Segs, func(b batch) bool { return slices.Contains(s.Undoable, b.Op) }),
		BmsUndoable:  slices.ContainsFunc(f.Unlinked.Bms, func(m mark) bool { return slices.Contains(s.Undoable, m.Op) }),
	}
	disk.Ckpt.Boundary = 0 // only the marker holds it
	all, durable := map[string][]bookmark{}, map[string][]bookmark{}
	for i, m := range f.Bms {
		if all[m.Key] = append(all[m.Key], m.bookmark); i < f.BmsSynced {
			durable[m.Key] = all[m.Key]
		}
		disk.addFile(m.Key, all[m.Key], durable[m.Key])
	}
	serves := max(s.Disk.Marker.Op, front(f.Ckpt.Applied, f.Segs, f.Bms))
	v := s.viewWith(disk, serves)
	if s.Finishing || s.Up == "fenced" { // the implementation's boot has not returned, or it has stopped
		v.Up, v.Log, v.Mem = "down", nil, nil
	}
	return v
}

func (d *driver) readInPlaceDisk() (any, error) {
	now, durable, err := readNowAndDurable(d, d.readFlat)
	if err != nil {
		return nil, err
	}
	most := d.crashImage().Clone()
	most.PowerLossKeeping(func(c crashfs.Change) bool { return c.From == "" || c.To != "" }) // all but removals
	restored, err := d.readFlat(most)
	if err != nil {
		return nil, err
	}
	disk := inPlaceDisk{
		Marker: now.marker, Stable: durable.marker, Segs: now.segs, SegsSynced: min(len(durable.segs), len(now.segs)),
		Ckpt:         checkpoint{Applied: now.Ckpt.Applied, Settled: now.settled, Start: now.Ckpt.Start, End: now.Ckpt.End},
		Files:        map[string]bookmarkFile{},
		SegsUndoable: len(restored.segs) > len(now.segs),
	}
	for key, versions := range restored.marks { //purgelab:unordered each goes under its own key
		disk.addFile(key, now.marks[key], durable.marks[key])
		disk.BmsUndoable = disk.BmsUndoable || len(versions) > len(now.marks[key])
	}
	return disk, nil
}
