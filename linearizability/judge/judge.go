// Package judge explains why the history of a replica is not linearizable, and reads and
// writes the certificate of one that is.
//
// Each rule takes near-linear time and is sound by itself: the operations that it cites
// have no order, whatever else happened. The comment of a rule gives its proof.
//
//	hints.go, need.go    where each message is, and what each reply shows of the state
//	part.go              splits a history by incarnation
//	reason.go            classes, promises, and misplaced messages
//	regress.go           generations, ends and starts that fall
//	unasked.go           changes that no request asked for
//	rewind.go, reset.go  bookmarks that no request explains
//	unwritten.go         messages that no request appended
//	single.go            impossible incarnations and sequence numbers
package judge

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"purgelab/linearizability/internal/decide"
	"purgelab/model"
)

// Verdict on a history of one partition: an order that is proved, or a reason, or
// neither, and then why not.
type Verdict struct {
	// Judged operations, and those of unknown outcome among them that no answer shows.
	Judged, Unknown int
	Order           []model.Placed
	Reason          *Reason
	GaveUp          error
}

// Judge runs the fast search on the operations of one partition. Package check also runs
// porcupine, and explains the violations that no rule covers.
func Judge(sem model.Semantics, ops []model.Operation) Verdict {
	p := model.NewProblem(sem, ops)
	v := Verdict{Judged: p.Checked(), Unknown: p.Unknowns()}
	refuted := func() bool {
		v.Reason = Explain(sem, ops)
		return v.Reason != nil
	}
	switch found := decide.Run(context.Background(), p.Search(), decide.Options{Checker: decide.Fast, Refuted: refuted}); {
	case found.Order != nil:
		order := p.Placed(found.Order)
		if v.GaveUp = model.Replay(sem, ops, order); v.GaveUp == nil {
			v.Order = order
		}
	case v.Reason != nil || refuted():
		v.GaveUp = errors.New(v.Reason.String())
	default:
		v.GaveUp = errors.New(cmp.Or(found.Reason, "the history is not linearizable, and no rule explains the violation"))
	}
	return v
}

// Explain returns the earliest violation that a rule finds, or nil.
func Explain(sem model.Semantics, ops []model.Operation) *Reason {
	if all := ExplainAll(sem, ops); len(all) > 0 {
		return &all[0]
	}
	return nil
}

// ExplainAll returns the earliest violation of each class, the earliest first. It omits a
// violation that shares an operation with an earlier one, since both may have one cause.
func ExplainAll(sem model.Semantics, ops []model.Operation) []Reason {
	if slices.ContainsFunc(ops, func(o model.Operation) bool { return o.Partial }) {
		return nil // the rules read a missing position as offset 0
	}
	h := hintsOf(sem, ops)
	h.seek()
	slices.SortStableFunc(h.reasons, func(a, b Reason) int { return cmp.Compare(h.completed(&a), h.completed(&b)) })
	var out []Reason
	for _, r := range h.reasons {
		related := func(earlier Reason) bool {
			return earlier.Class == r.Class || slices.ContainsFunc(r.Ops, func(i int32) bool { return contains(earlier.Ops, i) })
		}
		if !slices.ContainsFunc(out, related) {
			out = append(out, r)
		}
	}
	return out
}
