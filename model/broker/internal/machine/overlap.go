package broker

import (
	"purgelab/model/operation"
	"purgelab/model/search"
)

// activity records the time intervals during which some kind of operation, such as a purge, may be
// in progress. It lets the checker test quickly whether another operation is concurrent with one.
type activity highWater

// activityOf returns the periods of time in which at least one selected operation may take effect.
// An operation is selected if the callback returns true for it.
func (p *History) activityOf(selects func(*operation.Op) bool) (a activity) {
	var until int64
	for _, i := range p.effectiveByCall(func(o *operation.Op) bool { return !refused(o) && selects(o) }) {
		if o := &p.Ops[i]; p.late(o) || p.mayBeRepeated(o) {
			until = search.Forever
		}
		until = max(until, p.latest(i))
		a = append(a, timedEnd{p.Ops[i].Call, until})
	}
	return a
}

// overlaps reports whether operation o, from its call to its reply, overlaps any of the receiver's
// time intervals.
func (a activity) overlaps(o *operation.Op) bool {
	return len(a) > 0 && highWater(a).at(o.Return) >= o.Call
}
