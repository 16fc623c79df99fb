package foreign

import (
	"math"
	"slices"
	"sort"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// noConditions are the conditions of an operation that no event of the fault injector concerns.
var noConditions = new(operation.Op).Under()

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
func (t *timeline) annotate(ops []operation.Op) {
	writes := map[op.Partition][]*operation.Op{}
	for i := range ops {
		if o := &ops[i]; (o.F == operation.Append || o.Removes() || o.Repositions() || o.F == operation.DeleteTopic || o.F == operation.EndTransaction) && o.Outcome != operation.NoEffect {
			writes[o.Partition] = append(writes[o.Partition], o)
		}
	}
	// A fence that covers fewer operations than an earlier one adds nothing.
	for n := 1; n < len(t.fences); n++ {
		t.fences[n].calledBy = max(t.fences[n].calledBy, t.fences[n-1].calledBy)
	}
	periods, shared := map[op.Partition][]settledPeriod{}, map[operation.Conditions]*operation.Conditions{noConditions: nil}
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
func (t *timeline) untilWrites(writes []*operation.Op) []settledPeriod {
	last := func(o *operation.Op) int64 {
		if o.Return == operation.Never {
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

func (t *timeline) conditions(o *operation.Op, periods []settledPeriod) operation.Conditions {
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
	if (o.F == operation.Return || o.Ask.DedupID != "" || o.F == operation.Poll && o.Ask.Strategy == op.Next) && nextFault < len(t.faults) {
		c.Fault = t.faults[nextFault]
	}
	if n := sort.Search(len(t.fences), func(n int) bool { return t.fences[n].calledBy >= o.Call }); n < len(t.fences) && o.Outcome == operation.Unknown {
		c.Fence = t.fences[n].at
	}
	if n := settledBefore(min(o.Return, c.Fence)); n < len(periods) && (o.Removes() || o.F == operation.EndTransaction) {
		c.NextSettled = periods[n].from
	}
	return c
}
