package logtest

import (
	"cmp"
	"context"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/operation"
	"purgelab/traces/vectors/known"
)

// This file describes a violation in the terms of a list of known failures, with the guarantees of docs/vectors.md.

const (
	opens          = "opens"
	messages       = "messages"
	replies        = "replies"
	durableAppends = "durable-appends"
	durableRemoval = "durable-removal"
	atomicRemoval  = "atomic-removal"
	atomicAppend   = "atomic-append"
	durableReads   = "durable-reads"
	tornWrites     = "torn-writes"
)

var waivable = []string{durableRemoval, atomicRemoval, atomicAppend, durableReads, tornWrites}

// describeFailure describes a violation of a run. general is the same harm after a restart between requests. A log that has
// that bug shows it again at each fault in a later request.
func describeFailure(ctx context.Context, r *play.Recording, v check.Violation) (failure, general known.Failure) {
	var ops []operation.Op
	if r.History != nil {
		ops = r.History.Foreign
	}
	restart := strongestRestart(r.Result.Faults)
	general = known.Failure{Symptom: cmp.Or(string(v.Class.Harm()), v.Promise), Fault: restart}
	general.Guarantee, general.Detail = guaranteeOf(ctx, r, ops, v, restart)
	if !r.Script.Sequential() {
		general.Symptom += " in a race"
	}

	failure = general
	atCall := slices.IndexFunc(r.Script.Steps, func(s script.Step) bool { return s.AtCall() && !s.Fault().Traces && !s.Holds() })
	if atCall < 0 {
		return failure, general
	}
	later := r.Script.Steps[atCall+1:]
	failure.Request = "recover"
	if len(later) > 0 && later[0].IsRequest() {
		failure.Request = later[0].Verb
		failure.Acknowledged = !slices.ContainsFunc(ops, func(o operation.Op) bool { return o.F == failure.Request && !o.HasAnswer() })
	}
	if r.Script.Steps[atCall].Fault().FailsCall {
		failure.Fault, failure.Then = known.IOError, restart
	}
	return failure, general
}

func strongestRestart(events []fault.Event) (strongest known.Fault) {
	for _, e := range events {
		switch f := fault.Named(e.Fault); {
		case e.Loss != nil && e.Loss.OnlyPOSIX:
			strongest = known.POSIXPowerLoss
		case e.Loss != nil && e.Loss.DroppedCount > 0:
			strongest = known.Stronger(strongest, known.PowerLoss)
		case f != nil && f.Stops:
			strongest = known.Stronger(strongest, known.Crash)
		}
	}
	return strongest
}

// guaranteeOf returns the guarantee that a violation breaks, and says which messages it concerns.
func guaranteeOf(ctx context.Context, r *play.Recording, ops []operation.Op, v check.Violation, restart known.Fault) (guarantee, detail string) {
	isAppend := func(o *operation.Op) bool { return o.F == operation.Append }
	harm := v.Class.Harm()
	switch {
	case slices.ContainsFunc(r.Result.Faults, func(e fault.Event) bool { return e.Loss != nil && e.Loss.Assumption != "" }):
		return tornWrites, ""
	case v.Class == broker.NodeFailed:
		return opens, ""
	case len(v.Shown) == 0:
		return replies, ""
	case passesWithAPart(ctx, r, (*operation.Op).Removes, partsOfRemoval):
		return atomicRemoval, ""
	case passesWithAPart(ctx, r, isAppend, partsOfAppend):
		return atomicAppend, ""
	case harm != broker.LostAppend && harm != broker.PurgedReturned:
		return replies, ""
	case restart == known.NoFault:
		return messages, ""
	case harm == broker.PurgedReturned:
		return durableRemoval, whichOf(ops, v, (*operation.Op).Removes, known.LatestRemoval, known.EarlierRemovals)
	}
	shown := shownOps(ops, v, isAppend)
	if len(shown) > 0 && !slices.ContainsFunc(shown, (*operation.Op).HasAnswer) {
		return durableReads, ""
	}
	return durableAppends, whichOf(ops, v, isAppend, known.LatestAppend, known.EarlierAppends)
}

// shownOps returns the operations of one kind that a violation cites.
func shownOps(ops []operation.Op, v check.Violation, ofKind func(*operation.Op) bool) (shown []*operation.Op) {
	for i := range ops {
		if o := &ops[i]; ofKind(o) && slices.ContainsFunc(v.Shown, func(s verdict.Shown) bool { return s.Line == o.Line }) {
			shown = append(shown, o)
		}
	}
	return shown
}

// whichOf returns earlier if a fault has undone a request although the log had acknowledged a later one of its kind before
// that fault, and otherwise latest.
func whichOf(ops []operation.Op, v check.Violation, ofKind func(*operation.Op) bool, latest, earlier string) string {
	shown := shownOps(ops, v, ofKind)
	if len(shown) == 0 {
		return ""
	}
	undone, wrongReply := shown[len(shown)-1], v.Shown[len(v.Shown)-1].Line
	for i := range ops {
		if o := &ops[i]; ofKind(o) && o.HasAnswer() && o.Line > undone.Line && o.Line < wrongReply {
			return earlier
		}
	}
	return latest
}

// passesWithAPart reports whether the run's history is correct if a request without a reply has had only a part of its effect.
func passesWithAPart(ctx context.Context, r *play.Recording, ofKind func(*operation.Op) bool, parts func([]operation.Op, int) []operation.Op) bool {
	ops := r.History.Foreign
	for i := range ops {
		if !ofKind(&ops[i]) || ops[i].HasAnswer() {
			continue
		}
		for _, part := range parts(ops, i) {
			edited := *r.History
			edited.Foreign, edited.Availability = slices.Clone(ops), foreign.Availability{}
			edited.Foreign[i] = part
			if report, err := r.Topic.Contract.Judge(ctx, &edited, contract.Options{Checker: "fast"}); err == nil && report.Total.Verdict == verdict.Pass {
				return true
			}
		}
	}
	return false
}

// partsOfRemoval returns the deletions of fewer messages than operation i removes.
func partsOfRemoval(ops []operation.Op, i int) (parts []operation.Op) {
	var end int64
	for _, earlier := range ops[:i] {
		if earlier.F == operation.Append {
			end += int64(len(earlier.Ask.Payloads))
		}
	}
	if at := ops[i].Ask.At; at != nil && at.Offset >= 0 {
		end = min(end, at.Offset)
	}
	for cut := int64(1); cut < end; cut++ {
		part := ops[i]
		part.F, part.Ask = operation.DeleteRecords, operation.Ask{At: operation.At(cut)}
		parts = append(parts, part)
	}
	return parts
}

// partsOfAppend returns the appends of only the first messages of operation i.
func partsOfAppend(ops []operation.Op, i int) (parts []operation.Op) {
	for n := 1; n < len(ops[i].Ask.Payloads); n++ {
		part := ops[i]
		part.Ask.Payloads = part.Ask.Payloads[:n]
		parts = append(parts, part)
	}
	return parts
}
