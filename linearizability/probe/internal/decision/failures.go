package decision

import "slices"

// screen begins to look into the failures of a batch. One run on the baseline would take a failure that the baseline
// has only at times for an old one, so the first failure of each kind gets more.
func (m *Machine[S, R]) screen(failures []*Failure[S, R]) {
	if !m.hasBaseline() || len(failures) == 0 {
		m.explain(failures, false)
		return
	}
	for _, f := range failures {
		if f.Rounds = 1; !m.screened[f.Violation] {
			f.Rounds, m.screened[f.Violation] = m.config.ScreenRounds, true
		}
	}
	m.start(&Work[S, R]{Kind: Screen, Failures: failures})
}

func (m *Machine[S, R]) explain(failures []*Failure[S, R], examines bool) {
	for _, f := range failures {
		f.findings = m.findings
	}
	if len(failures) > 0 {
		m.start(&Work[S, R]{Kind: Explain, Failures: failures, examines: examines})
	}
}

// examine starts a further examination, if there is room for one. With one job, it waits for the batch.
func (m *Machine[S, R]) examine(spare bool) {
	var underWay []R
	for _, w := range m.running {
		if w.examines {
			underWay = append(underWay, w.Failures[0].Recording)
		}
	}
	busy := len(underWay) >= m.config.Examinations || m.config.Jobs == 1 && len(m.running) > 0
	if !busy && !m.examineQueue(underWay, spare) && !m.awaitsCause() {
		m.confirmCrashes()
	}
}

// examineQueue starts work on the most promising failure, and reports whether it has.
func (m *Machine[S, R]) examineQueue(underWay []R, spare bool) bool {
	if len(m.queue) == 0 || m.postponed && !spare {
		return false
	}
	recordings := make([]R, len(m.queue))
	for i, f := range m.queue {
		recordings[i] = f.Recording
	}
	missedFindings := func(f *Failure[S, R]) bool { return f.findings < m.findings }
	switch i, mayBeExplained := m.triage.Pick(recordings, underWay, spare); {
	case i < 0 && slices.ContainsFunc(m.queue, missedFindings), mayBeExplained && missedFindings(m.queue[i]):
		m.explain(m.queue, true)
		m.queue = nil
	case i < 0:
		m.postponed = true
		return false
	default:
		w := &Work[S, R]{Kind: Shrink, Failures: []*Failure[S, R]{m.queue[i]}, Spare: spare, examines: true}
		if m.queue = slices.Delete(m.queue, i, i+1); m.hasBaseline() {
			w.Kind = Compare
		}
		m.start(w)
	}
	return true
}

// confirmCrashes starts work on the next failure of a node. Its finding may spare the others their replays. Once such
// a failure has been excused, that is unlikely, so those of single scripts are then confirmed together.
func (m *Machine[S, R]) confirmCrashes() {
	w := &Work[S, R]{Kind: Confirm, examines: true}
	m.crashes = slices.DeleteFunc(m.crashes, func(f *Failure[S, R]) bool {
		switch {
		case m.failed && f.Violation == "" && (m.triage.StopsNode(f.Script) || m.triage.SkipsCrash(1)):
			m.release(f.entry, Skipped, f.Recording, "")
		case w.Failures == nil || m.crashExcused && w.Scripts == nil && f.together == nil:
			w.Failures, w.Scripts = append(w.Failures, f), f.together
		default:
			return false
		}
		return true
	})
	if w.Failures != nil {
		m.start(w)
	}
}

// unconfirmed leaves a node's failure undecided. It returns f if its replies show a violation that is still to be examined.
func (m *Machine[S, R]) unconfirmed(f *Failure[S, R], reason string) (rest []*Failure[S, R]) {
	if f.Violation != "" && f.together == nil {
		f.entry.holds++
		rest = append(rest, f)
	}
	m.release(f.entry, Undecided, f.Recording, reason)
	return rest
}

// judged takes the result of any work but a Play, and passes on the failures that are still open.
func (m *Machine[S, R]) judged(r *Result[S, R]) {
	var open, incomplete []*Failure[S, R]
	kind := r.Work.Kind
	for i, f := range r.Work.Failures {
		j := r.Judgements[i]
		switch f.Recording = j.Recording; {
		case j.Status == Open:
			open = append(open, f)
		case kind == Confirm && m.hasBaseline() && f.together == nil:
			// The failure is rare, or needs no request. It may still be a regression.
			f.inconclusive, open = true, append(open, f)
		case kind == Confirm:
			open = append(open, m.unconfirmed(f, j.Reason)...)
		case j.Status == Known && j.Partial:
			m.release(f.entry, Undecided, j.Recording, "the script shows a known regression, and another failure that may be new")
		case (j.Status == Old || j.Status == Known) && f.Ending != Complete && !j.CoversEnding:
			incomplete = append(incomplete, f)
		default:
			f.entry.decided = f.entry.decided || !f.inconclusive && (f.Violation != "" || f.Ending == NodeFailed)
			m.crashExcused = m.crashExcused || f.Ending == NodeFailed && j.Status <= Known
			m.release(f.entry, j.Status, j.Recording, j.Reason)
		}
	}
	if m.runAgain(incomplete); kind == Shrink {
		m.findings++
	}
	m.postponed = m.postponed && !r.Work.examines
	switch {
	case len(open) == 0:
	case kind == Confirm:
		m.screen(open)
	case kind == Screen:
		m.explain(open, false)
	case kind == Explain:
		m.queue, m.postponed = append(m.queue, open...), false
	case kind == Compare:
		m.start(&Work[S, R]{Kind: Shrink, Failures: open, examines: true})
	default:
		panic("decision: the last work on a failure has left it open")
	}
}
