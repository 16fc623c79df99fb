package broker

import (
	"purgelab/model/operation"
	"purgelab/model/search"
)

// A state remembers only the latest purge or deletion. An explanation must cite the one that removed
// the message, so it searches the order that led to the state. None of this runs during a search.

// lastStep returns the operation of the latest step, in the order that x is being explained in,
// whose states before and after satisfy selects. It also returns the state after that step. If there
// is no such step, it returns noOp and nil.
func lastStep[S search.State](p *History, x *execution, selects func(before, after S) bool) (found int32, state S) {
	found = noOp
	if x.violation == nil || x.violation.order == nil {
		return found, state
	}
	p.Walk(x.violation.order, func(step int32, before, after search.State) {
		if next := unfenced(after).(S); selects(unfenced(before).(S), next) {
			found, state = p.Steps[step].Op, next
		}
	})
	return found, state
}

// purgeEnding returns the acknowledged purge with the lowest generation above g, or noOp.
func (p *History) purgeEnding(g int64) int32 {
	found := int32(noOp)
	for i := range int32(len(p.Ops)) {
		o := &p.Ops[i]
		if o.F == operation.Purge && granted(o) && generationOf(o) > g && (found == noOp || generationOf(o) < generationOf(&p.Ops[found])) {
			found = i
		}
	}
	return found
}

// dependsOnOrder reports whether an append or a purge may take effect on either side of x.
func (p *History) dependsOnOrder(x *execution) bool {
	return p.any(func(o *operation.Op) bool {
		writes := (o.F == operation.Append || o.Removes()) && o.Outcome != operation.NoEffect
		return writes && o != x.Op && o.Call <= x.Return && o.Return >= x.Call
	})
}

// interruptedPurge returns an unanswered purge that was meant to remove a message which the operation read
// finds missing, or noOp. The message was stored before that purge, and has not been seen since.
func (p *History) interruptedPurge(lost *message, read int32) int32 {
	for i := range int32(len(p.Ops)) {
		o := &p.Ops[i]
		if o.F != operation.Purge && !o.DeletesMessage() || o.Outcome != operation.Unknown || o.Call > p.Ops[read].Return || o.Call < max(lost.stored, lost.needed) {
			continue
		}
		if o.DeletesMessage() {
			if offsetOf(o.Ask.At) == lost.at {
				return i
			}
			continue
		}
		newer := uint32(0)
		for _, other := range p.placed {
			if other.at > lost.at && other.stored < o.Call && Matches(o.Ask.Subject, other.subject) {
				newer++
			}
		}
		below := offsetOf(o.Ask.At)
		if Matches(o.Ask.Subject, lost.subject) && (below <= 0 || lost.at < below) && (o.Ask.Keep == nil || newer >= *o.Ask.Keep) {
			return i
		}
	}
	return noOp
}

// purgeBetween returns the index of the latest purge that was called after the call of operation
// first and before the return of operation last. It returns noOp if there is none.
func (p *History) purgeBetween(first, last int32) int32 {
	found := int32(noOp)
	for i := range int32(len(p.Ops)) {
		if o := &p.Ops[i]; o.Removes() && p.Ops[first].Call < o.Call && o.Call < p.Ops[last].Return && (found == noOp || o.Call > p.Ops[found].Call) {
			found = i
		}
	}
	return found
}
