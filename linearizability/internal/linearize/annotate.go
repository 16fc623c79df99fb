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
)

// finish prepares a violation for the report, once its evidence has been confirmed. It adds the
// related operations and the notes that a reader needs to understand it.
func (v *verifier) finish(f broker.Violation, kind broker.Excerpt) Violation {
	v.steps = 0
	if !slices.ContainsFunc(v.Violations, func(rule broker.Violation) bool { return decisive(&rule) == decisive(&f) }) {
		f = v.bothOrders(f, kind)
	}
	support := v.Support(f.Ops, kind)
	if alone, _ := v.check(slices.Sorted(slices.Values(f.Ops)), broker.Contiguous, nil); alone != verdict.Fail {
		f.Ops = citing(f.Ops, support...)
	}
	return Violation{v.abridged(v.refusedRemoval(f, kind)), support, kind}
}

// abridged shortens an explanation that cites too many operations. It leaves out the appends that only
// make up a number, such as the messages that a purge keeps, and says so in the note.
func (v *verifier) abridged(f broker.Violation) broker.Violation {
	if len(f.Ops) <= maxCited {
		return f
	}
	shown := slices.DeleteFunc(slices.Clone(f.Ops), func(i int32) bool {
		return v.Ops[i].F == operation.Append && !v.Ops[i].Removes() && !slices.Contains(v.found.Ops, i)
	})
	if omitted := len(f.Ops) - len(shown); omitted > 0 {
		f.Ops, f.Note = shown, fmt.Sprintf("%s; this also rests on %d appends that are not shown", f.Note, omitted)
	}
	return f
}

// citing merges two lists of operation indexes that are evidence of a violation. The result is
// sorted, except that the last element of the first list stays last: it is the operation that got
// the wrong reply.
func citing(cited []int32, more ...int32) []int32 {
	last := cited[len(cited)-1]
	out := slices.DeleteFunc(slices.Concat(cited, more), func(i int32) bool { return i == last })
	slices.Sort(out)
	return append(slices.Compact(out), last)
}

// maxCandidates limits how many purges or deletions are examined as the possible cause of one
// violation, when its report is written.
const maxCandidates = 3

// bothOrders explains a read that overlaps a purge and is wrong whether it came before or after the
// purge. It gives the reason for each order, unless the other replies show that the purge came first.
func (v *verifier) bothOrders(f broker.Violation, kind broker.Excerpt) broker.Violation {
	last := decisive(&f)
	candidates := slices.DeleteFunc(slices.Concat(v.Between([]int32{last}, kind), f.Ops), func(i int32) bool {
		return !v.MayOverlap(i, last) || v.Ops[last].Removes()
	})
	for _, purge := range slices.Backward(candidates[max(len(candidates)-maxCandidates, 0):]) {
		with := v.Support(citing(f.Ops, purge), kind)
		_, before := v.check(slices.DeleteFunc(slices.Clone(with), func(i int32) bool { return i == purge }), kind, nil)
		if len(before) == 0 || v.Ops[decisive(&before[0])].F == operation.Append {
			continue
		}
		read := decisive(&before[0])
		applied := func(rules *broker.Rules, find func(int32) *operation.Op) {
			r, o := find(purge), find(read)
			rules.AcceptedPurges, o.Call = false, o.Return
			r.Outcome, r.Return = operation.Answered, max(min(r.Return, o.Return-1), r.Call)
		}
		_, after := v.check(with, kind, applied)
		if len(after) == 0 || !v.MayOverlap(purge, read) || after[0].Class == before[0].Class || after[0].Note == before[0].Note || before[0].Class == "" {
			continue
		}
		if both, _ := v.check(with, kind, nil); both != verdict.Fail {
			continue // with the purge, the cited operations would not show the violation
		}
		skipped := func(_ *broker.Rules, find func(int32) *operation.Op) { omit(find(purge)) }
		without, ok := v.noteInWhole(&before[0], skipped)
		afterwards, alsoOK := v.noteInWhole(&after[0], applied)
		if !ok || !alsoOK {
			continue
		}
		switch f.Ops = citing(f.Ops, purge); {
		case after[0].Class != "" && v.Ops[decisive(&after[0])].Call > v.Ops[read].Return:
			f.Class = after[0].Class // the purge explains the read, and only a later reply contradicts it
		case v.Ops[purge].Outcome != operation.Answered || read != last || f.Class != after[0].Class:
			f.Class = before[0].Class
		}
		f.Note = fmt.Sprintf("%s%s had not taken effect, %s; if it had, %s", ifNot, v.Ops[purge].F, without, afterwards)
		// A purge that is acknowledged after the read takes effect in any case, so later signs of it show no order.
		later := v.Ops[purge].Outcome == operation.Answered && v.Ops[purge].Return > v.Ops[read].Return
		if v.WasBeingPurged(&before[0]) {
			f.Class = broker.PartialPurge
		} else if after[0].Class != "" && !later && v.othersSupport(applied, &after[0]) && !v.othersSupport(skipped, &before[0]) {
			f.Class, f.Note = after[0].Class, fmt.Sprintf("%s; the other replies show that the %s took effect", afterwards, v.Ops[purge].F)
		}
		break
	}
	return f
}

// othersSupport reports whether the whole history passes under one reading of a removal, but for the
// replies like the one that is wrong under that reading.
func (v *verifier) othersSupport(reading edit, wrong *broker.Violation) bool {
	ops, ok := withoutRepliesLike(v.Partition, &v.Ops[decisive(wrong)])
	if !ok {
		return false
	}
	rules := v.Rules
	reading(&rules, func(i int32) *operation.Op { return &ops[i] })
	return passesWithout(context.Background(), rules, ops, noReply)
}

// noteInWhole takes a violation of an edited excerpt, and returns its note in the whole history up to
// the wrong reply, with the same edit. If that history fails in another way, the excerpt's note is
// usable only if it is about messages; see growFaithfully.
func (v *verifier) noteInWhole(f *broker.Violation, change edit) (note string, ok bool) {
	rules, ops := v.Rules, until(v.Ops, v.Ops[decisive(f)].Return)
	rules.Complete = false
	change(&rules, func(i int32) *operation.Op { return &ops[i] })
	if whole, found := deadEndOf(context.Background(), problem.New(rules, ops)); found && decisive(&whole) == decisive(f) && whole.SameFinding(f) {
		return whole.Note, true
	}
	return f.Note, f.NamesMessages()
}

// refusedRemoval annotates a violation about lost messages with a likely cause. It looks for a
// purge or deletion that the broker refused, but that would explain the loss had it been executed.
func (v *verifier) refusedRemoval(f broker.Violation, kind broker.Excerpt) broker.Violation {
	if f.Class != broker.LostAppend && f.Class != broker.FreshSkipped {
		return f
	}
	since, until, tried := v.Ops[f.Ops[0]].Call, v.Ops[decisive(&f)].Return, 0
	for i := int32(len(v.Ops)) - 1; i >= 0 && tried < maxCandidates; i-- {
		o := &v.Ops[i]
		if !o.Removes() || o.Outcome != operation.NoEffect && o.Answer.Code == op.OK || o.Call < since || o.Call > until {
			continue
		}
		tried++
		result, _ := v.check(v.Support(citing(f.Ops, i), kind), kind, func(_ *broker.Rules, find func(int32) *operation.Op) {
			r := find(i)
			r.Outcome, r.Answer, r.Ask.Expected = operation.Answered, operation.Answer{}, nil
		})
		if result == verdict.Pass {
			f.Ops, f.Note = citing(f.Ops, i), fmt.Sprintf("%s; the cited %s would explain this, but it was refused", f.Note, o.F)
			break
		}
	}
	return f
}
