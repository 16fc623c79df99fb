package replay

import (
	"maps"
	"slices"
	"strconv"

	"purgelab/impl/vfs/crashfs"
)

// progress counts the steps of the current purge that the replica has performed since its last boot.
type progress struct{ steps int }

func (p progress) begun() bool    { return p.steps >= 1 }
func (p progress) switched() bool { return p.steps >= 2 }

// takePowerLossOrdered simulates a power loss for the purge design "ordered". The TLA+ action a says
// which unsynced disk changes survive, so the real disk ends up as the specification's does.
func takePowerLossOrdered(d *driver, a *localAct) error {
	now, err := d.readTagged(d.crashImage())
	if err != nil {
		return err
	}
	back := map[string]bool{}
	for _, g := range a.Back {
		back["gen-"+strconv.Itoa(g)] = true
	}
	keep := survivors{back: back, dataDir: now.dataDir}
	if f := now.directories[now.present]; f != nil {
		keep.leave(f, a.Batches, a.Bookmarks)
	}
	on, err := d.stagedSurvivors(a)
	if err != nil {
		return err
	}
	d.powerLoss(func(c crashfs.Change) bool {
		switch {
		case c.Path == now.dataDir && c.To == "marker":
			return now.marker == a.Marker // the latest marker survives
		case c.Path == now.dataDir && back[c.From]:
			return false
		}
		return keep.change(c) && on(c)
	})
	return nil
}

// survivors describes which message batches and consumer offsets a simulated power loss leaves on disk.
type survivors struct {
	dataDir string // the data directory
	back    map[string]bool
	ends    map[string]int64 // by file: the end of its last surviving entry
}

// leave records that a simulated power loss is to keep only the first s message batches and the first
// b consumer offset entries in f, the parsed files of one directory.
func (k *survivors) leave(f *directory, s, b int) {
	k.ends = map[string]int64{}
	for i, x := range f.Segs {
		if _, ok := k.ends[x.file]; !ok || i < s {
			k.ends[x.file] = 0
		}
		if i < s {
			k.ends[x.file] = x.end
		}
	}
	for i, x := range f.Bms {
		if _, ok := k.ends[x.file]; !ok {
			k.ends[x.file] = 0
		}
		if i < b {
			k.ends[x.file] = x.end
		}
	}
}

// change reports whether a simulated power loss keeps the unsynced disk change c. In a file of
// messages or consumer offsets, a write is kept only up to the file offset in k.ends, and the file's
// creation only if some of its data is kept. Deletions in a directory listed in k.back are undone.
// All other changes are kept.
func (k *survivors) change(c crashfs.Change) bool {
	for g := range k.back { //purgelab:unordered it only tests for a match
		if c.Path == k.dataDir+"/"+g && c.From != "" {
			return false // a removal from a directory that reappears
		}
	}
	if c.Names() {
		end, entries := k.ends[c.Path+"/"+c.To]
		return !entries || end > 0
	}
	end, entries := k.ends[c.Path]
	return !entries || c.End <= end
}

// orderedState is a state of Ordered.tla or Transfer.tla, decoded from a behaviour.
type orderedState struct {
	commonState
	Disk struct {
		partial
		Marker, Stable marker
		Dirs           map[int]directory // by generation
		Gone           []int             // the directories that have been removed
	}
	Undoable []int
}

// orderedDisk holds the disk contents that are compared with Ordered.tla.
type orderedDisk struct {
	Marker   marker
	Stable   marker // the marker that survives any power loss
	Dirs     map[int]directory
	Undoable []int // the removed directories that a power loss can restore
}

// addDirectory adds the files f of generation g to the disk state that is compared with the
// specification. The counts of fsynced batches and bookmarks are compared only for the generation
// that a restart would open. They are therefore set to zero unless opened is true.
func (v *orderedDisk) addDirectory(g int, f directory, opened bool) {
	if !opened {
		f.SegsSynced, f.BmsSynced = 0, 0
	}
	v.Dirs[g] = f
}

func (s *orderedState) view() localView {
	disk := orderedDisk{Marker: s.Disk.Marker, Stable: s.Disk.Stable, Dirs: map[int]directory{}, Undoable: s.Undoable}
	opened := s.openedAtBoot()
	for g, f := range s.Disk.Dirs { //purgelab:unordered each goes under its own key
		if !slices.Contains(s.Disk.Gone, g) {
			disk.addDirectory(g, f, g == opened)
		}
	}
	f := s.Disk.Dirs[opened] // with a defect, the marker can name a missing directory
	return s.viewWith(disk, max(s.Disk.Marker.Op, front(f.Ckpt.Applied, f.Segs, f.Bms)))
}

// openedAtBoot returns the generation whose data the replica would open if it restarted now. Each
// generation has its own directory, and the choice depends on whether the last purge completed. It
// mirrors the TLA+ operator OpenedAtBoot.
func (s *orderedState) openedAtBoot() int {
	opened := 0
	switch m := s.Disk.Marker; m.State {
	case "complete":
		opened = m.Generation
	case "begun":
		for g := range s.Disk.Dirs { //purgelab:unordered a maximum
			if g < m.Generation && !slices.Contains(s.Disk.Gone, g) {
				opened = max(opened, g)
			}
		}
	}
	return opened
}

// front returns the highest op number on a replica's disk: the maximum over the checkpoint, the
// message batches and the bookmarks. A restarted replica must apply its log up to that op before it
// serves clients. It mirrors the TLA+ operator Front.
func front(checkpoint int, segs []batch, bms []mark) int {
	if n := len(segs); n > 0 {
		checkpoint = max(checkpoint, segs[n-1].Op)
	}
	if n := len(bms); n > 0 {
		checkpoint = max(checkpoint, bms[n-1].Op)
	}
	return checkpoint
}

func (d *driver) readOrderedDisk() (any, error) {
	now, durable, err := readNowAndDurable(d, d.readTagged)
	if err != nil {
		return nil, err
	}
	disk := orderedDisk{Marker: now.marker, Stable: durable.marker, Dirs: map[int]directory{}}
	for g, f := range now.directories { //purgelab:unordered each goes under its own key
		if kept := durable.directories[g]; kept != nil {
			f.SegsSynced, f.BmsSynced = len(kept.Segs), len(kept.Bms)
		}
		disk.addDirectory(g, *f, g == now.present)
	}
	for _, g := range slices.Sorted(maps.Keys(durable.directories)) {
		if now.directories[g] == nil {
			disk.Undoable = append(disk.Undoable, g)
		}
	}
	return disk, nil
}
