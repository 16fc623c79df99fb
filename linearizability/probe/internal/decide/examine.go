package decide

import (
	"context"
	"fmt"
	"slices"

	"purgelab/linearizability/probe/internal/decide/baseline"
	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/model/undecided"
)

const (
	// maxCompared bounds the scripts that are repeated on both builds at a time.
	maxCompared = 16
	// MaxUndecided is the number of different undecided scripts after which a search without a failure stops. It
	// also bounds the comparisons of one kind that end undecided.
	MaxUndecided = 5
)

// examine advances the worst violation of some inquiries. It repeats it on both builds, together with others up to the
// given width, or else shrinks it to see whether it is known.
func (j *Judge) examine(ctx context.Context, all []*inquiry, width int) {
	slices.SortStableFunc(all, func(a, b *inquiry) int { return worseFirst(a.open[0], b.open[0]) })
	if all[0].open[0].screened == nil {
		j.recognize(ctx, all[0])
		return
	}
	var due []*inquiry
	var runs []*baseline.Compared
	for _, q := range all {
		switch s := q.open[0]; {
		case s.screened == nil || len(due) == width:
		case j.fruitless[s.Description()] >= MaxUndecided:
			q.open, q.unclear = q.open[1:], s.mayBeNew("the repetitions of similar failures did not tell the builds apart")
		default:
			due, runs = append(due, q), append(runs, s.screened)
		}
	}
	if len(runs) > 0 {
		j.Say("a script failed otherwise than on the baseline: %s", runs[0].Result.Reason)
	}
	for i, compared := range j.Compare(ctx, runs) {
		q := due[i]
		if compared.Status == outcome.Undecided {
			q.unclear = undecided.FailureMayBeNew.Because("%s", compared.Result.Reason)
			j.fruitless[q.open[0].Description()]++
		} else if compared.Partial {
			q.unclear = undecided.FailureMayBeNew.Because("the script shows a known regression, and another failure that may be new")
		}
		if q.own == runs[i] {
			q.own = compared
		}
		q.open = slices.DeleteFunc(q.open, func(s *suspect) bool { return s.screened == runs[i] })
		j.addSuspects(q, compared, false)
		if len(q.open) > 0 && q.open[0].screened == nil && !q.open[0].mayBeKnown {
			j.precedents.addNew(q.open[0].Suspect, j.Workloads) // before the next turn begins
		}
	}
}

// recognize shrinks the worst violation of an inquiry, and compares the result with the known scripts.
func (j *Judge) recognize(ctx context.Context, q *inquiry) {
	s := q.open[0]
	if s.cause != nil {
		q.open = q.open[1:]
		q.unclear = s.mayBeNew(fmt.Sprintf("that is known as %s, but no replay without its cause was decided, so it may hide another failure", s.cause.as[0].File))
		return
	}
	shrunk := *s.Suspect
	shrunk.Shrunk = j.Shrink(ctx, ctx, s.Suspect)
	as := j.knownAs(ctx, shrunk.Shrunk)
	if ctx.Err() != nil || shrunk.Shrunk == nil {
		q.open, q.unclear = q.open[1:], s.mayBeNew(baseline.Unfinished)
		return
	}
	s.Suspect, s.mayBeKnown = &shrunk, false
	switch {
	case len(as) == 0:
		j.precedents.addNew(s.Suspect, j.Workloads)
	case triage.Compare(&as[0].Failure, shrunk.Shrunk.Failure) == triage.Same:
		s.cause = &cause{shrunk.Shrunk.Failure, as}
		j.precedents.addCauses(s.cause, &cause{s.Failure, as})
	default: // the further steps may belong to another bug, so the replay without the cause must keep them
		s.cause = &cause{&as[0].Failure, as}
	}
}
