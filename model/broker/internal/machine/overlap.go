package machine

import (
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Activity records the time intervals during which some kind of operation, such as a purge, may be
// in progress. It lets the checker test quickly whether another operation is concurrent with one.
type Activity offsets.HighWater

// ActivityOf returns the periods of time in which at least one selected operation may take effect.
// An operation is selected if the callback returns true for it.
func (p *History) ActivityOf(selects func(*operation.Op) bool) (a Activity) {
	var until int64
	for _, i := range p.EffectiveByCall(func(o *operation.Op) bool { return !request.Refused(o) && selects(o) }) {
		if o := &p.Ops[i]; p.Late(o) || p.mayBeRepeated(o) {
			until = search.Forever
		}
		until = max(until, p.Latest(i))
		a = append(a, offsets.TimedEnd{Time: p.Ops[i].Call, End: until})
	}
	return a
}

// Overlaps reports whether operation o, from its call to its reply, overlaps any of the receiver's
// time intervals.
func (a Activity) Overlaps(o *operation.Op) bool {
	return len(a) > 0 && offsets.HighWater(a).At(o.Return) >= o.Call
}
