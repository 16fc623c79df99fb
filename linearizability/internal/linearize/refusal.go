package linearize

import (
	"context"
	"fmt"
	"slices"

	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// While a purge is pending, a search explains any refused store of a bookmark by applying that purge.
// If the refusal was wrong, the search fails only later, at a correct reply that still shows the old
// log. This file finds the refusal behind such a reply.

// maxRefusals limits how many of the latest refused stores are suspected.
const maxRefusals = 16

func isRefusedStore(o *operation.Op) bool {
	return o.F == operation.StoreBookmark && o.Answer.Code == op.InvalidOffset
}

// latestRefusals lists the last refused stores that returned before the reply to p.Ops[last], and that
// a purge may explain.
func latestRefusals(p *problem.Partition, last int32) (refusals []int32) {
	for i := int32(len(p.Ops)) - 1; i >= 0 && len(refusals) < maxRefusals && p.Restarts && !p.Protocol; i-- {
		if o := &p.Ops[i]; isRefusedStore(o) && o.Return < p.Ops[last].Return && p.LatestOverlap(i) >= 0 {
			refusals = append(refusals, i)
		}
	}
	return refusals
}

// refusedStore reports whether the history up to the reply to p.Ops[last] has an order only without some
// refused stores. If so, it returns the violation, which is unexplained if a search met its limit.
func refusedStore(ctx context.Context, p *problem.Partition, last int32, limits search.Limits) (Violation, bool) {
	var rest *problem.Partition
	var order *search.Order
	without := func(refusals []int32) verdict.Verdict {
		ops := until(p.Ops, p.Ops[last].Return)
		for _, i := range refusals {
			ops[i].Outcome, ops[i].Answer = operation.NoEffect, operation.Answer{}
		}
		q := problem.New(p.Rules, ops)
		found := solve(ctx, q, Options{Checker: Fast, Limits: limits})
		if found.Verdict == verdict.Pass {
			rest, order = q, found.Order
		}
		return found.Verdict
	}
	suspects := latestRefusals(p, last)
	if suspects == nil || without(suspects) != verdict.Pass {
		return Violation{}, false
	}
	whole := without(nil)
	if whole != verdict.Fail {
		return unexplained(last, false), whole == verdict.Undecided
	}
	needed := shrink(suspects, func(fewer []int32) bool { return len(fewer) > 0 && without(fewer) == verdict.Pass })
	refusal := needed[0]
	if len(needed) > 1 && without(needed[1:]) != verdict.Fail {
		return unexplained(last, true), true
	}
	found := rest.ExplainOmitted(order, refusal, &p.Ops[refusal])
	if found.Class != broker.WrongRefusal {
		return Violation{}, false
	}
	appends := slices.DeleteFunc(found.Ops, func(i int32) bool { return p.Ops[i].Removes() })
	found.Ops = citing(appends, p.LatestOverlap(refusal), last)
	found.Note = fmt.Sprintf("%s; if a purge had emptied the log by then, the later reply to %q would be wrong",
		found.Note, p.Ops[last].DescribeRequest())
	if v, ok := newVerifier(p, found).withLaterAppends(last); ok {
		return v, true
	}
	v := unexplained(last, true)
	v.Ops, v.Note = []int32{refusal, last}, "no order of the operations explains both this reply and the cited refusal"
	return v, true
}

// withLaterAppends verifies the evidence against a refusal: it must have no valid order, and must have
// one without the refusal. That may need the appends that lead to the position in the reply to Ops[last].
func (v *verifier) withLaterAppends(last int32) (Violation, bool) {
	var appends []int32
	for i := v.found.Ops[0] + 1; i < int32(len(v.Ops)) && len(appends) < maxContext; i++ {
		if o := &v.Ops[i]; o.F == operation.Append && o.Call <= v.Ops[last].Return && !slices.Contains(v.found.Ops, i) {
			appends = append(appends, i)
		}
	}
	for _, kind := range v.kinds {
		holds := func(more []int32) bool {
			support := v.Support(citing(v.found.Ops, more...), kind)
			with, _ := v.check(support, kind, nil)
			without, _ := v.check(slices.DeleteFunc(support, func(i int32) bool { return i == decisive(&v.found) }), kind, nil)
			return with == verdict.Fail && without == verdict.Pass
		}
		if v.steps = 0; holds(appends) {
			f := v.found
			support := v.Support(citing(f.Ops, shrink(appends, holds)...), kind)
			f.Ops = citing(f.Ops, support...)
			return Violation{f, support, kind}, len(f.Ops) <= maxCited
		}
	}
	return Violation{}, false
}
