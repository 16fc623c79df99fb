package powerfs

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"path"
	"slices"

	"purgelab/impl/vfs/crashfs"
)

// page is the unit in which the kernel writes a file back.
const page = 4096

// ErrNoChange is the error of a State that names a change which the disk does not have.
var ErrNoChange = errors.New("the disk did not have that unsynced change")

// Rule says what a power loss does with the unsynced changes.
type Rule uint8

const (
	Unnamed       Rule = iota // the caller decides
	KeepAll                   // as when only the process is killed
	KeepNone                  // every change is dropped
	KeepJournaled             // only the changes that ext4 has committed to its journal by then are kept
	KeepOne                   // one change is kept, with the earlier changes of the same names
	DropOne                   // one change is dropped, with the later changes of the same names
	TearOne                   // the second half of one write is dropped
)

// State names one outcome of a power loss.
type State struct {
	Rule Rule
	// Change selects one of the unsynced changes by its call, for the rules that concern one.
	Change Selector
}

// NeedsFUSE reports whether the state keeps something that a real file system would not. For the others, such
// a file system drops what it can.
func (s State) NeedsFUSE() bool { return s.Rule == KeepAll || s.NamesChange() }

// NamesChange reports whether the state concerns one change.
func (s State) NamesChange() bool { return s.Rule >= KeepOne }

// change is what one call has changed and no fsync has made durable.
type change struct {
	*Call
	// parts holds one element for each file or directory that the call has changed.
	parts []crashfs.Unsynced
	// kept is set if all of the change survives the power loss, and torn if a part of it does.
	kept, torn bool
	// recordBytes is the length that survives of a torn record, or 0. See records.go.
	recordBytes int64
	// flushed is set for a write that ext4 has saved before it committed a rename of the file.
	flushed bool
}

// unsynced lists a disk's unsynced changes in the order of their calls.
func unsynced(disk *crashfs.Disk) (changes []change) {
	parts := disk.Unsynced()
	slices.SortStableFunc(parts, func(a, b crashfs.Unsynced) int { return cmp.Compare(a.Origin.(*Call).number, b.Origin.(*Call).number) })
	for _, part := range parts {
		if n := len(changes); n == 0 || changes[n-1].Call != part.Origin {
			changes = append(changes, change{Call: part.Origin.(*Call)})
		}
		last := &changes[len(changes)-1]
		last.parts = append(last.parts, part)
	}
	return changes
}

func (c *change) forgotten() bool { return c.parts[0].Forgotten }

// extends reports whether the change is a write that makes its file longer.
func (c *change) extends() bool { return c.Kind == Write && c.parts[0].End > c.parts[0].Length }

func (c *change) sameFile(other *change) bool { return c.parts[0].Inode == other.parts[0].Inode }

// sharesName reports whether two changes concern one directory entry. No file system reorders those: it cannot,
// for example, keep the creation of a file but drop the earlier rename that freed its name.
func (c *change) sharesName(other *change) bool {
	for _, a := range c.parts {
		for _, b := range other.parts {
			has := func(name string) bool { return name != "" && (name == b.From || name == b.To) }
			if a.Inode == b.Inode && (has(a.From) || has(a.To)) {
				return true
			}
		}
	}
	return false
}

// dropDependents drops each change that follows a dropped change of the same name.
func dropDependents(changes []change) {
	var dropped []*change
	for i := range changes {
		if c := &changes[i]; c.parts[0].Names() {
			if c.kept = c.kept && !slices.ContainsFunc(dropped, c.sharesName); !c.kept {
				dropped = append(dropped, c)
			}
		}
	}
}

// keepDependencies keeps each change that precedes a kept change of the same name.
func keepDependencies(changes []change) {
	var kept []*change
	for i := range slices.Backward(changes) {
		c := &changes[i]
		if c.kept = c.kept || slices.ContainsFunc(kept, c.sharesName); c.kept {
			kept = append(kept, c)
		}
	}
}

// tearAt returns the offset at which a write is torn, or 0 if it cannot be. A disk writes each sector as a
// whole, but a file may end at any byte of an append.
func (c *change) tearAt() int64 {
	w := c.parts[0]
	if c.Kind != Write || c.forgotten() || len(c.parts) > 1 {
		return 0
	}
	middle := (w.Offset + w.End) / 2
	for _, unit := range []int64{page, crashfs.Sector} {
		below := middle - middle%unit
		for _, at := range []int64{below, below + unit} {
			if w.Offset < at && at < w.End {
				return at
			}
		}
	}
	if middle > max(w.Offset, w.Length-1) {
		return middle
	}
	return 0
}

// loseAs applies a power loss with a named outcome to a disk that equals the snapshot.
func (s *Snapshot) loseAs(disk *crashfs.Disk, state State) (*Loss, error) {
	changes := s.markFlushed(unsynced(disk))
	named, matched := -1, 0
	for i := range changes {
		c := &changes[i]
		if state.Change.Matches(*c.Call) {
			if matched++; matched == state.Change.Nth {
				named = i
			}
		}
		switch state.Rule {
		case KeepAll, TearOne:
			c.kept = true
		case KeepJournaled:
			c.kept = c.flushed || c.Kind != Write && c.number < s.journaled
		case KeepOne:
			c.kept = i == named
		case DropOne:
			c.kept = i != named
		}
	}
	switch {
	case state.NamesChange() && named < 0:
		return nil, ErrNoChange
	case state.Rule == KeepJournaled:
		keepReplacements(changes)
	case state.Rule == KeepOne:
		keepDependencies(changes)
	case state.Rule == DropOne:
		dropDependents(changes)
	case state.Rule == TearOne:
		c := &changes[named]
		if c.kept, c.torn = false, true; !disk.Shorten(c.parts[0], c.tearAt()) {
			return nil, ErrNoChange
		}
	}
	return s.lose(disk, changes), nil
}

// lose drops the changes of a disk that are neither kept nor torn.
func (s *Snapshot) lose(disk *crashfs.Disk, changes []change) *Loss {
	survives := map[any]bool{}
	for _, c := range changes {
		survives[c.Call] = c.kept || c.torn
	}
	disk.PowerLossKeeping(func(c crashfs.Change) bool { return survives[c.Origin] })
	return describeLoss(changes, s.journaled)
}

// loseAtRandom applies a power loss to a disk that equals the snapshot. It keeps each change of names, each length of
// a file and each sector with probability one half.
func (s *Snapshot) loseAtRandom(disk *crashfs.Disk, r *rand.Rand) *Loss {
	changes, byCall, lastKept := s.markFlushed(unsynced(disk)), map[any]*change{}, map[*change]bool{}
	for i := range changes {
		c := &changes[i]
		byCall[c.Call], c.kept = c, c.Kind == Write || r.IntN(2) == 0
	}
	dropDependents(changes)
	disk.PowerLossKeeping(func(piece crashfs.Change) bool {
		c := byCall[piece.Origin]
		if c.Kind != Write {
			return c.kept
		}
		keep := r.IntN(2) == 0
		c.kept, lastKept[c] = c.kept && keep, keep
		c.torn = c.torn || keep
		return keep
	})
	for _, c := range byCall {
		// The last piece of an append is the file's length, without which the others do not show.
		invisible := c.extends() && c.parts[0].Offset >= c.parts[0].Length && !lastKept[c]
		c.torn = c.torn && !c.kept && !invisible
	}
	return describeLoss(changes, s.journaled)
}

// syncPaths returns the files or directories whose fsync makes the change durable.
func (c *change) syncPaths() (paths []string) {
	for _, part := range c.parts {
		paths = append(paths, path.Clean(part.Path))
	}
	return slices.Compact(paths)
}
