package run

import (
	"errors"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/judge"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// NodeFailure returns the violation for a node that exited by itself or did not come back, or nil if none
// did. Some faults excuse a node; see fault.Event.ExcusesNode.
//
// The machine or the node's command may be to blame. The violation therefore counts only once the failure
// has repeated on new servers, on which a script without requests works; see Probe.BlamesNodes.
func (p *Probe) NodeFailure() *check.Violation {
	excuses := func(e fault.Event) bool { return e.ExcusesNode() }
	if !p.Topic.created || p.History == nil || slices.ContainsFunc(p.Result.Faults, excuses) {
		return nil
	}
	var reason string
	if i := slices.IndexFunc(p.Result.Faults, func(e fault.Event) bool { return e.Fault == fault.Exit }); i >= 0 {
		reason = p.Result.Faults[i].Detail
	} else if errors.Is(p.Incomplete, cluster.ErrExited) || errors.Is(p.Incomplete, errSilent) {
		reason = p.Redact(p.Incomplete)
	} else {
		return nil
	}
	v := broker.Violation{Class: broker.NodeFailed}
	return &check.Violation{Class: judge.Class(v.Class), Promise: v.Promise(), Reason: string(v.Class) + ": " + reason, Shown: []verdict.Shown{}}
}

// Blame fails the probe with a violation that its history cannot show.
func (p *Probe) Blame(v check.Violation) {
	r := p.Result
	r.Violations = append(r.Violations, v)
	r.Verdict, r.Reason, r.Evidence = verdict.Fail, r.Violations[0].Reason, nil
}
