package foreign

import (
	"math"
	"slices"
	"sort"

	"purgelab/linearizability/history"
	"purgelab/model/op"
)

// Conditions tells the checker when faults began and ended around one operation. A history records
// three types of event for this:
//   - a fault begins;
//   - "settled": all faults are healed;
//   - "fence": earlier requests can no longer take effect.
//
// Each field is the logical time of such an event, or history.Never if there is none. Logical time
// numbers the calls and returns in order. An event at time t follows the call or return at t.
type Conditions struct {
	// Settled is the settled event whose period contains the whole operation.
	Settled int64
	// Fence is the first fence of an operation of unknown outcome. The request took effect
	// before it, or never.
	Fence int64
	// NextSettled is the first settled event after the reply or the fence of a purge or a
	// deletion. A broker that applies such a request late has applied it by then.
	NextSettled int64
	// Fault is the first fault after the latest settled event before a nak. It may precede
	// the nak.
	Fault int64
}

var noConditions = Conditions{history.Never, history.Never, history.Never, history.Never}

// Under returns when the nearest faults began and were healed, relative to the operation. The
// checker needs these times, because a broker may be allowed to lag until all faults are healed.
func (o *Op) Under() Conditions {
	if o.Conditions == nil {
		return noConditions
	}
	return *o.Conditions
}

// Settled reports whether the operation ran while all faults were healed and the broker had caught up.
func (o *Op) Settled() bool { return o.Conditions != nil && o.Conditions.Settled != history.Never }

// Removes reports whether the operation asks for the removal of messages.
func (o *Op) Removes() bool { return o.F == Purge || o.F == DeleteRecords }

// timeline holds the times of the fault injector's events. Each list is sorted.
type timeline struct {
	settled []settledPeriod
	faults  []int64
	fences  []fence
}

// settledPeriod is a period in which all faults are healed and the broker has caught up. It runs
// from a "settled" event to the next fault.
type settledPeriod struct {
	from, to int64
	// nextFault indexes the first fault after the event.
	nextFault int
}

// fence is an event in a history that bounds how late a request with an unknown outcome can take
// effect. Every request that was sent by time f.calledBy has taken effect by time f.at, or never will.
type fence struct{ calledBy, at int64 }

// annotate stores in each operation when the nearest faults began and were healed. The checker uses
// these times to decide whether the broker was allowed to lag.
func (t *timeline) annotate(ops []Op) {
	writes := map[op.Partition][]*Op{}
	for i := range ops {
		if o := &ops[i]; (o.F == Append || o.Removes() || o.Repositions()) && o.Outcome != history.NoEffect {
			writes[o.Partition] = append(writes[o.Partition], o)
		}
	}
	// A fence that covers fewer operations than an earlier one adds nothing.
	for n := 1; n < len(t.fences); n++ {
		t.fences[n].calledBy = max(t.fences[n].calledBy, t.fences[n-1].calledBy)
	}
	periods, shared := map[op.Partition][]settledPeriod{}, map[Conditions]*Conditions{noConditions: nil}
	for i := range ops {
		o := &ops[i]
		if _, ok := periods[o.Partition]; !ok {
			periods[o.Partition] = t.untilWrites(writes[o.Partition])
		}
		c := t.conditions(o, periods[o.Partition])
		if _, ok := shared[c]; !ok {
			shared[c] = new(c)
		}
		o.Conditions = shared[c]
	}
}

// untilWrites returns the periods in which the broker is quiescent: it has no fault, has caught up,
// and none of the given writes is in progress. A period begins where the history records that all
// faults are healed (a "settled" event). It ends at the next fault or the next call of a write. It
// is empty if a write was already in progress at its start.
func (t *timeline) untilWrites(writes []*Op) []settledPeriod {
	last := func(o *Op) int64 {
		if o.Return == history.Never {
			return o.Call
		}
		return o.Return
	}
	sort.SliceStable(writes, func(a, b int) bool { return last(writes[a]) < last(writes[b]) })
	periods, firstCall := slices.Clone(t.settled), int64(math.MaxInt64)
	for n := range slices.Backward(periods) {
		for len(writes) > 0 && last(writes[len(writes)-1]) > periods[n].from {
			firstCall, writes = min(firstCall, writes[len(writes)-1].Call), writes[:len(writes)-1]
		}
		periods[n].to = min(periods[n].to, firstCall-1)
	}
	return periods
}

func (t *timeline) conditions(o *Op, periods []settledPeriod) Conditions {
	c := noConditions
	// settledBefore counts the settled events that precede an instant.
	settledBefore := func(instant int64) int {
		return sort.Search(len(periods), func(n int) bool { return periods[n].from >= instant })
	}
	before, nextFault := settledBefore(o.Call), 0
	if before > 0 {
		p := periods[before-1]
		if nextFault = p.nextFault; o.Return <= p.to {
			c.Settled = p.from
		}
	}
	if o.F == Return && nextFault < len(t.faults) {
		c.Fault = t.faults[nextFault]
	}
	if n := sort.Search(len(t.fences), func(n int) bool { return t.fences[n].calledBy >= o.Call }); n < len(t.fences) && o.Outcome == history.Unknown {
		c.Fence = t.fences[n].at
	}
	if n := settledBefore(min(o.Return, c.Fence)); n < len(periods) && o.Removes() {
		c.NextSettled = periods[n].from
	}
	return c
}
