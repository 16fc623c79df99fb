package driver

import (
	"errors"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

func (r *run) create(replica int) error {
	request := adapter.Request{Do: adapter.Create, Replica: replica, Suite: r.Suite}
	reply, seen, err := r.injector.ask(r.ctx, request, aim{})
	if replica == subject {
		r.stepCalls[r.step] = seen.calls
	}
	if err == nil && reply.Result != adapter.OK {
		err = &ProtocolError{adapter.Create, "expected the result ok, found " + resultText(reply)}
	}
	return err
}

// must sends a request that has to succeed.
func (r *run) must(request adapter.Request) (adapter.Reply, error) {
	reply, err := r.ask(request)
	if err == nil && reply.Result != adapter.OK {
		err = r.failed(request, reply)
	}
	return reply, err
}

// ask sends a request. It returns errUnreached if the request had a fault and did not reach it.
func (r *run) ask(request adapter.Request) (adapter.Reply, error) {
	reply, seen, err := r.injector.ask(r.ctx, r.shifted(request), r.aimOf(request))
	reply = r.unshifted(request, reply)
	exit, exited := errors.AsType[*ExitError](err)
	if _, late := errors.AsType[*TimeoutError](err); r.diskIsFull && (exited || late) { // a log may exit, or wait for room
		reply, err, exited = adapter.Reply{Result: adapter.Stopped, Why: err.Error()}, nil, false
	}
	// The same request has succeeded without its fault, so an adapter that ends has reached the fault.
	if reply.Reached = request.Fault != nil && (reply.Reached || exited); reply.Reached {
		r.calls = append(r.calls, callName(request.Fault, reply))
	}
	told := reply
	told.View = nil // it may have a filling
	r.story = append(r.story, exchange{request: request, reply: told})
	r.observe(request, reply, seen)
	switch {
	case r.stopsLate(request, reply, exited):
		return reply, r.endAfterLateStop()
	case exited:
		return reply, r.stop(vectors.Opens, "the adapter exits", "a reply", exit.Error())
	case err != nil:
		return reply, err
	case !knownResult(reply.Result):
		return reply, &ProtocolError{request.Do, `"result" must be ok, invalid, refused, error or stopped`}
	case request.Fault != nil && !reply.Reached && reply.Result != adapter.Refused:
		return reply, errUnreached
	case reply.Reached && r.plan.surveys:
		return reply, errEnded
	}
	return reply, nil
}

// aimOf says at which call a request's fault falls, and what a crash leaves.
func (r *run) aimOf(request adapter.Request) (at aim) {
	if request.Fault != nil {
		at.call = r.plan.targets[min(len(r.calls), 1)]
	}
	if request.Do != adapter.Crash {
		return at
	}
	at.crash = crashChoice{posix: r.variant.posix, messages: r.messages, reboots: r.plan.reboots}
	if r.step == r.plan.step && len(r.calls) == 1 {
		at.crash.loss = r.plan.loss
	}
	if request.Replica == subject {
		at.crash.fixed = r.plan.fixed[r.crashes]
	}
	return at
}

// observe takes note of what the driver's disk has seen of a request.
func (r *run) observe(request adapter.Request, reply adapter.Reply, seen observation) {
	r.transcript = seen.transcript
	x := &r.story[len(r.story)-1]
	x.sent = len(r.transcript)
	if seen.exited { // the peer has ended too, and is built again when it is needed
		r.peerCreated, r.peerApplied, r.peerPending = false, nil, append(r.peerApplied, r.peerPending...)
	}
	if request.Replica != subject {
		return
	}
	x.aftermath, x.firstCall, x.noRoom = seen.aftermath, seen.firstCall, seen.noRoom
	if reply.Reached {
		x.hit, x.acknowledged, x.order = seen.hit, seen.acknowledged, seen.order
	}
	if request.Do == adapter.Crash {
		r.crashes++
		r.lastCrash = seen.aftermath
	}
	r.noteFiles(request, seen)
	if len(seen.calls) > len(r.stepCalls[r.step]) {
		r.stepCalls[r.step] = seen.calls
	}
	if seen.acknowledged && len(r.calls) == 1 && request.Do != adapter.Recover && request.Do != adapter.Create {
		r.acknowledged = true
		if request.Fault.Kind == adapter.ErrorAtCall && r.declared.has(adapter.PowerLoss) {
			r.offer(losePowerAtOnce)
		}
	}
	r.assumesTear = r.assumesTear || seen.aftermath.Loss != nil && seen.aftermath.Loss.Assumption != ""
	r.readCache = r.readCache || seen.cachedOnly && r.declared.has(adapter.PowerLoss)
	r.erred = request.Do != adapter.Crash && (r.erred || x.hit != nil && x.hasIOError())
	if request.Do == adapter.Recover && r.step == r.plan.step {
		r.restartCalls = seen.calls
	}
	if seen.frozen != nil && len(r.calls) == 1 && r.frozen != nil {
		r.noteFrozen(seen.frozen)
		r.noteSurvey(seen.before)
	}
}

func knownResult(r adapter.Result) bool {
	return r == adapter.OK || r == adapter.Invalid || r == adapter.Refused || r == adapter.Error || r == adapter.Stopped
}
