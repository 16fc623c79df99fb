package decision

import "slices"

const (
	// maxSharedAttempts is how often a disturbed script runs again in a batch, before it runs alone.
	maxSharedAttempts = 2
	// A batch whose node has failed is split into partsPerJob parts for each job. Halving it would take more rounds,
	// and each round in which a node hangs takes long.
	partsPerJob = 6
)

// batch holds scripts that share a broker and its faults.
type batch[S comparable, R any] struct {
	entries []*entry[S, R]
	// ofPlan is set for the scripts' first run. attempt counts their earlier runs that were disturbed.
	ofPlan  bool
	attempt int
	alone   bool
	// incident is set if the batch is a part of one whose node has failed.
	incident *incident[S, R]
}

// incident is a node's failure in a batch. It counts against one of the scripts until a part of the batch shows it again.
type incident[S comparable, R any] struct {
	*Failure[S, R]
	// parts counts those that have not ended, and located is set once one of them accounts for the failure.
	parts   int
	located bool
}

// play starts a batch, without the scripts whose outcome is clear.
func (m *Machine[S, R]) play(b *batch[S, R]) {
	// A required script must run even if it will make a node fail in a known way.
	maySkip := m.failed || m.crashExcused && len(m.plan.Missing()) == 0
	w := &Work[S, R]{Kind: Play, Alone: b.alone, batch: b}
	b.entries = slices.DeleteFunc(b.entries, func(e *entry[S, R]) bool {
		switch {
		case maySkip && m.triage.StopsNode(e.Script):
			if m.release(e, Skipped, e.last.Recording, ""); b.incident != nil {
				b.incident.located = true
			}
		case b.attempt > 0 && b.incident == nil && m.likeUndecided(e.Script, e.last.Reason) >= 0:
			m.giveUp(e)
		default:
			w.Scripts = append(w.Scripts, e.Script)
			return false
		}
		return true
	})
	if len(w.Scripts) == 0 {
		m.endPart(b, false)
		return
	}
	if m.start(w); b.ofPlan {
		m.issued++
	}
}

// played takes the runs of a batch.
func (m *Machine[S, R]) played(r *Result[S, R]) {
	b := r.Work.batch
	if b.ofPlan {
		m.finished, m.spent = m.finished+1, m.spent+m.in.Now-r.Work.began
	}
	crash := slices.IndexFunc(r.Runs, func(run Run[S, R]) bool { return run.Ending == NodeFailed })
	splits := crash >= 0 && len(r.Runs) > 1 && !m.config.Separate
	var failures, incomplete []*Failure[S, R]
	var suspects []*entry[S, R]
	entries := m.entriesOf(r)
	for i, e := range entries {
		e.last = r.Runs[i]
		switch f := (&Failure[S, R]{Run: e.last, Repeated: b.incident != nil, entry: e, batch: b}); {
		case splits && f.Ending != Complete:
			if suspects = append(suspects, e); f.Violation != "" {
				e.holds++
				f.Ending, f.inconclusive, failures = Complete, true, append(failures, f)
			}
		case f.Ending == NodeFailed:
			m.crashes = append(m.crashes, f)
		case f.Violation != "" || f.Refused && m.hasBaseline():
			failures = append(failures, f)
		case f.Ending == Complete:
			e.decided = true
			m.release(e, Passed, f.Recording, "")
		default:
			incomplete = append(incomplete, f)
		}
	}
	if splits {
		m.split(suspects, &Failure[S, R]{Run: r.Runs[crash], entry: entries[crash], batch: b, together: r.Work.Scripts, inconclusive: true})
	}
	m.endPart(b, crash >= 0)
	m.runAgain(incomplete)
	m.screen(failures)
}

// entriesOf returns the entry of each run, and releases the scripts that the plan has taken back.
func (m *Machine[S, R]) entriesOf(r *Result[S, R]) (entries []*entry[S, R]) {
	planned := map[S]*entry[S, R]{}
	for _, e := range r.Work.batch.entries {
		switch {
		case !slices.Contains(r.Returned, e.Script):
			planned[e.Script] = e
		case e.last.Refused: // no run has shown that the broker recovers from that error
			m.giveUp(e)
		default:
			m.release(e, Open, e.last.Recording, "")
		}
	}
	for _, run := range r.Runs {
		if planned[run.Script] == nil {
			planned[run.Script] = m.begin(run.Script)
		}
		entries = append(entries, planned[run.Script])
	}
	return entries
}

// split plays the scripts of a batch whose node has failed again, in parts.
func (m *Machine[S, R]) split(suspects []*entry[S, R], crash *Failure[S, R]) {
	if m.failed && m.triage.SkipsCrash(len(suspects)) {
		for _, e := range suspects {
			m.release(e, Skipped, e.last.Recording, "")
		}
		return
	}
	crash.entry.holds++
	cause := &incident[S, R]{Failure: crash}
	var parts []*batch[S, R]
	for part := range slices.Chunk(suspects, 1+(len(suspects)-1)/(partsPerJob*m.config.Jobs)) {
		parts = append(parts, &batch[S, R]{entries: part, attempt: crash.batch.attempt, alone: len(part) == 1, incident: cause})
	}
	cause.parts, m.retries = len(parts), append(parts, m.retries...)
}

// endPart records the end of a batch that may be part of an incident. If no part has shown the node's failure, that
// needs several of the scripts or does not repeat.
func (m *Machine[S, R]) endPart(b *batch[S, R], located bool) {
	cause := b.incident
	if cause == nil {
		return
	}
	cause.located = cause.located || located
	switch cause.parts--; {
	case cause.parts > 0:
	case cause.located:
		m.release(cause.entry, Open, cause.Recording, "")
	default:
		m.crashes = append(m.crashes, cause.Failure)
	}
}

// runAgain arranges another run for incomplete scripts of one batch. They first share a broker again, and then
// run alone. An unexplained error stays undecided, even if it would not repeat.
func (m *Machine[S, R]) runAgain(incomplete []*Failure[S, R]) {
	shared := &batch[S, R]{}
	for _, f := range incomplete {
		switch attempt := f.batch.attempt + 1; {
		case f.Ending != Disturbed || f.Alone:
			m.giveUp(f.entry)
		case attempt <= maxSharedAttempts && !m.config.Separate:
			shared.entries, shared.attempt = append(shared.entries, f.entry), attempt
		default:
			m.retries = append(m.retries, &batch[S, R]{entries: []*entry[S, R]{f.entry}, attempt: attempt, alone: true})
		}
	}
	if len(shared.entries) > 0 {
		m.retries = append(m.retries, shared)
	}
}
