package linearize

import (
	"cmp"
	"context"
	"slices"

	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// maxRounds limits how many times one failing history is searched for another violation to report.
const maxRounds = 6

// furtherLimits returns the step and memory budget for finding more violations after the first. It
// is small, because the first violation already explains the verdict. Detecting all further
// violations uses one such budget in total. Locating each of them uses another.
func furtherLimits(p *search.Problem) search.Limits {
	return search.Limits{Steps: 100_000 + 2*int64(len(p.Steps)), Bytes: DefaultBytes}
}

// violations returns one violation of each class, such as lost append or stale read, the earliest first.
// After finding one, it erases the wrong reply and similar replies from the history, and searches again.
// Erasing only removes constraints, so each violation found is also one of the full history.
func violations(ctx context.Context, p *problem.Partition, found Outcome) ([]Violation, error) {
	whole, ops := p, p.Ops
	var list []Violation
	for _, rule := range p.Violations {
		if v, ok := withFirstRemoval(ctx, p, rule); ok {
			list = append(list, v)
		} else if v, ok := verify(p, rule, ops[decisive(&rule)].Return); ok {
			list = append(list, v)
		} else if len(list) == 0 {
			list = append(list, unexplained(decisive(&rule), true))
		}
	}
	if v, ok := beforeRules(ctx, p); ok {
		list = withEarlier(ops, list, v)
	}
	budget := furtherLimits(&p.Problem)
	for round := 0; round < maxRounds && budget.Steps > 0 && p.Unsupported == nil; round++ {
		limits := ExplainLimits(&p.Problem)
		if len(list) > 0 {
			limits = furtherLimits(&p.Problem)
			found = Run(ctx, &p.Problem, Options{Checker: Fast, Limits: budget})
			budget.Steps -= found.Steps
		}
		if found.Verdict != verdict.Fail {
			break
		}
		d, err := Locate(ctx, &p.Problem, found, limits)
		if err != nil && len(list) > 0 {
			break // the hints of the search assume that no reply is malformed
		} else if err != nil {
			return nil, err
		}
		v := Violation{Violation: earliestDeadEnd(ctx, p, p.Explain(d))}
		if v.Class == broker.WrongCount || !isKnown(ops, list, &v.Violation) {
			if v = firstViolation(ctx, p, v.Violation, limits); v.Class != "" || len(list) == 0 {
				list = merge(ops, list, v)
			}
		}
		rest, ok := withoutRepliesLike(p, &ops[decisive(&v.Violation)])
		if !ok {
			break
		}
		rules := p.Rules
		rules.Complete = false
		p = problem.New(rules, rest)
	}
	for i := range list {
		whole.Reclassify(&list[i].Violation)
		contradictedRead(ctx, whole, &list[i].Violation)
		whole.CiteNamed(&list[i].Violation)
	}
	list = slices.DeleteFunc(slices.Clone(list), func(v Violation) bool {
		return slices.ContainsFunc(list, func(loss Violation) bool { return retriesLost(&v.Violation, &loss.Violation) })
	})
	// A broker that holds the wrong messages is bound to have wrong gauges too.
	if slices.ContainsFunc(list, func(v Violation) bool { return v.Class != "" && !v.Class.OfGauge() }) {
		list = slices.DeleteFunc(list, func(v Violation) bool { return v.Class.OfGauge() })
	}
	slices.SortStableFunc(list, func(a, b Violation) int {
		return cmp.Compare(ops[decisive(&a.Violation)].Return, ops[decisive(&b.Violation)].Return)
	})
	if len(list) > 0 {
		bothReadings(ctx, whole, &list[0].Violation)
		citeOtherSuspects(ctx, whole, &list[0].Violation)
	}
	return list, nil
}

// retriesLost reports whether a retry was stored because the broker had lost the first message, which is the real fault.
func retriesLost(retry, loss *broker.Violation) bool {
	return retry.Class == broker.RetriedTwice && loss.Class == broker.LostAppend && slices.Contains(loss.Ops, retry.Ops[0])
}

// withFirstRemoval explains a purged message that was found without a search. Such a violation cites
// a purge that had to remove the message if it was still stored. Only a search shows whether an
// earlier request had removed it.
func withFirstRemoval(ctx context.Context, p *problem.Partition, rule broker.Violation) (Violation, bool) {
	if rule.Class != broker.PurgedReturned || p.Kind != broker.Stream {
		return Violation{}, false
	}
	first, ok := deadEndOf(ctx, p)
	if !ok {
		return Violation{}, false
	}
	otherCause := slices.ContainsFunc(first.Ops[:len(first.Ops)-1], func(i int32) bool { return !slices.Contains(rule.Ops, i) })
	if !otherCause || !first.SameFinding(&rule) {
		return Violation{}, false
	}
	v, ok := verify(p, first, p.Ops[decisive(&first)].Return)
	return v, ok && v.SameFinding(&rule)
}

// deadEndOf searches p within small limits, and describes the point at which that search fails.
func deadEndOf(ctx context.Context, p *problem.Partition) (broker.Violation, bool) {
	if p.Unsupported != nil {
		return broker.Violation{}, false
	}
	limits := furtherLimits(&p.Problem)
	found := Run(ctx, &p.Problem, Options{Checker: Fast, Limits: limits})
	if found.Verdict != verdict.Fail {
		return broker.Violation{}, false
	}
	d, err := Locate(ctx, &p.Problem, found, limits)
	if err != nil || d.Err != nil {
		return broker.Violation{}, false
	}
	return p.Explain(d), true
}

// SettledNote ends the note of each violation in a history that would pass without its settled events.
const SettledNote = "; a lagging broker could answer like this, but the history says that the broker had caught up"

// failsOnlyWhenSettled reports whether a failing history is linearizable if the allowances for a
// delay never end.
func failsOnlyWhenSettled(ctx context.Context, p *problem.Partition) bool {
	r := &p.Rules
	delays := r.ShortPolls || r.StaleReads || r.LaggingConsumers || r.AcceptedPurges || r.UndoneCuts
	settles := func(o operation.Op) bool { return o.Settled() || o.Under().NextSettled != operation.Never }
	if !delays || !slices.ContainsFunc(p.Ops, settles) {
		return false
	}
	ops := slices.Clone(p.Ops)
	for i := range ops {
		if c := ops[i].Under(); settles(ops[i]) {
			c.Settled, c.NextSettled = operation.Never, operation.Never
			ops[i].Conditions = &c
		}
	}
	unsettled := problem.New(p.Rules, ops)
	return solve(ctx, unsettled, Options{Checker: Fast, Limits: ExplainLimits(&unsettled.Problem)}).Verdict == verdict.Pass
}

func verify(p *problem.Partition, found broker.Violation, horizon int64) (Violation, bool) {
	v := newVerifier(p, found)
	if verified, ok := v.asCited(true); ok {
		return verified, true
	}
	return v.withMore(horizon)
}

// firstViolation explains the earliest reply that cannot be linearized, starting from the point at
// which a search got stuck.
func firstViolation(ctx context.Context, p *problem.Partition, deadEnd broker.Violation, limits search.Limits) Violation {
	if v, ok := refusedStore(ctx, p, decisive(&deadEnd), limits); ok {
		return v
	}
	if v, ok := newVerifier(p, deadEnd).asCited(true); ok {
		return v
	}
	// The search may stop at a reply that fails only because of a later one.
	prefix, last, certain := shortestFailingPrefix(ctx, p, decisive(&deadEnd), limits)
	if !certain {
		if v, ok := newVerifier(p, deadEnd).asCited(false); ok {
			return v
		}
		return unexplained(last, false)
	}
	if last != decisive(&deadEnd) {
		if v, ok := refusedStore(ctx, p, last, limits); ok {
			return v
		}
		d, err := Locate(ctx, &prefix.Problem, Run(ctx, &prefix.Problem, Options{Checker: Fast}), limits)
		if err != nil || d.Err != nil {
			return unexplained(last, true)
		}
		deadEnd = prefix.Explain(d)
	}
	if v, ok := verify(p, deadEnd, p.Ops[last].Return); ok {
		return v
	}
	return unexplained(last, true)
}

// shortestFailingPrefix returns the shortest prefix of a history that is not linearizable, and the
// index of the operation whose reply ends it. It considers only prefixes that include the reply to
// p.Ops[from]. The boolean result is false if the search reached a limit.
func shortestFailingPrefix(ctx context.Context, p *problem.Partition, from int32, budget search.Limits) (prefix *problem.Partition, last int32, certain bool) {
	var replies []int32
	for i := range int32(len(p.Ops)) {
		if o := &p.Ops[i]; o.Outcome == operation.Answered && o.Return >= p.Ops[from].Return {
			replies = append(replies, i)
		}
	}
	slices.SortFunc(replies, func(a, b int32) int { return cmp.Compare(p.Ops[a].Return, p.Ops[b].Return) })
	budget.Steps /= 4
	prefix, last = p, from
	// Prefixes with an index below passing are linearizable; those at or above failing are not.
	for passing, failing, stride := 0, len(replies), 0; passing < failing; stride = 2*stride + 1 {
		n := min(passing+stride, (passing+failing)/2)
		q := problem.New(p.Rules, until(p.Ops, p.Ops[replies[n]].Return))
		found := solve(ctx, q, Options{Checker: Fast, Limits: budget})
		budget.Steps -= found.Steps
		if found.Verdict == verdict.Undecided || budget.Steps <= 0 {
			return p, replies[passing], false
		} else if found.Verdict == verdict.Fail {
			failing, prefix, last, certain = n, q, replies[n], true
		} else {
			passing = n + 1
		}
	}
	return prefix, last, certain
}

// until returns a copy of the history truncated at the given time. Operations in flight at that
// time get an unknown outcome. Later ones become no-ops, so that all operations keep their indexes.
func until(ops []operation.Op, instant int64) []operation.Op {
	ops = slices.Clone(ops)
	for i := range ops {
		switch o := &ops[i]; {
		case o.Call > instant:
			omit(o)
		case o.Return > instant && o.Outcome != operation.NoEffect && o.F != operation.NewIncarnation:
			o.Outcome, o.Return, o.Answer = operation.Unknown, operation.Never, operation.Answer{}
		}
	}
	return ops
}

// omit replaces an operation by one that does nothing. To mark it as failed is not enough, because a Pulsar truncation
// that failed may still have moved a subscription.
func omit(o *operation.Op) {
	*o = operation.Op{F: operation.ListOffsets, Partition: o.Partition, Outcome: operation.NoEffect, Call: o.Call, Return: o.Call}
}

// merge adds violation v to a list, unless it duplicates an entry. Two violations are duplicates if
// they are of the same class, such as lost append, or involve the same append or wrong reply.
func merge(ops []operation.Op, list []Violation, v Violation) []Violation {
	last := decisive(&v.Violation)
	if purge := &ops[last]; v.Class == broker.WrongCount {
		// A purge that cannot be linearized also fails the correct reads that saw its effect.
		list = slices.DeleteFunc(list, func(w Violation) bool {
			read := &ops[decisive(&w.Violation)]
			return read.Call <= purge.Return && purge.Call <= read.Return
		})
	}
	list = slices.DeleteFunc(list, func(w Violation) bool { return w.Class == "" && slices.Contains(v.Ops, decisive(&w.Violation)) })
	if isKnown(ops, list, &v.Violation) {
		return list
	}
	return append(list, v)
}

// isKnown reports whether a list has a violation with the same class or the same cause. A violation that
// understates the harm does not count.
func isKnown(ops []operation.Op, list []Violation, v *broker.Violation) bool {
	return slices.ContainsFunc(list, func(w Violation) bool {
		sameMessage := slices.ContainsFunc(v.Ops, func(i int32) bool { return ops[i].F == operation.Append && slices.Contains(w.Ops, i) })
		sameReply := slices.Contains(w.Ops, decisive(v)) || slices.Contains(v.Ops, decisive(&w.Violation))
		// After a loss, a consumer's empty poll is no evidence of a bookmark.
		reply := &ops[decisive(v)]
		followsFromLoss := w.Class == broker.LostAppend && v.Class == broker.OldBookmark && reply.F == operation.Poll && len(reply.Answer.Records) == 0
		return w.Class != "" && (w.Class == v.Class || followsFromLoss || (sameMessage || sameReply) && !w.Class.Understates(v.Class) && !retriesLost(&w.Violation, v))
	})
}

// withoutRepliesLike returns a copy of the history in which the search can look for other
// violations. It erases the reply of the given incorrect operation, and the replies to similar
// requests. It returns false if that operation changes state that all consumers share, because the
// state would then be unknown.
func withoutRepliesLike(p *problem.Partition, wrong *operation.Op) ([]operation.Op, bool) {
	keyed := p.Kind != broker.Queue && wrong.Ask.Key != "" && wrong.Ask.Key != operation.NewConsumer && wrong.F != operation.Count && !isRefusedStore(wrong)
	counted := wrong.F == operation.Purge && wrong.Answer.Count != nil
	empty := wrong.F == operation.Poll && len(wrong.Answer.Records) == 0
	reads := wrong.F == operation.ListOffsets || wrong.F == operation.Count || wrong.F == operation.Poll && (p.Kind != broker.Queue || empty) || wrong.Answer.Code != op.OK
	if !keyed && !counted && !reads || p.Protocol && wrong.Ask.Session != 0 && wrong.Answer.Code != op.OK {
		return nil, false
	}
	ops := slices.Clone(p.Ops)
	for i := range ops {
		o := &ops[i]
		alike := o.F == wrong.F && o.Ask.Strategy == wrong.Ask.Strategy && o.Ask.Which == wrong.Ask.Which &&
			o.Answer.Code == wrong.Answer.Code && !o.Ask.AutoCommit && (!empty || len(o.Answer.Records) == 0)
		switch {
		case counted:
			o.Answer.Count = nil
		case keyed && o.Ask.Key == wrong.Ask.Key && o.F != operation.Append && o.F != operation.Purge, !keyed && alike:
			o.Outcome, o.Answer = operation.NoEffect, operation.Answer{}
		}
	}
	return ops, true
}
