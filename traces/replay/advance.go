package replay

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

func takeReclaimSegment(d *driver, _ *localAct) error {
	return d.until(replica.Remove, observe.Reclaim)
}

func takeListOffsets(d *driver, a *localAct) error {
	for which, field := range []string{"start", "end"} {
		reply, err := d.read(&op.Request{Kind: op.ListOffsets, Which: op.Which(which)})
		if err != nil {
			return err
		}
		if a.after == nil { // a scenario has no expected state
			continue
		}
		if diff := differ(field, []int{a.Start, a.End}[which], int(reply.Position.Offset)); diff != nil {
			return diff
		}
	}
	return nil
}

// takePowerLossAdvance simulates a power loss for the purge design "advance" (DeleteRecords). The
// TLA+ action a says which unsynced writes survive. Its count of surviving message batches includes
// batches that the replica has already deleted, because the specification keeps those in its state.
func takePowerLossAdvance(d *driver, a *localAct) error {
	now, err := d.readTagged(d.crashImage())
	if err != nil {
		return err
	}
	f := now.directories[0]
	segs, kept := a.before.(*advanceState).Disk.Segs, 0
	for _, x := range f.Segs {
		if slices.ContainsFunc(segs[:a.Batches], func(b batch) bool { return b.Op == x.Op }) {
			kept++
		}
	}
	back := map[string]bool{} // removed files that reappear
	for _, b := range segs {
		if slices.Contains(a.Back, b.Op) {
			back[fmt.Sprintf("seg-%020d.log", b.Base)] = true
		}
	}
	on, err := d.stagedSurvivors(a)
	if err != nil {
		return err
	}
	keep := survivors{dataDir: now.dataDir}
	keep.leave(f, kept, a.Bookmarks)
	d.powerLoss(func(c crashfs.Change) bool {
		if c.From != "" && strings.HasPrefix(c.From, "seg-") {
			return !back[c.From]
		}
		return keep.change(c) && on(c)
	})
	return nil
}

// advanceState is a state of Advance.tla, decoded from a behaviour.
type advanceState struct {
	commonState
	Disk struct {
		partial
		Ckpt              advanceCheckpoint
		Segs              []batch // including the removed ones
		Gone              []int   // the ops of the removed batches
		Bms               []mark
		Synced, BmsSynced int
	}
	Undoable []int // the ops of the removed batches that a power loss can restore
}

type advanceCheckpoint struct{ Applied, Start, End int }

// advanceDisk holds the disk contents that are compared with Advance.tla.
type advanceDisk struct {
	Ckpt      advanceCheckpoint
	Segs      []batch
	Stable    []int // the ops of the batches that the worst power loss leaves
	Bms       []mark
	BmsSynced int
}

func (s *advanceState) view() localView {
	disk := advanceDisk{Ckpt: s.Disk.Ckpt, Bms: s.Disk.Bms, BmsSynced: s.Disk.BmsSynced}
	for i, b := range s.Disk.Segs {
		removed := slices.Contains(s.Disk.Gone, b.Op)
		if !removed {
			disk.Segs = append(disk.Segs, b)
		}
		if i < s.Disk.Synced && (!removed || slices.Contains(s.Undoable, b.Op)) {
			disk.Stable = append(disk.Stable, b.Op)
		}
	}
	v := s.viewWith(disk, front(s.Disk.Ckpt.Applied, s.Disk.Segs, s.Disk.Bms))
	if v.Mem != nil {
		v.Mem.Boundary = 0 // unused in this design
	}
	return v
}

func (d *driver) readAdvanceDisk() (any, error) {
	now, durable, err := readNowAndDurable(d, d.readTagged)
	if err != nil {
		return nil, err
	}
	f, kept := now.directories[0], durable.directories[0]
	disk := advanceDisk{Ckpt: advanceCheckpoint{f.Ckpt.Applied, f.Ckpt.Start, f.Ckpt.End}, Segs: f.Segs, Bms: f.Bms, BmsSynced: len(kept.Bms)}
	for _, b := range kept.Segs {
		disk.Stable = append(disk.Stable, b.Op)
	}
	return disk, nil
}
