package driver

import (
	"iter"
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors/adapter"
)

// This file moves a crash to other calls of its request. The numbers of concurrent calls vary, so one call counts as
// earlier than another only if holding it keeps the other from beginning.

// A callOrder places a crash among the calls of its request. Only the driver's disk tells it.
type callOrder struct {
	calls []callID
	held  callID // the call of the crash
	// begun is the number of calls that had begun by the instant of the crash, including the held one.
	begun int
	// done holds the calls that have taken effect by then.
	done []powerfs.Call
}

func (o callOrder) hasBegun(call callID) bool { return slices.Contains(o.calls[:o.begun], call) }

// lacksEarlierCallOf reports whether the crash has also prevented a call that precedes the held one in another run.
func (o callOrder) lacksEarlierCallOf(other callOrder) bool {
	at := slices.Index(other.calls, o.held)
	return at < 0 || slices.ContainsFunc(other.calls[:at], func(call callID) bool { return !o.hasBegun(call) })
}

// earlierCrashes yields the runs of a plan whose last crash falls at an earlier call of the stopped request, the
// latest first.
func (x *repeater) earlierCrashes(p plan, stopped exchange) iter.Seq[*run] {
	order, last := stopped.order, stopped.request.Fault.Call
	if stopped.hit != nil {
		last = slices.Index(order.calls, order.held)
	}
	return func(yield func(*run) bool) {
		for call := last - 1; call >= 0; call-- {
			r := x.runOnce(p.movedTo(call, order))
			if r == nil {
				continue
			}
			if lastFaulted(r.story).order.hasBegun(order.held) {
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
func (x *repeater) latestFailingCrash(f Failure, p plan) exchange {
	order := lastFaulted(f.story).order
	for call := order.begun; call < len(order.calls); call++ {
		later, fails := x.repeat(f, p.movedTo(call, order))
		if !fails {
			break
		}
		f = later
	}
	return lastFaulted(f.story)
}

// lastFaulted returns the last request that has reached its fault. The story must have one.
func lastFaulted(story []exchange) exchange {
	for _, x := range slices.Backward(story) {
		if x.reachedFault() {
			return x
		}
	}
	panic("driver: no request has reached a fault")
}

// movedTo returns the plan with its last fault at another of the calls.
func (p plan) movedTo(call int, order callOrder) plan {
	target := &p.targets[0]
	if p.second != nil {
		p.second = &adapter.Fault{Kind: p.second.Kind, Call: call}
		target = &p.targets[1]
	} else {
		p.call = call
	}
	if *target != (callID{}) {
		*target = order.calls[call]
	}
	return p
}

// movedAfterReply returns the plan with its only fault right after the reply.
func (p plan) movedAfterReply() plan {
	p.call, p.targets[0] = afterReply, callID{}
	return p
}
