package model

import (
	"fmt"

	"purgelab/model/op"
)

// Placed is an operation in an order. It is small, since an order has as many as the
// history.
type Placed struct {
	// Open is what the contract left open when an operation of unknown outcome took
	// effect: of an append its timestamp, of a purge its generation. Of a cut it is how
	// many places are kept.
	Open  int64
	Index int32 // in the history
	As    As
}

// As tells what a place in an order holds.
type As uint8

const (
	// Itself is the operation, with its answer.
	Itself As = iota
	// Again is another copy of its request, which took effect and of which nobody got
	// the answer.
	Again
	// Cut belongs to a new incarnation: the partition is what it was after the first
	// places of the order. Then comes what else is in the log of the replica from which
	// the incarnation begins, then the new incarnation itself.
	Cut
)

// choice is what was open.
func (x *Placed) choice() Choice {
	return Choice{Timestamp: op.Timestamp(x.Open), Generation: op.Generation(x.Open)}
}

// OrderError says why an order of a history proves nothing.
type OrderError struct {
	At     int // place in the order, from 0; its length, if an operation is lacking
	Line   int // of the operation there, or of the one that is lacking
	Reason string
}

func (e *OrderError) Error() string {
	return fmt.Sprintf("entry %d, history line %d: %s", e.At, e.Line, e.Reason)
}

// Replay proves that a history of one partition is linearizable: in the given order,
// which respects real time, the model gives every answer of the history. Operations of
// unknown outcome may be left out; of the others none may. A nil error is a proof, an
// *OrderError is none of anything: another order may do. It costs one step of the model
// for an operation, and shares no code with those who look for orders.
func Replay(sem Semantics, ops []Operation, order []Placed) error {
	p := NewProof(sem, ops)
	if p.begins != nil {
		p.begins.only(order)
	}
	for _, x := range order {
		if err := p.Place(x); err != nil {
			return err
		}
	}
	return p.Complete()
}

// Proof is an order that is replayed place by place.
type Proof struct {
	*recording
	state  *State
	places int
	latest int64 // call of those placed so far
	placed []bool
	begins *begins // nil: there are no new incarnations
}

// NewProof begins with the partition as it was created.
func NewProof(sem Semantics, ops []Operation) *Proof {
	r := newRecording(sem, ops)
	p := &Proof{recording: r, state: r.initial(), placed: make([]bool, len(ops))}
	p.state.alone = !r.reincarnated
	if r.reincarnated {
		p.begins = newBegins(ops)
		p.begins.keep(p, nil)
	}
	return p
}

// Places counts them.
func (p *Proof) Places() int { return p.places }

// Place adds a place. After an error, which is an *OrderError, the proof is of no use.
func (p *Proof) Place(x Placed) error {
	if x.Index < 0 || int(x.Index) >= len(p.ops) {
		return &OrderError{p.places, 0, fmt.Sprintf("operation index %[2]d is outside the range 0 to %[1]d", len(p.ops)-1, x.Index)}
	}
	o := &p.ops[x.Index]
	reason := ""
	switch {
	case x.As == Again && p.settledApart(o):
	case x.As != Itself && p.begins == nil:
		reason = "the history has no new incarnation, so no operation can take effect twice"
	case x.As == Cut:
		reason = p.cut(o, x.Open)
	case x.As == Again:
		reason = p.again(x.Index)
	default:
		reason = p.itself(x.Index)
	}
	if reason == "" && x.As != Cut {
		p.latest = max(p.latest, o.Call)
		before := p.state
		if reason = p.step(o, x); reason == "" && p.begins != nil {
			p.begins.placed(p, x, before)
		}
	}
	if reason != "" {
		return &OrderError{p.places, o.Line, reason}
	}
	p.places++
	if p.begins != nil {
		p.begins.keep(p, o)
	}
	return nil
}

// itself tells why an operation may not be placed; empty: it may.
func (p *Proof) itself(i int32) string {
	o := &p.ops[i]
	switch {
	case p.placed[i]:
		return "the operation is in the order twice"
	case o.Reply == nil && o.Request.Kind == op.NewIncarnation:
		return "the new-incarnation has no reply, so its initial state is unknown"
	case o.Reply != nil && o.Return < p.latest:
		return fmt.Sprintf("the operation returned at %d, but is ordered after one that was called at %d", o.Return, p.latest)
	case p.begins != nil && p.begins.filling != nil && p.begins.filling != o && o.Reply != nil:
		return "only operations of unknown outcome can come between keep= and its new-incarnation"
	}
	p.placed[i] = true
	if p.begins != nil && p.begins.filling == o {
		return p.begins.disagrees(p.state, o)
	}
	return ""
}

// Complete tells whether all that must be in the order is there.
func (p *Proof) Complete() error {
	for i := range p.ops {
		if !p.placed[i] && p.answer(&p.ops[i]) != nil {
			return &OrderError{p.places, p.ops[i].Line, "the operation is not in the order"}
		}
	}
	return nil
}

// answer is what an operation must be answered in any order; nil: nobody knows. In a
// history with new incarnations a promise may be kept, be lost, and be kept again.
func (p *Proof) answer(o *Operation) *op.Reply {
	if o.Reply == nil && p.begins == nil {
		return o.Promise
	}
	return o.Reply
}

// step executes one operation; the reason is empty if its answer is right.
func (p *Proof) step(o *Operation, x Placed) (reason string) {
	got := p.answer(o)
	if got == nil || x.As == Again {
		p.state, _ = p.execute(p.state, o.Request, x.choice())
		return ""
	}
	var want op.Reply
	p.state, want = p.execute(p.state, o.Request, ChoiceOf(o.Request, got))
	return p.differs(o, &want, got)
}
