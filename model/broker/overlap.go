package broker

import (
	"purgelab/linearizability/foreign"
	"purgelab/model/search"
)

// activity holds the periods in which at least one operation of a set may take effect.
type activity highWater

// activityOf returns the periods of time in which at least one selected operation may take effect.
// An operation is selected if the callback returns true for it.
func (p *Partition) activityOf(selects func(*foreign.Op) bool) (a activity) {
	var until int64
	for _, i := range p.effectiveByCall(func(o *foreign.Op) bool { return !refused(o) && selects(o) }) {
		if o := &p.Ops[i]; p.late(o) || p.mayBeRepeated(o) {
			until = search.Forever
		}
		until = max(until, p.latest(i))
		a = append(a, timedEnd{p.Ops[i].Call, until})
	}
	return a
}

// overlaps reports whether any operation of a may take effect during the answered operation o.
func (a activity) overlaps(o *foreign.Op) bool {
	return len(a) > 0 && highWater(a).at(o.Return) >= o.Call
}
