// Package decide is the third stage of a search: recordings go in, and each script gets its outcome. Searches, sweeps
// and replays all use Judge.Decide. It keeps these rules:
//
//   - A script passes only by a complete run without a violation. No later run undoes a violation, an unexplained
//     error or a node's failure; only the baseline or a known script can excuse them.
//   - A script fails under its worst violation that nothing excuses.
//   - A harm that only a replay has shown gets an outcome too. So does a node that fails while the probe
//     tries out a feature; the search then goes on without that feature.
//   - An outcome is final. The verdict follows from the outcomes; see outcome.Tally.
//
// Read the files in this order: decide.go, examine.go, known.go, nodefailure.go, replays.go, batches.go, calls.go.
package decide

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"purgelab/linearizability/probe/internal/decide/baseline"
	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/decide/reduce"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
)

// Outcome is the result of a script or a workload.
type Outcome struct {
	Status outcome.Status
	// Run led to the status. If that is Failed, it lacks the violations that the baseline has too.
	Run *play.Recording
	// Reason says why the status is Undecided, or why it is Inconclusive.
	Reason *undecided.Reason
	// New is the violation of a script that has failed. It may be one that a known bug hid, and that only a
	// replay without that bug's steps has shown.
	New *reduce.Suspect
	// Known holds the violations that known scripts excuse.
	Known []Match
	// Disturbed is set if a fault, a busy machine or an interrupt may be why the status is Undecided. CutShort is
	// set if the search had ended by then.
	Disturbed, CutShort bool
	// Inconclusive is set if the script is excused, but has shown nothing about the broker's purge.
	Inconclusive bool
}

// Judge gives outcomes to the runs of one pair of builds. Its methods are safe for concurrent use.
type Judge struct {
	*reduce.Reducer
	replays    *watchedReplays
	precedents *Precedents
	// turn lets one examination run at a time. Its replays are enough to load the machine, and its result
	// may spare the others theirs. backlog counts those that run or wait.
	turn    *semaphore.Weighted
	backlog atomic.Int32
	// fruitless counts the undecided comparisons by their kind of failure. The turn guards it.
	fruitless map[string]int
}

// NewJudge returns a judge that shares its precedents with the other judges of a sweep. It watches all
// further replays of r.
func NewJudge(r *reduce.Reducer, p *Precedents) *Judge {
	replays := &watchedReplays{Player: r.Player, settleTimeout: r.SettleTimeout}
	r.Player = replays
	return &Judge{Reducer: r, replays: replays, precedents: p, turn: semaphore.NewWeighted(1), fruitless: map[string]int{}}
}

// Backlog counts the calls of Decide that need many further replays.
func (j *Judge) Backlog() int { return int(j.backlog.Load()) }

// Run is a recording that awaits its outcome.
type Run struct {
	*play.Recording
	// Recurred is set if its node has also failed in an earlier run with this script. SharedFailure is set if
	// any script of its batch may have made the node fail, so that only the replies are judged.
	Recurred, SharedFailure bool
	// Report receives the outcome as soon as it is certain.
	Report func(Outcome)
}

// inquiry is a run whose outcome is not certain yet.
type inquiry struct {
	Run
	own *baseline.Compared
	// open holds the violations that nothing excuses so far, the worst first.
	open  []*suspect
	known []Match
	// controls holds the replays whose violations have been added.
	controls []*baseline.Compared
	// doubt says why the broker may not be to blame for the node's failure. unclear, if not nil, says why
	// the run is undecided even if all its violations are excused.
	doubt, unclear *undecided.Reason
}

// suspect is a violation with the state of its examination.
type suspect struct {
	*reduce.Suspect
	// screened is the run that has to be repeated on both builds, or nil if there is no need.
	screened *baseline.Compared
	// mayBeKnown is set while shrinking could lead to a known script. cause is set if it has.
	mayBeKnown bool
	cause      *cause
}

// mayBeNew returns the reason for a violation that has proved neither new nor old.
func (s *suspect) mayBeNew(why string) *undecided.Reason {
	return undecided.FailureMayBeNew.Because("%s; %s", s.Violation.Reason, why)
}

// DecideOne is Decide for a run that is no part of a batch. If the run is excused, it takes the worst outcome of the
// replays that have met another harm.
func (j *Judge) DecideOne(ctx context.Context, r *play.Recording) (o Outcome) {
	j.Decide(ctx, Run{Recording: r, Report: func(final Outcome) { o = final }})
	for due := j.Unexamined(); len(due) > 0 && o.Status != outcome.Failed; due = append(due[1:], j.Unexamined()...) {
		j.Decide(ctx, Run{Recording: due[0], Report: func(other Outcome) {
			if other.Status > max(o.Status, outcome.Known) {
				o.Status, o.New, o.Reason = other.Status, other.New, other.Reason
			}
		}})
	}
	return o
}

// Decide reports exactly one outcome for each run, also if ctx ends.
func (j *Judge) Decide(ctx context.Context, runs ...Run) {
	var all []*inquiry
	for _, r := range runs {
		if r.Result.Verdict == verdict.Pass {
			r.Report(Outcome{Status: outcome.Passed, Run: r.Recording})
		} else {
			j.replays.noteDecided(r.Recording)
			all = append(all, &inquiry{Run: r})
		}
	}
	blamed := make([]*play.Recording, len(all))
	play.SideBySide(j.Capacity().Brokers, len(all), func(i int) { blamed[i] = j.judgeEnding(ctx, all[i]) })
	for i, screened := range j.Screen(ctx, blamed) {
		all[i].own = screened
		j.addSuspects(all[i], screened, j.Baseline != "")
	}
	if all = j.conclude(ctx, all); len(all) == 0 {
		return
	}
	j.backlog.Add(1)
	defer j.backlog.Add(-1)
	for width := 1; len(all) > 0; width = min(2*width, maxCompared) {
		if j.turn.Acquire(ctx, 1) == nil {
			if all = j.conclude(ctx, all); len(all) > 0 { // the previous turn may have set a precedent
				j.examine(ctx, all, width)
			}
			j.turn.Release(1)
		}
		all = j.conclude(ctx, all)
	}
}

func (j *Judge) addSuspects(q *inquiry, from *baseline.Compared, needsComparison bool) {
	j.replays.noteDecided(from.Recording)
	if from.Status != outcome.Open {
		return
	}
	for _, s := range reduce.Suspects(from.Recording) {
		added := &suspect{Suspect: s, mayBeKnown: j.CanShrink(s) && triage.MayBeKnown(j.precedents.known, s.Failure)}
		if q.open = append(q.open, added); needsComparison {
			added.screened = from
		}
	}
	slices.SortStableFunc(q.open, worseFirst)
}

func worseFirst(a, b *suspect) int { return cmp.Compare(a.Classes[0].Rank(), b.Classes[0].Rank()) }

// conclude reports the outcomes that need no examination, and returns the other inquiries.
func (j *Judge) conclude(ctx context.Context, all []*inquiry) []*inquiry {
	j.WithControls(ctx, func(controls *reduce.Controls) {
		for _, q := range all {
			j.excuse(q, controls)
		}
	})
	return slices.DeleteFunc(all, func(q *inquiry) bool {
		o := j.outcomeOf(q, ctx.Err() != nil)
		if o.Status != outcome.Open {
			q.Report(o)
		}
		return o.Status != outcome.Open
	})
}

// outcomeOf is the only function that gives a status to a run which did not pass. The status is Open if the worst
// violation needs an examination, unless the time for one is over.
func (j *Judge) outcomeOf(q *inquiry, over bool) Outcome {
	o := Outcome{Status: outcome.Undecided, Run: q.own.Recording, Known: q.known, CutShort: over}
	for _, s := range q.open {
		if o.New = j.asNew(s); o.New != nil {
			o.Status = outcome.Failed
			return o
		} else if !over {
			return Outcome{}
		}
	}
	complete := q.own.ViolationsExplainEnding() || q.ViolationsExplainEnding() || q.SharedFailure
	switch {
	case len(q.open) > 0:
		o.Reason = q.open[0].mayBeNew(baseline.Unfinished)
	case q.unclear != nil:
		o.Reason = q.unclear
	case !complete && !q.own.SameEnding || len(q.known) == 0 && q.own.Status != outcome.Old:
		o.Reason, o.Disturbed = q.ending(), !q.Unexplained && q.UsageError() == nil
	default:
		if o.Status = outcome.Old; len(q.known) > 0 {
			o.Status = outcome.Known
		}
		if o.Inconclusive = q.doubt != nil || len(q.own.Result.Violations) == 0; o.Inconclusive {
			reason := cmp.Or(q.doubt, q.ending())
			o.Reason = reason.Name().Because("%s; the baseline does that too", reason)
		}
	}
	return o
}

// asNew returns a violation if it has proved new or resembles one that has, and otherwise nil.
func (j *Judge) asNew(s *suspect) *reduce.Suspect {
	if s.cause != nil {
		return nil
	}
	if s.screened == nil && !s.mayBeKnown {
		j.precedents.addNew(s.Suspect, j.Workloads)
		return s.Suspect
	}
	if p := j.precedents.similarTo(s.Failure, j.Workloads); p != nil {
		return s.WithPrecedent(p)
	}
	return nil
}

// ending says why a run is incomplete.
func (q *inquiry) ending() *undecided.Reason {
	name := cmp.Or(q.Result.ReasonName, undecided.ProbeIncomplete)
	if q.Result.Verdict == verdict.Fail {
		return name.Because("%s", cmp.Or(q.Ending, q.Result.Reason))
	}
	return name.Because("%s", q.Result.Reason)
}

// Verdict returns the verdict of a probe that consists of this one run.
func (o *Outcome) Verdict() verdict.Verdict {
	var t outcome.Tally
	t[o.Status]++
	v, _ := t.Verdict(outcome.Basis{Obstacle: o.Reason})
	return v
}
