package script

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/operation"
)

// maxPasses bounds Step.Passes.
const maxPasses = 100

// Compacts reports whether the script has a tombstone, a transaction or a pass of the cleaner.
func (s *Script) Compacts() bool {
	return slices.ContainsFunc(s.Steps, func(step Step) bool { return step.Verb == Clean || step.compactionKind() != "" })
}

// compactionKind returns the kind of a tombstone or of a transaction's request, and otherwise "".
func (s *Step) compactionKind() string {
	switch ask := &s.Ask; {
	case s.Verb == operation.EndTransaction && *ask.Committed:
		return "commit"
	case s.Verb == operation.EndTransaction:
		return "abort"
	case ask.Tombstone && ask.Transaction != "":
		return "transactional tombstone"
	case ask.Tombstone:
		return "tombstone"
	case ask.Transaction != "":
		return "transactional append"
	}
	return ""
}

// leavesRemoval reports whether the step gives the cleaner something to remove, besides a replaced value.
func (s *Step) leavesRemoval() bool { return s.Ask.Tombstone || s.Verb == operation.EndTransaction }

// checkTransaction returns an error if a step ends a transaction that the given ones have not left open.
func checkTransaction(before []Step, s *Step) error {
	if s.Verb != operation.EndTransaction {
		return nil
	}
	for _, step := range slices.Backward(before) {
		if step.Ask.Transaction == s.Ask.Transaction && step.Verb == operation.Append {
			return nil
		} else if step.Ask.Transaction == s.Ask.Transaction {
			break
		}
	}
	return fmt.Errorf("%s has no open transaction; an append with that transactional_id begins one", s.Ask.Transaction)
}

// HasOpenTransaction reports whether the steps before the one with an index leave a transaction open.
func (s *Script) HasOpenTransaction(i int) bool {
	return slices.ContainsFunc(s.Steps[:i], func(step Step) bool {
		return step.Ask.Transaction != "" && checkTransaction(s.Steps[:i], &Step{Verb: operation.EndTransaction, Ask: step.Ask}) == nil
	})
}

// clean runs the step with an index. A broker need not compact at any particular time, so a cleaner that does not run
// leaves the script incomplete.
func (p *play) clean(ctx context.Context, step int) error {
	for range p.Steps[step].Passes {
		if err := p.Await(ctx, p.player.Clean); errors.Is(err, traffic.ErrNoPass) {
			p.played[step].Skipped = err.Error()
			return nil
		} else if err != nil {
			return err
		}
	}
	return nil
}

// awaitMarkers follows the requests [from, to), and waits for the markers of the transactions that they have ended.
func (p *play) awaitMarkers(ctx context.Context, from, to int) error {
	for i := from; i < to && !p.Steps[to-1].IsFault() && !p.afterIOError(); i++ {
		if played := &p.played[i]; p.Steps[i].Verb == operation.EndTransaction && played.Failed == nil && played.Unanswered == nil {
			return p.Await(ctx, p.player.AwaitMarker)
		}
	}
	return nil
}
