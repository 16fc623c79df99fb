package linearize

import (
	"cmp"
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

// An explanation blames the first reply at which the history can no longer be right. An earlier reply may be the wrong
// one, although it was possible when it came, so the explanation must cite that too.

// beforeRules returns the earliest violation that precedes those found without a search. It cannot follow from
// them, even if it concerns the same message. A rule reports only one violation of its class, so a prefix may have another.
func beforeRules(ctx context.Context, p *problem.Partition) (earliest Violation, found bool) {
	rules := p.Rules
	rules.Complete, rules.ReadsEverything = false, false
	for round := 0; round < maxRounds && len(p.Violations) > 0; round++ {
		first := slices.MinFunc(p.Violations, func(a, b broker.Violation) int {
			return cmp.Compare(p.Ops[decisive(&a)].Call, p.Ops[decisive(&b)].Call)
		})
		blamed := &p.Ops[decisive(&first)]
		if round > 0 {
			if v, ok := verify(p, first, blamed.Return); ok {
				earliest, found = v, true
			}
		}
		if p = problem.New(rules, until(p.Ops, blamed.Call-1)); len(p.Violations) > 0 {
			continue
		}
		if deadEnd, ok := deadEndOf(ctx, p); ok {
			if v := firstViolation(ctx, p, deadEnd, furtherLimits(&p.Problem)); v.Class != "" {
				return v, true
			}
		}
	}
	return earliest, found
}

// earliestDeadEnd returns the point at which the history before a dead end fails, or else that dead end. A search may
// refute the log's own reads before it looks at a consumer. The next round erases those reads, and if the broker removes
// messages by itself, they are the only evidence against an earlier reply to that consumer.
func earliestDeadEnd(ctx context.Context, p *problem.Partition, deadEnd broker.Violation) broker.Violation {
	rules := p.Rules
	rules.Complete, rules.ReadsEverything = false, false
	for round := 0; round < maxRounds && p.RemovesByItself() && len(p.Violations) == 0; round++ {
		earlier, ok := deadEndOf(ctx, problem.New(rules, until(p.Ops, p.Ops[decisive(&deadEnd)].Call-1)))
		if !ok {
			break
		}
		deadEnd = earlier
	}
	return deadEnd
}

// withEarlier adds v to a list, in place of a later violation of its class. A read of a purged message keeps its place
// before the delivery of one: both replies are wrong, but the delivery may depend on timing.
func withEarlier(ops []operation.Op, list []Violation, v Violation) []Violation {
	delivers := func(v Violation) bool { return consumes(&ops[decisive(&v.Violation)]) }
	switch i := slices.IndexFunc(list, func(w Violation) bool { return w.Class == v.Class }); {
	case i < 0:
		return append(list, v)
	case v.Class != broker.PurgedReturned || !delivers(v) || delivers(list[i]):
		list[i] = v
	}
	return list
}

// consumes reports whether o is a poll that may move its consumer.
func consumes(o *operation.Op) bool {
	return o.F == operation.Poll && (o.Ask.Strategy == op.Next || o.Ask.AutoCommit)
}

// passesWithout reports whether a short search finds an order of ops, once the contents of the selected replies are erased
// from them.
func passesWithout(ctx context.Context, rules broker.Rules, ops []operation.Op, selects func(i int32) bool) bool {
	rules.Complete = false
	for i := range int32(len(ops)) {
		switch o := &ops[i]; {
		case !o.HasAnswer() || !selects(i):
		case o.F == operation.Poll || !o.Writes() || o.Answer.Code != op.OK:
			o.Outcome, o.Return, o.Answer = operation.Unknown, operation.Never, operation.Answer{}
		default:
			o.Answer = operation.Answer{}
		}
	}
	rest := problem.New(rules, ops)
	return solve(ctx, rest, Options{Checker: Fast, Limits: search.Limits{Steps: excerptSteps + 4*int64(len(rest.Steps))}}).Verdict == verdict.Pass
}

// Each suspect costs a search. maxSuspects limits their number, and suspectOps the operations in all those searches.
const maxSuspects, suspectOps = 24, 5000

// citeOtherSuspects adds to v each recent reply that could be the only wrong one in the history. An excerpt can fail
// without it: to omit a poll also says that it consumed nothing, and to omit a purge that it removed nothing. Without retention,
// only a reply to a concurrent request is suspected, because any other fails at once.
func citeOtherSuspects(ctx context.Context, p *problem.Partition, v *broker.Violation) {
	var suspects []int32
	blamed, busyUntil := &p.Ops[decisive(v)], int64(0)
	for i := int32(0); int(i) < len(p.Ops) && p.Ops[i].Call < blamed.Return && !p.Protocol; i++ {
		o := &p.Ops[i]
		if !o.HasAnswer() {
			continue
		}
		concurrent := o.Call < busyUntil || int(i)+1 < len(p.Ops) && p.Ops[i+1].Call < o.Return || p.AcceptedPurges && !o.Settled()
		if busyUntil = max(busyUntil, o.Return); (concurrent || p.RemovesByItself()) && !slices.Contains(v.Ops, i) {
			suspects = append(suspects, i)
		}
	}
	slices.Reverse(suspects)
	for _, suspect := range suspects[:min(len(suspects), maxSuspects, suspectOps/len(p.Ops))] {
		if len(v.Ops) < maxCited && passesWithout(ctx, p.Rules, slices.Clone(p.Ops), func(i int32) bool { return i == suspect }) {
			v.Ops = citing(v.Ops, suspect)
		}
	}
}

// classOfMiss returns the class of a reply to o that overlooks a stored message. A read by position has
// broker.PurgedReturned, because it is the best evidence of a removal that a history can have.
func classOfMiss(o *operation.Op) broker.Class {
	reads := o.F == operation.Poll && !o.Ask.AutoCommit
	switch {
	case o.F == operation.ListOffsets && o.Ask.Which == op.OffsetForTimestamp, reads && o.Ask.Strategy == op.AtTimestamp:
		return broker.WrongLookup
	case reads && o.Ask.Strategy == op.Last:
		return broker.WrongStart
	}
	return broker.PurgedReturned
}

// contradictedRead corrects a violation which claims that a removed message came back, if only reads suggest that
// it was ever gone. Where retention is allowed, a search explains a read that misses a message by removing that
// message, and then fails at the next reply that shows it.
func contradictedRead(ctx context.Context, p *problem.Partition, v *broker.Violation) {
	if v.Class.Harm() != broker.PurgedReturned {
		return
	}
	last := decisive(v)
	passes := func(erased func(int32) bool) bool {
		return passesWithout(ctx, p.Rules, until(p.Ops, p.Ops[last].Return), erased)
	}
	for _, cited := range v.Ops[:len(v.Ops)-1] {
		read := &p.Ops[cited]
		switch class := classOfMiss(read); {
		case read.F != operation.Poll && read.Writes():
		case class != broker.PurgedReturned && passes(func(i int32) bool { return i != last && classOfMiss(&p.Ops[i]) == class }):
			v.Class = class
			v.Note = fmt.Sprintf("two replies contradict each other: %q missed a message that %q then shows to be stored",
				read.DescribeRequest(), p.Ops[last].DescribeRequest())
			return
		case p.RemovesByItself() && passes(func(i int32) bool { return i == cited }):
			v.Note += fmt.Sprintf("; that rests on the reply to %q, which may be the wrong one", read.DescribeRequest())
			return
		}
	}
}
