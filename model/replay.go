package model

import (
	"fmt"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// Placed is one element of a proposed linearization, usually the execution of one operation of the
// history. The struct is kept small because there is about one per operation.
type Placed struct {
	// Open is the value that the implementation chose if no reply shows it: the timestamp of
	// an append or the generation of a purge. For a Cut it is the number of entries kept.
	Open  int64
	Index int32 // index of the operation in operation.Effective
	As    As
}

// As says what one element of a linearization does: it executes an operation, executes a duplicate
// of its request, or rolls the partition back after data loss.
type As uint8

const (
	// Itself is the execution of an operation that produced its reply, if it has one.
	Itself As = iota
	// Again is an additional execution of the request, whose reply no client received.
	Again
	// Cut rolls the partition back to its state after the first Open entries, in preparation
	// for a new incarnation. It is followed by the operations in the uncommitted tail of the
	// surviving replica's log, and then by the new-incarnation operation itself. A forced
	// incarnation may return to a state of any earlier one, or keep no entry and begin empty.
	Cut
)

// choice returns the value that the model needs to execute x but that no reply shows: the timestamp
// of an append, or the generation of a purge.
func (x *Placed) choice() Choice {
	return Choice{Timestamp: op.Timestamp(x.Open), Generation: op.Generation(x.Open)}
}

// OrderError explains why an order is not a linearization of a history.
type OrderError struct {
	At     int // index of the entry; the length of the order if an operation is missing
	Line   int // history line of the rejected or missing operation
	Reason string
}

func (e *OrderError) Error() string {
	return fmt.Sprintf("entry %d, history line %d: %s", e.At, e.Line, e.Reason)
}

// Verify checks that order is a linearization of one partition's history: the order
// respects real time, and the model gives every recorded reply when it executes the
// operations in that order. The order may omit only operations of unknown outcome.
//
// A nil error proves that the history is linearizable. An *OrderError does not prove the
// opposite, because another order may be valid. Verify executes one model step per entry and
// uses none of the search code.
func Verify(sem Semantics, ops []operation.Op, order []Placed) error {
	p := newProof(sem, operation.Effective(ops))
	if p.incarnations != nil {
		p.incarnations.saveOnlyFor(order)
	}
	for _, x := range order {
		if err := p.Place(x); err != nil {
			return err
		}
	}
	return p.Complete()
}

// Proof verifies a proposed linearization by executing its entries on the model, one at a time.
type Proof struct {
	*executor
	state        *State
	entries      int
	latestCall   int64 // the latest call time among the entries so far
	placed       []bool
	incarnations *incarnationTracker // nil if the history has no new incarnation
}

// newProof returns a verifier for a proposed linearization of the history ops. Its model starts as a
// newly created partition.
func newProof(sem Semantics, ops []*operation.Op) *Proof {
	e := newExecutor(sem, ops)
	p := &Proof{executor: e, state: e.initial(), placed: make([]bool, len(ops))}
	p.state.inPlace = !e.reincarnated
	if e.reincarnated {
		p.incarnations = newIncarnationTracker(ops)
		p.incarnations.saveState(p, nil)
	}
	return p
}

// Place replays the next entry. Any error is an *OrderError, after which the Proof must not
// be used.
func (p *Proof) Place(x Placed) error {
	if x.Index < 0 || int(x.Index) >= len(p.ops) {
		return &OrderError{p.entries, 0, fmt.Sprintf("operation index %[2]d is outside the range 0 to %[1]d", len(p.ops)-1, x.Index)}
	}
	o := p.ops[x.Index]
	reason := ""
	switch {
	case x.As == Again && p.mayBeOvertaken(o):
	case x.As != Itself && p.incarnations == nil:
		reason = "the history has no new incarnation, so no operation can take effect twice"
	case x.As == Cut:
		reason = p.cut(o, x.Open)
	case p.incarnations != nil && p.incarnations.logless && o != p.incarnations.pending:
		reason = "an incarnation that begins without a log cannot inherit an operation"
	case x.As == Again:
		reason = p.checkRepeat(x.Index)
	default:
		reason = p.admit(x.Index)
	}
	if reason == "" && x.As != Cut {
		p.latestCall = max(p.latestCall, o.Call)
		before := p.state
		p.state, reason = p.stepFrom(before, o, x)
		if reason == "" && p.incarnations != nil {
			p.incarnations.recordEntry(p, x, before)
		}
	}
	if reason != "" {
		return &OrderError{p.entries, o.Line, reason}
	}
	p.entries++
	if p.incarnations != nil {
		p.incarnations.saveState(p, o)
	}
	return nil
}

// admit checks that operation i may come next in the linearization being verified, and marks it as used.
// It returns "" on success. Otherwise it returns the reason, such as a violation of real-time order.
func (p *Proof) admit(i int32) string {
	o := p.ops[i]
	switch {
	case p.placed[i]:
		return "the operation is in the order twice"
	case !answered(o) && o.F == operation.NewIncarnation:
		return "the new-incarnation has no reply, so its initial state is unknown"
	case o.F == operation.NewIncarnation && o != p.incarnations.successor():
		return fmt.Sprintf("the operation does not begin the incarnation that follows incarnation %d", p.state.incarnation)
	case answered(o) && o.Return < p.latestCall:
		return fmt.Sprintf("the operation returned at %d, but is ordered after one that was called at %d", o.Return, p.latestCall)
	case p.incarnations != nil && p.incarnations.pending != nil && p.incarnations.pending != o && answered(o):
		return "only operations of unknown outcome can come between keep= and its new-incarnation"
	}
	p.placed[i] = true
	if t := p.incarnations; t != nil && t.pending == o && !t.logless {
		return checkAgreedPrefix(p.state, t.current.served, t.final[p.state.incarnation], o)
	}
	return ""
}

// Complete finishes the verification of a linearization. It returns an *OrderError if the
// linearization left out an operation that must have taken effect.
func (p *Proof) Complete() error {
	for i, o := range p.ops {
		if !p.placed[i] && p.needsReply(o) {
			return &OrderError{p.entries, o.Line, "the operation is not in the order"}
		}
	}
	return nil
}

// stepFrom executes operation o in state s as x, an element of the linearization being verified. It returns the next
// state, and describes how the recorded reply differs from the model's. The reason is "" if they match.
func (p *Proof) stepFrom(s *State, o *operation.Op, x Placed) (next *State, reason string) {
	request := o.ReplicaRequest()
	if !p.needsReply(o) || x.As == Again {
		next, _ = p.execute(s, o, request, x.choice())
		return next, ""
	}
	got := o.ReplicaReply(p.records[:0])
	p.records = got.Records
	next, want := p.execute(s, o, request, ChoiceOf(&request, &got))
	return next, p.differs(o, &request, &want, &got)
}
