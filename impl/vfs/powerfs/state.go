package powerfs

import (
	"errors"
	"math/rand/v2"
	"slices"

	"purgelab/impl/vfs/crashfs"
)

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
	ZeroOne                   // the data of one write and of the later ones to its file is dropped, but the length is kept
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

// States names the outcomes of a power loss that a script can replay: keep everything, drop everything, keep or drop one
// change, leave zeros for the appends to one file, or tear the last write. changes selects each call of Unsynced.
func (s *Snapshot) States(changes []Selector) []State {
	states := []State{{Rule: KeepAll}, {Rule: KeepNone}, {Rule: KeepJournaled}}
	var lastWrite []State
	extended := map[uint64]bool{}
	for i, c := range s.unsynced() {
		states = append(states, State{DropOne, changes[i]}, State{KeepOne, changes[i]})
		if c.extends() && !extended[c.inode()] {
			extended[c.inode()] = true
			states = append(states, State{ZeroOne, changes[i]})
		}
		if c.Kind == Write {
			lastWrite = []State{{TearOne, changes[i]}}
		}
	}
	return append(states, lastWrite...)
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

// named returns the outcome that a state names.
func (s *Snapshot) named(state State) (outcome, error) {
	none := s.unsynced()
	switch state.Rule {
	case Unnamed, KeepNone:
		return none, nil
	case KeepAll:
		return none.keeping(everyChange), nil
	case KeepJournaled:
		return s.journaled(none), nil
	}
	matched := 0
	for i := range none {
		if !state.Change.Matches(*none[i].Call) {
			continue
		}
		matched++
		if matched == state.Change.Nth {
			return none.with(state.Rule, i)
		}
	}
	return nil, ErrNoChange
}

// journaled returns what ext4 usually leaves: only fsyncs have committed the journal, and the write-backs that began
// before those have ended in time.
func (s *Snapshot) journaled(none outcome) outcome {
	o := none.keeping(func(c *change) bool { return c.flushedBy(s.journal.usual) && !c.forgotten() })
	o.completeOnExt4(s.journal.usual)
	return o
}

// with returns the outcome of a rule that concerns change i. Nothing survives in o.
func (o outcome) with(rule Rule, i int) (outcome, error) {
	if rule == KeepOne {
		o = o.keeping(o[i].is)
		o.keepDependencies()
		return o, nil
	}
	o = o.keeping(everyChange)
	switch c := &o[i]; rule {
	case DropOne:
		c.drop()
		o.dropDependents()
	case ZeroOne:
		o.dropData(i, 0, maxOffset)
	case TearOne:
		at := c.tearAt()
		if at == 0 || slices.ContainsFunc(o[i+1:], func(later change) bool { return c.sameFile(&later) }) {
			return nil, ErrNoChange
		}
		o.endFile(i, at)
		if at < c.parts[0].Length {
			c.dropData(at, maxOffset)
		}
	}
	return o, nil
}

// random returns an outcome that keeps each change of names, each length of a file and each sector with probability one half.
func (s *Snapshot) random(r *rand.Rand) outcome {
	o := s.unsynced()
	for i := range o {
		c := &o[i]
		c.keepsMetadata = c.hasMetadata() && r.IntN(2) == 0
		for k, p := range c.pages {
			c.pages[k].kept = p.written & uint8(r.Uint32())
		}
	}
	o.dropDependents()
	return o
}
