// Package lostwrite finds the dropped writes that a failed run needs, by repeating the run.
//
// A power loss usually drops many changes that do no harm, so the search proves which ones matter. It looks for the
// latest power loss, of a disk or of a trial recovery's copy, without whose drops the failure is gone. It then spares
// as few of those changes as it can. During these repetitions, later power losses drop nothing.
//
// Sparing a write also shifts the timing of the rest of a run, which alone can hide a failure. A power loss of a
// real disk is therefore tried under several timings, and is blamed only if the failure is gone under all of them, and
// shows under most if the changes are dropped.
//
// An eviction from the page cache after a failed fsync counts as a power loss, and so does the loss of a process's write
// buffers. The search does not cover a machine's message store.
//
//	find.go      the search
//	recorder.go  one repetition: its disk calls and power losses
//	buffers.go   appends that wait in a write buffer
//	site.go      a call's place in the source
//	syncs.go     the fsyncs that cover like changes
//	report.go    the result, in the words of package powerloss
package lostwrite

import (
	"slices"

	"purgelab/impl/sim"
)

// A power loss of a real disk is tried under timings timings, and the failure must show under neededTimings of them.
const (
	timings       = 8
	neededTimings = 5
)

// Search describes a failed run.
type Search struct {
	// At is the millisecond at which the failure showed, and Replica the replica that showed it, or 0.
	At      int64
	Replica int
	// Repeat runs it again with a witness, and reports whether it fails in the same way. It may be called Runs times.
	Repeat func(sim.Witness) bool
	Runs   int
	// Correct, if not nil, runs it without its defect.
	Correct func(sim.Witness)

	exhausted bool
}

// Find returns the dropped writes that the failure needs, or nil if it has found none. complete is false if it has
// used up its runs without a result.
func Find(s Search) (r *Report, complete bool) {
	first := newRecorder(&s)
	if !s.Repeat(first.witness) {
		return nil, true
	}
	for _, l := range slices.Backward(first.losses) {
		dropped := l.droppedCalls()
		if len(dropped) == 0 || !s.saves(l, dropped) || !s.failsDespiteTiming(l) {
			continue
		}
		needed := s.fewest(l, dropped)
		if s.exhausted {
			break
		}
		return first.report(l, needed, s.correctSyncs()), true
	}
	return nil, !s.exhausted
}

// fails repeats the run so that the changes of the given calls survive l. Without runs left, it reports a failure.
func (s *Search) fails(l *loss, spared []*call, timing int) bool {
	s.Runs--
	if s.Runs < 0 {
		s.exhausted = true
		return true
	}
	e := &experiment{loss: l.number, timing: timing, spared: map[int]bool{}}
	for _, c := range spared {
		e.spared[c.number] = true
	}
	return s.Repeat((&recorder{experiment: e}).witness)
}

// saves reports whether the failure is gone under every timing if the changes of the given calls survive l.
func (s *Search) saves(l *loss, spared []*call) bool {
	for timing := range l.timings() {
		if s.fails(l, spared, timing) {
			return false
		}
	}
	return true
}

// failsDespiteTiming reports whether the failure shows under enough timings after l.
func (s *Search) failsDespiteTiming(l *loss) bool {
	missing := min(neededTimings, l.timings())
	for timing := 0; missing > 0 && missing <= l.timings()-timing; timing++ {
		if s.fails(l, nil, timing) {
			missing--
		}
	}
	return missing == 0
}

// timings returns the number of timings under which l is tried. A copy of a disk has no effect on the run.
func (l *loss) timings() int {
	if l.trial {
		return 1
	}
	return timings
}

// maxSingles is the largest number of calls that fewest tries one by one.
const maxSingles = 8

// fewest returns a subset of the calls that still saves the run. It gives up those of one label and file at a time, and
// then single ones, the latest first.
func (s *Search) fewest(l *loss, calls []*call) []*call {
	try := func(unneeded func(*call) bool) {
		if rest := slices.DeleteFunc(slices.Clone(calls), unneeded); 0 < len(rest) && len(rest) < len(calls) && s.saves(l, rest) {
			calls = rest
		}
	}
	tried := map[[2]string]bool{}
	for _, c := range slices.Backward(calls) {
		if group := [2]string{string(c.Label), c.Path}; !tried[group] {
			tried[group] = true
			try(func(other *call) bool { return other.Label == c.Label && other.Path == c.Path })
		}
	}
	if len(calls) <= maxSingles {
		for _, c := range slices.Backward(calls) {
			try(func(other *call) bool { return other == c })
		}
	}
	return calls
}

// correctSyncs returns the fsyncs of the run without its defect, or nil if it has no defect.
func (s *Search) correctSyncs() syncs {
	if s.Correct == nil {
		return nil
	}
	r := newRecorder(s)
	s.Correct(r.witness)
	return r.syncs
}
