package live

import (
	"errors"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/judge"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// NodeFailure returns the violation for a node that exited by itself or hung, or nil if none
// did. Some faults excuse a node; see fault.Excused. An exit before the first request is none, because another
// program may have taken the port. A hang there counts in a search, where the same command has worked before.
//
// The machine or the node's command may be to blame. The violation therefore counts only once the failure
// has repeated on new servers, on which a script without requests works; see package reproduce.
func (p *Probe) NodeFailure() *check.Violation {
	if p.History == nil {
		if p.InSearch && errors.Is(p.Incomplete, runner.ErrSilent) {
			return nodeFailed(p.Redact(p.Incomplete))
		}
		return nil
	}
	exit := slices.IndexFunc(p.Result.Faults, func(e fault.Event) bool { return e.Fault == fault.Exit })
	switch {
	case exit < 0 && !runner.NodeFailed(p.Incomplete), fault.Excused(p.Result.Faults, p.History.Foreign, p.Nodes):
		return nil
	case exit >= 0:
		return nodeFailed(p.Result.Faults[exit].Detail)
	}
	return nodeFailed(p.Redact(p.Incomplete))
}

// Refusal returns a violation if the broker did not come back after a fault that excuses that, and otherwise nil. It
// counts only against a baseline that does come back.
func (p *Probe) Refusal() *check.Violation {
	if p.Recording == nil || !p.Recording.Refused() {
		return nil
	}
	return nodeFailed(p.Redact(p.Recording.Incomplete))
}

func nodeFailed(reason string) *check.Violation {
	v := broker.Violation{Class: broker.NodeFailed}
	return &check.Violation{Class: judge.Class(v.Class), Promise: v.Promise(), Reason: string(v.Class) + ": " + reason, Shown: []verdict.Shown{}}
}

// Blame fails the probe with a violation that its history cannot show.
func (p *Probe) Blame(v check.Violation) {
	r := p.Result
	r.Violations = append(r.Violations, v)
	r.Verdict, r.Reason, r.Evidence = verdict.Fail, r.Violations[0].Reason, nil
}
