package decide

import (
	"context"
	"errors"

	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
)

// playCalls plays a batch with faults at calls, and returns the trials that need an outcome.
//
// If the faults have interfered, each script without a violation runs again alone. One keeps a failure of the node,
// which may not repeat that way, unless another topic's failed call may excuse it.
func (b *Batches) playCalls(ctx context.Context, cases []*exhaustive.Case) (trials []play.Trial) {
	needsWitness := cases[0].Find(fault.ErrorCall.Verb) == nil
	for _, t := range b.PlayCalls(ctx, b.calls, cases) {
		switch v := t.Result.Verdict; {
		case needsWitness && (t.NodeFailure() != nil || t.Unexplained):
			needsWitness = false
		case t.Interfered && v != verdict.Fail:
			b.calls.Separate(t.Case)
			continue
		}
		if interrupted := ctx.Err() != nil && t.Result.Verdict == verdict.Undecided; interrupted || b.needsOutcome(t) {
			trials = append(trials, t)
		}
	}
	return trials
}

// needsOutcome passes a trial on to the plan. It returns false for a run without a violation that can neither pass nor fail:
//
//   - A trace has recorded its calls. Only its crash states and trials can pass.
//   - The fault's call did not come.
//   - The node refused to run after a failed call or a torn write, as a correct one may. That still
//     counts against a baseline.
func (b *Batches) needsOutcome(t play.Trial) bool {
	failed := t.Result.Verdict == verdict.Fail
	traced := b.calls.Observe(&crashstate.Run{Case: t.Case, Recording: t.Calls}, failed || errors.Is(t.Incomplete, script.ErrNoRecovery))
	switch {
	case failed || !b.calls.IsOpen(t.Case):
		return true
	case traced && t.Incomplete == nil:
		b.calls.Decided(t.Case)
	case t.Missed:
		b.calls.Missed(t.Case)
	case t.RefusedToStart:
		b.calls.Refused(t.Case)
		return b.Baseline != ""
	default:
		return true
	}
	return false
}
