package machine

import (
	"purgelab/model/broker"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// A state remembers only the latest purge or deletion. An explanation must cite the one that removed
// the message, so it searches the order that led to the state. None of this runs during a search.

// LastStep returns the operation of the latest step, in the order that x is being explained in,
// whose states before and after satisfy selects. It also returns the state after that step. If there
// is no such step, it returns NoOp and nil.
func LastStep[S search.State](p *History, x *Execution, selects func(before, after S) bool) (found int32, state S) {
	found = NoOp
	if x.Violation == nil || x.Violation.order == nil {
		return found, state
	}
	p.Walk(x.Violation.order, func(step int32, before, after search.State) {
		if next := Unfenced(after).(S); selects(Unfenced(before).(S), next) {
			found, state = p.Steps[step].Op, next
		}
	})
	return found, state
}

// purgeEnding returns the acknowledged purge with the lowest generation above g, or NoOp.
func (p *History) purgeEnding(g int64) int32 {
	found := int32(NoOp)
	for i := range int32(len(p.Ops)) {
		o := &p.Ops[i]
		if o.F == operation.Purge && request.Granted(o) && request.GenerationOf(o) > g && (found == NoOp || request.GenerationOf(o) < request.GenerationOf(&p.Ops[found])) {
			found = i
		}
	}
	return found
}

// DependsOnOrder reports whether an append or a purge may take effect on either side of x.
func (p *History) DependsOnOrder(x *Execution) bool {
	return p.Any(func(o *operation.Op) bool {
		writes := (o.F == operation.Append || o.Removes()) && o.Outcome != operation.NoEffect
		return writes && o != x.Op && o.Call <= x.Return && o.Return >= x.Call
	})
}

// InterruptedPurge returns an unanswered purge that was meant to remove a message which the operation read
// finds missing, or NoOp. The message was stored before that purge, and has not been seen since.
func (p *History) InterruptedPurge(lost *Message, read int32) int32 {
	for i := range int32(len(p.Ops)) {
		o := &p.Ops[i]
		if o.F != operation.Purge && !o.DeletesMessage() || o.Outcome != operation.Unknown || o.Call > p.Ops[read].Return || o.Call < max(lost.Stored, lost.Needed) {
			continue
		}
		if o.DeletesMessage() {
			if offsets.Of(o.Ask.At) == lost.At {
				return i
			}
			continue
		}
		newer := uint32(0)
		for _, other := range p.ByPosition {
			if other.At > lost.At && other.Stored < o.Call && broker.Matches(o.Ask.Subject, other.Subject) {
				newer++
			}
		}
		below := offsets.Of(o.Ask.At)
		if broker.Matches(o.Ask.Subject, lost.Subject) && (below <= 0 || lost.At < below) && (o.Ask.Keep == nil || newer >= *o.Ask.Keep) {
			return i
		}
	}
	return NoOp
}

// PurgeBetween returns the index of the latest purge that was called after the call of operation
// first and before the return of operation last. It returns NoOp if there is none.
func (p *History) PurgeBetween(first, last int32) int32 {
	found := int32(NoOp)
	for i := range int32(len(p.Ops)) {
		if o := &p.Ops[i]; o.Removes() && p.Ops[first].Call < o.Call && o.Call < p.Ops[last].Return && (found == NoOp || o.Call > p.Ops[found].Call) {
			found = i
		}
	}
	return found
}
