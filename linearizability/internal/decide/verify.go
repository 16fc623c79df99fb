package decide

import (
	"context"
	"fmt"
	"slices"

	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// The model describes a violation based on one order of the earlier operations. Where outcomes
// are unknown or operations overlap, that order may not be what happened, and the description
// may blame the wrong message. A verifier therefore checks the cited operations by themselves,
// and cites more operations if those are linearizable.

// Violation describes why a history is not linearizable. Its Class, such as a lost write, is set
// only if a separate check of the cited operations has confirmed the explanation.
type Violation struct {
	broker.Violation
	// Support lists the operations that reproduce the violation when they are checked alone, as
	// an excerpt of the given kind.
	Support []int32
	Excerpt broker.Excerpt
}

func decisive(v *broker.Violation) int32 { return v.Ops[len(v.Ops)-1] }

const (
	// maxCited bounds the operations of an explanation.
	maxCited = 16
	// maxContext limits the operations that are considered for adding to an explanation.
	maxContext = 512
	// excerptSteps bounds the check of one excerpt, and verifierSteps all checks for one violation.
	excerptSteps  = 20_000
	verifierSteps = 400_000
)

// verifier confirms that the few operations reported as evidence of a violation are not
// linearizable by themselves. Its work is bounded by a count of steps, not by time, so that a
// history always gets the same report.
type verifier struct {
	*broker.Partition
	found broker.Violation
	kinds []broker.Excerpt // the more suitable one first
	steps int64
}

func newVerifier(p *broker.Partition, found broker.Violation) *verifier {
	v := &verifier{Partition: p, found: found, kinds: []broker.Excerpt{broker.Sparse, broker.Contiguous}}
	switch found.Class {
	case broker.Gap, broker.WrongCount, broker.Invented, broker.LostWrite, broker.Oversized:
		slices.Reverse(v.kinds)
	}
	return v
}

// asCited checks the evidence for a violation as it stands: the operations listed in the violation
// must not be linearizable by themselves. With strict set, it also rejects the evidence if adding
// the requests that ran between those operations makes them linearizable.
func (v *verifier) asCited(strict bool) (Violation, bool) {
	if v.found.Class == broker.MalformedReply { // the reply is wrong by itself
		return Violation{Violation: v.found}, true
	}
	for _, kind := range v.kinds {
		v.steps = 0
		if _, ok := v.shows(v.found.Ops, kind); ok && (!strict || v.inContext(v.found.Ops, kind) != excused) {
			return v.finish(v.found, kind), true
		}
	}
	return Violation{}, false
}

// withMore extends the evidence for a violation with more operations, until the evidence is not
// linearizable by itself. It adds only operations invoked by the time horizon.
//
// If that fails, it accepts the original evidence, provided that it is not linearizable by itself.
// It then ignores the requests that ran in between. This affects only the report, because the whole
// history has already failed.
func (v *verifier) withMore(horizon int64) (Violation, bool) {
	for _, kind := range v.kinds {
		v.steps = 0
		if grown, ok := v.grow(kind, horizon); ok {
			return v.finish(grown, kind), true
		}
	}
	return v.asCited(false)
}

// unexplained returns a violation whose cause was not identified. Its only evidence is the
// operation with the wrong reply, given by its index.
func unexplained(reply int32, certain bool) Violation {
	note := "no order of the operations explains this reply"
	if !certain {
		note = "no order explains the replies from this one on; the search for the cause met its limit"
	}
	return Violation{Violation: broker.Violation{Note: note, Ops: []int32{reply}}}
}

// edit is a what-if change to a subset of a history's operations, or to the rules for checking them. It
// is used to test whether a violation survives the change. The callback find takes an operation's index
// in the full history, and returns the copy to modify, or nil if it is not in the subset.
type edit func(rules *broker.Rules, find func(int32) *operation.Op)

// check decides whether a subset of the history's operations is linearizable. The slice cited holds
// their indexes, sorted. The kind argument says what sort of operations the subset may omit, so
// that the checker does not report an omission as a violation.
func (v *verifier) check(cited []int32, kind broker.Excerpt, change edit) (verdict.Verdict, []broker.Violation) {
	if v.steps > verifierSteps {
		return verdict.Undecided, nil
	}
	rules, ops := v.Rules, make([]operation.Op, len(cited))
	for n, i := range cited {
		ops[n] = v.Ops[i]
	}
	rules.ReadsEverything = rules.ReadsEverything && v.found.Class == broker.LostWrite
	if change != nil {
		change(&rules, func(i int32) *operation.Op {
			if n, ok := slices.BinarySearch(cited, i); ok {
				return &ops[n]
			}
			return nil
		})
	}
	p := broker.New(kind.Weaken(rules, ops))
	found, limits := p.Violations, search.Limits{Steps: excerptSteps + 4*int64(len(p.Steps))}
	v.steps += int64(len(ops))
	if len(found) == 0 {
		if p.Unsupported != "" {
			return verdict.Undecided, nil
		}
		r := search.Fast(context.Background(), &p.Problem, limits, nil)
		if v.steps += r.Steps; r.Err != nil {
			return verdict.Undecided, nil
		} else if r.Linearizable {
			return verdict.Pass, nil
		}
		if d := search.Locate(context.Background(), &p.Problem, r, limits); d.Step != search.NoStep && d.Err == nil {
			found = append(found, p.Explain(d))
		}
	}
	for _, f := range found {
		for n := range f.Ops {
			f.Ops[n] = cited[f.Ops[n]]
		}
	}
	return verdict.Fail, found
}

// shows reports whether the operations with the given indexes reproduce the violation by
// themselves: they are not linearizable, and fail at the same reply. They must also fail in the
// same way, such as by a lost append, or the omitted operations could be the cause. That last test
// is skipped if kind is broker.Sparse, which makes the checker allow for omitted operations.
func (v *verifier) shows(cited []int32, kind broker.Excerpt) (broker.Violation, bool) {
	_, found := v.check(v.Support(cited, kind), kind, nil)
	for _, f := range found {
		if decisive(&f) == decisive(&v.found) && f.Class != "" && (kind == broker.Sparse || f.Class == v.found.Class) {
			return f, true
		}
	}
	return broker.Violation{}, false
}

// effect is the result of rechecking the evidence for a violation together with the requests that
// ran in between. The recheck guards against misleading evidence: an omitted purge, for example,
// may explain a message that seems lost.
type effect uint8

const (
	remains effect = iota
	excused
	obscured // another violation or a search limit hides the answer
)

func (v *verifier) inContext(cited []int32, kind broker.Excerpt) effect {
	others := v.Between(cited, kind)
	if len(others) == 0 {
		return remains
	}
	others = others[max(len(others)-maxContext, 0):]
	result, found := v.check(v.Support(slices.Concat(cited, others), kind), kind, func(_ *broker.Rules, find func(int32) *operation.Op) {
		for _, i := range others {
			if o := find(i); o.Ask.Keep != nil && kind == broker.Sparse {
				// A sparse excerpt may omit the messages that this purge keeps.
				o.Ask.Keep, o.Outcome, o.Return, o.Answer = nil, operation.Unknown, operation.Never, operation.Answer{}
			}
		}
	})
	switch {
	case result == verdict.Pass:
		return excused
	case slices.ContainsFunc(found, func(f broker.Violation) bool { return decisive(&f) == decisive(&v.found) }):
		return remains
	}
	return obscured
}

// grow looks for a set of operations that reproduces a violation when checked alone. It starts with the
// operations listed in the violation. It then adds others in growing batches, working backwards from the
// time horizon. Once the violation is reproduced, it drops the additions that are not needed.
func (v *verifier) grow(kind broker.Excerpt, horizon int64) (broker.Violation, bool) {
	var latest []int32
	for i := int32(len(v.Ops)) - 1; i >= 0 && len(latest) < maxContext; i-- {
		if v.Ops[i].Call <= horizon && v.Ops[i].Outcome != operation.NoEffect && !slices.Contains(v.found.Ops, i) {
			latest = append(latest, i)
		}
	}
	holds := func(more []int32) bool {
		cited := citing(v.found.Ops, more...)
		_, ok := v.shows(cited, kind)
		return ok && v.inContext(cited, kind) == remains
	}
	for n := 4; n < 4*len(latest)+4; n *= 4 {
		more := slices.Sorted(slices.Values(latest[:min(n, len(latest))]))
		if !holds(more) {
			continue
		}
		cited := citing(v.found.Ops, shrink(more, holds)...)
		v.steps = 0
		f, ok := v.shows(cited, kind)
		f.Ops = cited
		return f, ok && len(cited) <= maxCited
	}
	return broker.Violation{}, false
}

// shrink removes chunks of a list, in halving sizes, for as long as a predicate holds.
func shrink(list []int32, holds func([]int32) bool) []int32 {
	for size := (len(list) + 1) / 2; size > 0; size /= 2 {
		for from := 0; from < len(list); {
			if rest := slices.Concat(list[:from], list[min(from+size, len(list)):]); holds(rest) {
				list = rest
			} else {
				from += size
			}
		}
	}
	return list
}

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
	return Violation{v.refusedRemoval(f, kind), support, kind}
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
// purge. It gives the reason for each order.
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
		_, after := v.check(with, kind, func(rules *broker.Rules, find func(int32) *operation.Op) {
			r, o := find(purge), find(read)
			rules.AcceptedPurges, o.Call = false, o.Return
			r.Outcome, r.Return = operation.Answered, max(min(r.Return, o.Return-1), r.Call)
		})
		if len(after) == 0 || !v.MayOverlap(purge, read) || after[0].Class == before[0].Class || after[0].Note == before[0].Note || before[0].Class == "" {
			continue
		}
		if f.Ops = citing(f.Ops, purge); v.Ops[purge].Outcome != operation.Answered || read != last || f.Class != after[0].Class {
			f.Class = before[0].Class
		}
		f.Note = fmt.Sprintf("if the %s had not taken effect, %s; if it had, %s", v.Ops[purge].F, before[0].Note, after[0].Note)
		break
	}
	return f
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
