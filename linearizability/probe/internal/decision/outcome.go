package decision

import (
	"fmt"
	"strings"

	"purgelab/linearizability/verdict"
)

// Status is the outcome of a script. A script with several runs has the greatest status that one of them led to.
type Status int

const (
	// Open means that there is no outcome yet.
	Open Status = iota
	// Skipped means that the script did not run, because it would repeat a node's failure that is already reported.
	Skipped
	Passed
	// Old means that the baseline fails in the same way, and Known that a script of --known describes the failure.
	Old
	Known
	Undecided
	Failed
)

// Outcome is the final result of a script.
type Outcome[S comparable, R any] struct {
	Script S
	Status Status
	// Recording is that of the run which led to the status. A skipped script may have none.
	Recording R
	// Reason says why the script is undecided. Like is the index, among the different undecided scripts in the
	// order of their outcomes, of one that it resembles or that has its reason. It is -1 if this script is the next of those.
	Reason string
	Like   int
}

// Tally counts outcomes by their status.
type Tally [Failed + 1]int

// shownMissing bounds the required scripts that a reason names.
const shownMissing = 3

// Verdict returns the verdict of a search that has ended. missing names the required scripts that are not decided.
// The reason is empty if the outcomes themselves explain the verdict.
func (t Tally) Verdict(missing []string) (_ verdict.Verdict, reason string) {
	switch {
	case t[Failed] > 0:
		return verdict.Fail, ""
	case len(missing) > 0:
		reason = "a pass needs these scripts, which were not decided: " + strings.Join(missing[:min(len(missing), shownMissing)], "; ")
		if len(missing) > shownMissing {
			reason += fmt.Sprintf("; and %d more", len(missing)-shownMissing)
		}
		return verdict.Undecided, reason
	case t[Undecided] > 0:
		return verdict.Undecided, ""
	case t[Passed] == 0:
		return verdict.Undecided, "no script passed"
	}
	return verdict.Pass, ""
}

// MaxUndecided is the number of different undecided scripts after which a search without a failure stops.
const MaxUndecided = 5

// entry is a script that has begun and has no final outcome.
type entry[S comparable, R any] struct {
	Outcome[S, R]
	// holds counts the batches and failures that the script is part of. Each of them calls release once.
	holds int
	// decided is set once a run has passed or failed. One that only ends in the baseline's error has done neither.
	decided bool
	last    Run[S, R]
}

func (m *Machine[S, R]) begin(s S) *entry[S, R] {
	m.open++
	return &entry[S, R]{Outcome: Outcome[S, R]{Script: s}, holds: 1}
}

// release adds the status of one run to a script, and emits the script's outcome if nothing else holds it.
// The status Open leaves a script that the plan has taken back without an outcome.
func (m *Machine[S, R]) release(e *entry[S, R], status Status, recording R, reason string) {
	if status > e.Status {
		e.Status, e.Recording, e.Reason = status, recording, reason
	}
	m.failed = m.failed || status == Failed
	if e.holds--; e.holds > 0 {
		return
	}
	if m.open--; e.Status == Open {
		return
	}
	if e.Status == Undecided {
		if e.Like = m.likeUndecided(e.Script, e.Reason); e.Like < 0 {
			m.undecided = append(m.undecided, e.Outcome)
		}
	} else if e.decided {
		m.plan.Decided(e.Script)
	}
	m.Tally[e.Status]++
	m.out.Outcomes = append(m.out.Outcomes, e.Outcome)
}

// giveUp leaves a script undecided for the reason of its latest run.
func (m *Machine[S, R]) giveUp(e *entry[S, R]) {
	m.release(e, Undecided, e.last.Recording, e.last.Reason)
}

// likeUndecided returns the value of Outcome.Like for a script. Once the list is full, its last script stands for all others.
func (m *Machine[S, R]) likeUndecided(s S, reason string) int {
	for i, other := range m.undecided {
		if i == MaxUndecided-1 || reason != "" && reason == other.Reason || m.triage.Resembles(s, other.Script) {
			return i
		}
	}
	return -1
}
