package compaction

import "slices"

// SelectionSteps is the length of the longest scripts of a selection. Two transactions need four requests, and a
// tombstone in one of them needs a value before it.
const SelectionSteps = 5

const lastPhase = 2

// write describes a value or a tombstone by what a cleaner must know to decide on it.
type write struct {
	kind Kind
	// end is Commit or Abort in a transaction, and otherwise Value.
	end Kind
	// phase is that of the write, and endPhase that in which it takes effect or is aborted. They count from 0.
	phase, endPhase int
	// replaces is set if its key has a value before it.
	replaces bool
}

// trait is a write, alone or with a later one that is related to it.
type trait struct {
	write
	relation relation
	later    write
}

type relation uint8

const (
	alone           relation = iota
	sameKey                  // the later write is the next of its key
	nextTransaction          // the later write begins its producer's next transaction
	overlaps                 // the later write begins another transaction while its own is open
)

// Selection returns the shortest scripts that together have every trait: each kind of write in each phase, alone,
// before each kind of write of its key, before each end of its producer's next transaction in each phase, and beside another
// producer's. They are sorted by length.
func (s Space) Selection() (selected []Script) {
	covered := map[trait]bool{}
	for n := FewestSteps; n <= SelectionSteps; n++ {
		for _, script := range s.Scripts(n) {
			before := len(covered)
			script.eachTrait(func(t trait) { covered[t] = true })
			if len(covered) > before {
				selected = append(selected, script)
			}
		}
	}
	return selected
}

func (s Script) eachTrait(f func(trait)) {
	for i, r := range s.Requests {
		if !r.writes() {
			continue
		}
		own, end, decides := s.describe(i), s.endOf(i), s.decides(i)
		if decides {
			f(trait{write: own})
		}
		// The pairs would be too many with every write. Theirs is a value of a new key or a tombstone of a live one, and
		// has ended before the last phase.
		if own.replaces != (r.Kind == Tombstone) || own.endPhase == lastPhase {
			continue
		}
		if k := s.find(i, func(o Request) bool { return o.writes() && o.Key == r.Key }); k >= 0 && s.decides(k) && s.phase(s.endOf(k)) < lastPhase {
			f(trait{own, sameKey, write{kind: s.Requests[k].Kind, end: s.outcome(k)}})
		}
		if r.Producer == 0 || !decides {
			continue
		}
		if k := s.find(end, func(o Request) bool { return o.Producer == r.Producer }); k >= 0 && s.phase(k) == s.phase(s.endOf(k)) {
			f(trait{own, nextTransaction, write{end: s.outcome(k), phase: s.phase(k)}})
		}
		if k := s.find(i, func(o Request) bool { return o.Producer > 0 && o.Producer != r.Producer }); k >= 0 && k < end && s.To == len(s.Requests) {
			f(trait{own, overlaps, write{end: s.outcome(k)}})
		}
	}
}

// describe returns the write with an index.
func (s Script) describe(i int) write {
	w := write{kind: s.Requests[i].Kind, end: s.outcome(i), phase: s.phase(i), endPhase: s.phase(s.endOf(i))}
	for k, r := range s.Requests[:i] {
		if r.writes() && r.Key == s.Requests[i].Key && s.outcome(k) != Abort {
			w.replaces = r.Kind == Value
		}
	}
	return w
}

// decides reports whether the final state of its key shows if a write has taken effect. A later write would hide
// that, and so would a key that has no value for a tombstone to delete.
func (s Script) decides(i int) bool {
	own := s.Requests[i]
	for k := i + 1; k < len(s.Requests); k++ {
		if r := s.Requests[k]; r.writes() && r.Key == own.Key && s.outcome(k) != Abort {
			return false
		}
	}
	return own.Kind == Value || s.describe(i).replaces
}

// endOf returns the index of the request that ends a write's transaction, or that of the write if it has none.
func (s Script) endOf(i int) int {
	return max(i, s.find(i, func(r Request) bool { return !r.writes() && r.Producer == s.Requests[i].Producer }))
}

// outcome returns write.end.
func (s Script) outcome(i int) Kind {
	if s.Requests[i].Producer == 0 {
		return Value
	}
	return s.Requests[s.endOf(i)].Kind
}

// find returns the index of the first request after the ith that matches, or -1.
func (s Script) find(i int, matches func(Request) bool) int {
	if k := slices.IndexFunc(s.Requests[i+1:], matches); k >= 0 {
		return i + 1 + k
	}
	return -1
}

func (s Script) phase(i int) int {
	switch {
	case i < s.From:
		return 0
	case i < s.To:
		return 1
	}
	return lastPhase
}
