package linearize

import (
	"context"
	"slices"

	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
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
	// maxCited bounds the operations that an explanation shows. Its support may have further appends.
	maxCited = 16
	// maxContext limits the operations that are considered for adding to an explanation.
	maxContext = 512
	// maxKept limits the further appends that are considered because a cited purge keeps their messages.
	maxKept = 2048
	// excerptSteps bounds the check of one excerpt, and verifierSteps all checks for one violation.
	excerptSteps  = 20_000
	verifierSteps = 400_000
)

// verifier confirms that the few operations reported as evidence of a violation are not
// linearizable by themselves. Its work is bounded by a count of steps, not by time, so that a
// history always gets the same report.
type verifier struct {
	*problem.Partition
	found broker.Violation
	kinds []broker.Excerpt // the more suitable one first
	steps int64
}

func newVerifier(p *problem.Partition, found broker.Violation) *verifier {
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
		if _, ok := v.shows(v.found.Ops, kind); ok && (!strict || v.inContext(v.found.Ops, kind, nil) != excused) {
			return v.finish(v.regardlessOfOrder(kind), kind), true
		}
	}
	return Violation{}, false
}

// regardlessOfOrder returns the violation to report for the verified one. If that one cites a read
// that overlaps the wrong reply, it may hold only if the read came first. A fault that the reply has
// without the read holds in both orders, and is preferred.
func (v *verifier) regardlessOfOrder(kind broker.Excerpt) broker.Violation {
	cited, wrong := v.found.Ops, &v.Ops[decisive(&v.found)]
	for n, i := range cited[:len(cited)-1] {
		if o := &v.Ops[i]; o.F != operation.Poll && o.F != operation.ListOffsets || o.Return < wrong.Call || o.Call > wrong.Return {
			continue
		}
		rest := slices.Delete(slices.Clone(cited), n, n+1)
		if f, ok := v.shows(rest, kind); ok && f.NamesMessages() && !f.SameFinding(&v.found) && v.inContext(rest, kind, &f) == remains {
			f.Ops, v.found = rest, f
			return f
		}
	}
	return v.found
}

// withMore extends the evidence for a violation with more operations, until the evidence is not
// linearizable by itself. It adds only operations invoked by the time horizon.
//
// If that fails, it accepts the original evidence, provided that it is not linearizable by itself.
// It then ignores the requests that ran in between. This affects only the report, because the whole
// history has already failed.
func (v *verifier) withMore(horizon int64) (Violation, bool) {
	for _, kind := range v.kinds {
		if grown, ok := v.growFaithfully(kind, horizon); ok {
			return v.finish(grown, kind), true
		}
	}
	return v.asCited(false)
}

// growFaithfully is grow for a report. The states of an excerpt lack the omitted operations, so the
// numbers in its note may be false for the whole history. That note is used only if it blames another
// message, which shows that the search stopped in an order that did not happen.
func (v *verifier) growFaithfully(kind broker.Excerpt, horizon int64) (broker.Violation, bool) {
	grown, ok := v.grow(kind, horizon, false)
	if !ok && v.citesLongPurge() { // the latest operations need not include the appends that it keeps
		return v.grow(kind, horizon, true)
	}
	if !ok || grown.Note == v.found.Note && !slices.ContainsFunc(grown.Ops, v.isOtherCause) {
		return grown, ok
	}
	if exact, ok := v.grow(kind, horizon, true); ok {
		return exact, true
	}
	if !grown.SameFinding(&v.found) {
		return grown, grown.NamesMessages()
	}
	grown.Note = v.found.Note
	return grown, true
}

// citesLongPurge reports whether a cited purge keeps more messages than an explanation can show.
func (v *verifier) citesLongPurge() bool {
	return slices.ContainsFunc(v.found.Ops, func(i int32) bool { return v.Ops[i].Ask.Keep != nil && *v.Ops[i].Ask.Keep > maxCited })
}

// isOtherCause reports whether citing operation i would suggest that it removed a message that
// another request had removed.
func (v *verifier) isOtherCause(i int32) bool {
	return v.found.Class == broker.PurgedReturned && v.Ops[i].Removes() && !slices.Contains(v.found.Ops, i)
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
	p := problem.New(kind.Weaken(rules, ops))
	found, limits := p.Violations, search.Limits{Steps: excerptSteps + 4*int64(len(p.Steps))}
	v.steps += int64(len(ops))
	if v.found.Class == broker.LostAppend { // see retriesLost
		found = slices.DeleteFunc(found, func(f broker.Violation) bool { return f.Class == broker.RetriedTwice })
	}
	if len(found) == 0 {
		if p.Unsupported != nil {
			return verdict.Undecided, nil
		}
		r := search.Fast(context.Background(), &p.Problem, limits, nil)
		v.steps += r.Steps
		if r.Err != nil {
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

// inContext rechecks the cited operations. If blame is not nil, it is the violation that they have by
// themselves, and the recheck must not blame other messages.
func (v *verifier) inContext(cited []int32, kind broker.Excerpt, blame *broker.Violation) effect {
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
	same := func(f broker.Violation) bool {
		otherMessages := blame != nil && blame.NamesMessages() && f.NamesMessages() && !f.SameMessages(blame)
		return decisive(&f) == decisive(&v.found) && !otherMessages
	}
	switch {
	case result == verdict.Pass:
		return excused
	case slices.ContainsFunc(found, same):
		return remains
	}
	return obscured
}

// grow looks for a set of operations that reproduces a violation when checked alone. It starts with the
// operations listed in the violation. It then adds others in growing batches, working backwards from the
// time horizon. Once the violation is reproduced, it drops the additions that are not needed.
//
// With exact set, the operations must also give the same note, so that a reader can check its numbers.
func (v *verifier) grow(kind broker.Excerpt, horizon int64, exact bool) (broker.Violation, bool) {
	v.steps = 0
	// What a purge removes depends only on the stored messages.
	onlyAppends := exact && (v.found.Class == broker.PurgedReturned || v.citesLongPurge())
	if onlyAppends && len(v.found.Ops) > 1 {
		horizon = min(horizon, v.Ops[v.found.Ops[len(v.found.Ops)-2]].Return)
	}
	var latest []int32
	wanted := maxContext
	for _, i := range v.found.Ops {
		if keep := v.Ops[i].Ask.Keep; keep != nil {
			wanted = maxContext + int(min(*keep, maxKept))
		}
	}
	for i := int32(len(v.Ops)) - 1; i >= 0 && len(latest) < wanted; i-- {
		if o := &v.Ops[i]; o.Call <= horizon && o.Outcome != operation.NoEffect && !slices.Contains(v.found.Ops, i) && (!onlyAppends || o.F == operation.Append) {
			latest = append(latest, i)
		}
	}
	holds := func(more []int32) bool {
		cited := citing(v.found.Ops, more...)
		f, ok := v.shows(cited, kind)
		return ok && (!exact || f.Note == v.found.Note) && v.inContext(cited, kind, &f) == remains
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
		return f, ok && len(v.abridged(f).Ops) <= maxCited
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
