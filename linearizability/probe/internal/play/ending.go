package play

import (
	"errors"
	"fmt"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// NodeFailure returns the violation for a node that exited by itself or hung, or nil if none
// did. Some faults excuse a node; see fault.Excused. An exit before the first request is none, because another
// program may have taken the port. A hang there counts in a search, where the same command has worked before.
//
// The machine or the node's command may be to blame. The violation therefore counts only once the failure
// has repeated on new servers, on which a script without requests works; see package decide.
func (r *Recording) NodeFailure() *check.Violation {
	if r.History == nil {
		if r.InSearch && errors.Is(r.Incomplete, runner.ErrSilent) {
			return nodeFailed(r.Ending)
		}
		return nil
	}
	exit := slices.IndexFunc(r.Result.Faults, func(e fault.Event) bool { return e.Fault == fault.Exit })
	switch {
	case errors.Is(r.Incomplete, traffic.ErrHangsAfterCall): // that call excuses only an exit or a refusal
		return nodeFailed(r.Ending)
	case exit < 0 && !runner.NodeFailed(r.Incomplete), fault.Excused(r.Result.Faults, r.History.Foreign, r.Nodes):
		return nil
	case exit >= 0:
		return nodeFailed(r.Result.Faults[exit].Detail)
	}
	return nodeFailed(r.Ending)
}

// Refusal returns a violation if the broker did not come back after a fault that excuses that, and otherwise nil. It
// counts only against a baseline that does come back.
func (r *Recording) Refusal() *check.Violation {
	if !r.RefusedToStart {
		return nil
	}
	return nodeFailed(r.Ending)
}

func nodeFailed(reason string) *check.Violation {
	v := broker.Violation{Class: broker.NodeFailed}
	return &check.Violation{Class: v.Class, Promise: v.Promise(), Reason: string(v.Class) + ": " + reason, Shown: []verdict.Shown{}}
}

// LostNode reports whether a node exited or hung, even if a fault excuses that.
func (r *Recording) LostNode() bool {
	return r.NodeFailure() != nil || r.History != nil && runner.NodeFailed(r.Incomplete)
}

// NoReply is the class of the violation that Unanswered returns.
const NoReply broker.Class = "request not answered"

// Unanswered returns a violation if a script is incomplete because a request got no reply although no fault was
// active, and otherwise nil. A busy machine has the same effect, so it counts only against a baseline that answers.
func (r *Recording) Unanswered() *check.Violation {
	if r.Incomplete == nil || r.History == nil || r.Script == nil || r.LostNode() || r.RefusedToStart {
		return nil
	}
	step := slices.IndexFunc(r.Played, func(p script.Played) bool { return p.Failed != nil })
	if step < 0 && r.SkippedStep() {
		return nil
	} else if step < 0 {
		step = len(r.Played) - 1 // the final reads
	}
	for _, o := range slices.Backward(r.History.Foreign) {
		if o.HasAnswer() || !slices.Contains(r.Played[step].Lines, o.Line) {
			continue
		} else if _, refused := r.History.Availability.ErrorReplies[o.Line]; refused {
			break
		}
		return &check.Violation{
			Class: broker.Class(NoReply), Promise: "the broker answers " + o.F + " where the baseline does",
			Reason: fmt.Sprintf("%s: %s", NoReply, r.Ending), Shown: []verdict.Shown{},
		}
	}
	return nil
}

// Refused reports whether a run is incomplete because the broker answered with an error, for example because
// it has lost the topic. A request that timed out is no refusal.
func (r *Recording) Refused() bool {
	if r.Incomplete == nil || r.History == nil || len(r.History.Foreign) == 0 {
		return false
	}
	replies := r.History.Availability.ErrorReplies
	_, last := replies[r.History.Foreign[len(r.History.Foreign)-1].Line]
	return last || r.Unexplained && len(replies) > 0
}

// SkippedStep reports whether a script has had its final reads, although one of its steps did not run or failed.
func (r *Recording) SkippedStep() bool {
	_, skipped := errors.AsType[script.IncompleteError](r.Incomplete)
	return skipped
}

// ViolationsExplainEnding reports whether a run has failed, and is complete or incomplete only because of its violations.
func (r *Recording) ViolationsExplainEnding() bool {
	classes := r.Classes()
	if slices.Contains(classes, broker.NodeFailed) || slices.Contains(classes, broker.KeepsFailing) && r.NodeFailure() == nil {
		return true
	}
	_, stopped := errors.AsType[*adapter.Violation](r.Incomplete)
	// A wrong poll may leave an ack nothing to acknowledge, but it makes no step fail.
	stepFailed := slices.ContainsFunc(r.Played, func(step script.Played) bool { return step.Failed != nil || step.Unanswered != nil })
	return len(classes) > 0 && !r.Unexplained && (r.Incomplete == nil || stopped || r.SkippedStep() && !stepFailed)
}

// UsageError returns an error that matches ErrUsage if the options or the adapter program have ended the run.
func (r *Recording) UsageError() error {
	if errors.Is(r.Incomplete, ErrUsage) || errors.Is(r.Incomplete, adapter.ErrProtocol) && r.Result.Verdict != verdict.Fail {
		return Usage(errors.New(r.Ending))
	}
	return nil
}
