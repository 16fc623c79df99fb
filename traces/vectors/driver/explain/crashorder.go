package explain

import (
	"iter"
	"slices"

	"purgelab/traces/vectors/driver/play"
)

// This file moves a crash to other calls of its request. The numbers of concurrent calls vary, so one call counts as
// earlier than another only if holding it keeps the other from beginning.

// earlierCrashes yields the runs of a plan whose last crash falls at an earlier call of the stopped request, the
// latest first.
func (x *repeater) earlierCrashes(p play.Plan, stopped play.Exchange) iter.Seq[*play.Rerun] {
	order, last := stopped.Order, stopped.Request.Fault.Call
	if stopped.Hit != nil {
		last = slices.Index(order.Calls, order.Held)
	}
	return func(yield func(*play.Rerun) bool) {
		for call := last - 1; call >= 0; call-- {
			r := x.RunOnce(p.MovedTo(call, order))
			if r == nil {
				continue
			}
			if lastFaulted(r.Story).Order.HasBegun(order.Held) {
				continue // the call belongs to an independent thread
			}
			if !yield(r) {
				return
			}
		}
	}
}

// latestFailingCrash moves the crash of a plan to later calls for as long as the failure remains, and returns the
// request that the last of those crashes has interrupted.
func (x *repeater) latestFailingCrash(f play.Failure, p play.Plan) play.Exchange {
	order := lastFaulted(f.Story).Order
	for call := order.Begun; call < len(order.Calls); call++ {
		later, fails := x.repeat(f, p.MovedTo(call, order))
		if !fails {
			break
		}
		f = later
	}
	return lastFaulted(f.Story)
}

// lastFaulted returns the last request that has reached its fault. The story must have one.
func lastFaulted(story []play.Exchange) play.Exchange {
	for _, x := range slices.Backward(story) {
		if x.ReachedFault() {
			return x
		}
	}
	panic("driver: no request has reached a fault")
}
