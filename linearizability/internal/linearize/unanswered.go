package linearize

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/operation"
)

// A search explains a wrong reply by an unanswered request if it can, and then fails at a later reply that rules this
// request out. Either reply may be the wrong one, so the explanation must give both.

// Each unanswered request costs a few searches. maxUnanswered limits their number, and unansweredOps the operations in
// all those searches.
const maxUnanswered, unansweredOps = 6, 100_000

// bothReadings extends v if the outcome of an unanswered request decides which of two replies is wrong.
func bothReadings(ctx context.Context, p *problem.Partition, v *broker.Violation) {
	last := slices.MaxFunc(v.Ops, func(a, b int32) int { return cmp.Compare(replyTime(&p.Ops[a]), replyTime(&p.Ops[b])) })
	suspects := unansweredBefore(p, v)
	suspects = suspects[:min(len(suspects), maxUnanswered, unansweredOps/len(p.Ops))]
	if p.Protocol || len(suspects) == 0 || !p.Ops[last].HasAnswer() {
		return
	}
	rules := p.Rules
	rules.Complete, rules.ReadsEverything = false, false
	prefix := func(reply int32) []operation.Op { return until(p.Ops, p.Ops[reply].Return) }
	if passesWithout(ctx, rules, prefix(last), noReply) { // v lacks the reply that rules the request out
		_, last, _ = shortestFailingPrefix(ctx, p, last, furtherLimits(&p.Problem))
	}
	for _, request := range suspects {
		ops := prefix(last)
		omit(&ops[request])
		omitted := problem.New(rules, ops)
		if p.Ops[request].F == operation.Append && len(omitted.Violations) > 0 {
			continue // a read has returned the request's message, which leaves no doubt about its outcome
		}
		without, ok := onlyEarlierViolation(ctx, omitted, last)
		if !ok || !passesWithout(ctx, rules, prefix(decisive(&without)), noReply) {
			continue
		}
		earlier := decisive(&without)
		if strings.HasPrefix(v.Note, ifNot) && slices.Contains(v.Ops, earlier) {
			return
		}
		with := broker.Violation{Note: fmt.Sprintf("the reply to %q is wrong", p.Ops[last].DescribeRequest())}
		if v.Class != "" && decisive(v) == last && !strings.HasPrefix(v.Note, ifNot) {
			with = *v
		} else if found, ok := deadEndOf(ctx, problem.New(rules, prefix(last))); ok && decisive(&found) == last {
			with = found
		}
		v.Note = fmt.Sprintf("%sunanswered %q had not taken effect, the reply to %q is wrong: %s; if it had, %s",
			ifNot, p.Ops[request].DescribeRequest(), p.Ops[earlier].DescribeRequest(), without.Note, with.Note)
		v.Ops = citing(v.Ops, slices.Concat(with.Ops, without.Ops, []int32{request, last})...)
		return
	}
}

func noReply(int32) bool { return false }

// replyTime returns the return time of an answered operation, and otherwise 0.
func replyTime(o *operation.Op) int64 {
	if !o.HasAnswer() {
		return 0
	}
	return o.Return
}

// ifNot begins the note of a violation that gives both readings of a request.
const ifNot = "if the "

// unansweredBefore lists the writes of unknown outcome that may have taken effect before the wrong reply of v. Those
// that v cites come first, then the removals, and then the others. Within each group the latest comes first.
func unansweredBefore(p *problem.Partition, v *broker.Violation) (requests []int32) {
	for i := int32(len(p.Ops)) - 1; i >= 0; i-- {
		if o := &p.Ops[i]; o.Outcome == operation.Unknown && o.Writes() && o.Call < p.Ops[decisive(v)].Return && i != decisive(v) {
			requests = append(requests, i)
		}
	}
	group := func(i int32) int {
		return slices.Index([]bool{slices.Contains(v.Ops, i), p.Ops[i].Removes(), true}, true)
	}
	slices.SortStableFunc(requests, func(a, b int32) int { return group(a) - group(b) })
	return requests
}

// onlyEarlierViolation returns the violation of p if it precedes the reply to p.Ops[last], and if that reply is right
// once the violation is set aside.
func onlyEarlierViolation(ctx context.Context, p *problem.Partition, last int32) (broker.Violation, bool) {
	found, ok := deadEndOf(ctx, p)
	if !ok || p.Ops[decisive(&found)].Return >= p.Ops[last].Return {
		return found, false
	}
	if passesWithout(ctx, p.Rules, slices.Clone(p.Ops), func(i int32) bool { return i == decisive(&found) }) {
		return found, true
	}
	rest, ok := withoutRepliesLike(p, &p.Ops[decisive(&found)])
	return found, ok && rest[last].HasAnswer() && passesWithout(ctx, p.Rules, rest, noReply)
}
