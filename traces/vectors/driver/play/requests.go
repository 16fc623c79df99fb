package play

import (
	"errors"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/fill"
	"purgelab/traces/vectors/driver/inject"
	"purgelab/traces/vectors/driver/judge"
)

func (r *run) create(replica int) error {
	request := adapter.Request{Do: adapter.Create, Replica: replica, Suite: r.Suite}
	reply, seen, err := r.log.Ask(r.ctx, request, r.aimOf(request))
	if replica == client.Subject {
		r.noteCalls(seen)
	}
	if err == nil && reply.Result != adapter.OK {
		err = &client.ProtocolError{Request: adapter.Create, Cause: "expected the result ok, found " + client.ResultText(reply)}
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
	reply, seen, err := r.log.Ask(r.ctx, request, r.aimOf(request))
	violation, violated := errors.AsType[*judge.Violation](err)
	exit, exited := errors.AsType[*client.ExitError](err)
	if _, late := errors.AsType[*client.TimeoutError](err); r.diskIsFull && (exited || late) { // a log may exit, or wait for room
		reply, err, exited = adapter.Reply{Result: adapter.Stopped, Why: err.Error()}, nil, false
	}
	// The same request has succeeded without its fault, so an adapter that ends has reached the fault.
	if reply.Reached = request.Fault != nil && (reply.Reached || exited); reply.Reached {
		r.calls = append(r.calls, callName(request.Fault, reply))
	}
	told := reply
	told.View = nil // it may have a filling
	r.story = append(r.story, Exchange{Request: request, Reply: told, segments: r.variant.segments})
	r.observe(request, reply, seen)
	if violated {
		r.note(violation.Guarantee, violation.Symptom, violation.Expected, violation.Found)
	}
	switch {
	case errors.Is(err, fill.ErrUnpurged):
		return reply, errEnded
	case violated:
		return reply, errViolated
	case r.stopsLate(request, reply, exited):
		return reply, r.endAfterLateStop()
	case exited:
		r.note(vectors.Opens, "the adapter exits", "a reply", exit.Error())
		r.noteDetail(exitDetail(request))
		return reply, errViolated
	case err != nil:
		return reply, err
	case !knownResult(reply.Result):
		return reply, &client.ProtocolError{Request: request.Do, Cause: `"result" must be ok, invalid, refused, error or stopped`}
	case request.Fault != nil && !reply.Reached && reply.Result != adapter.Refused:
		return reply, errUnreached
	case reply.Reached && r.plan.surveys:
		return reply, errEnded
	}
	return reply, nil
}

// aimOf says at which call a request's fault falls, and what a crash leaves.
func (r *run) aimOf(request adapter.Request) (at inject.Aim) {
	at.Surveys = r.plan.listsLosses && request.Replica == client.Subject && r.takes(r.step, PowerLoss)
	if request.Fault != nil {
		at.Call, at.Surveys = r.plan.targets[min(len(r.calls), 1)], r.plan.surveys
	}
	if request.Do != adapter.Crash {
		return at
	}
	at.Crash = inject.CrashChoice{Posix: r.variant.posix, Messages: r.messages, Reboots: r.plan.Reboots}
	if r.step == r.plan.Step && len(r.calls) == 1 {
		at.Crash.Loss = r.plan.Loss
	}
	if request.Replica == client.Subject {
		at.Crash.Fixed = r.plan.Fixed[r.crashes]
	}
	return at
}

// observe takes note of what the driver's disk has seen of a request.
func (r *run) observe(request adapter.Request, reply adapter.Reply, seen inject.Observation) {
	r.transcript = seen.Transcript
	x := &r.story[len(r.story)-1]
	x.sent = len(r.transcript)
	if seen.Exited { // the peer has ended too, and is built again when it is needed
		r.peerCreated, r.peerApplied, r.peerPending = false, nil, append(r.peerApplied, r.peerPending...)
	}
	if request.Replica != client.Subject {
		return
	}
	x.Aftermath, x.firstCall, x.NoRoom = seen.Aftermath, seen.FirstCall, seen.NoRoom
	x.written = seen.Written
	if reply.Reached {
		x.Hit, x.Acknowledged, x.Order = seen.Hit, seen.Acknowledged, seen.Order
	}
	if request.Do == adapter.Crash {
		r.crashes++
		r.lastCrash = seen.Aftermath
	}
	r.noteFiles(request, seen)
	r.startRose = r.startRose || seen.RaisedStart
	r.overdrawn = r.overdrawn || seen.Overdrawn
	r.noteCalls(seen)
	if seen.Acknowledged && len(r.calls) == 1 && request.Do != adapter.Recover && request.Do != adapter.Create {
		r.acknowledged = true
		if request.Fault.Kind == adapter.ErrorAtCall && r.declared.Has(adapter.PowerLoss) {
			r.offer(LosePowerAtOnce)
			if r.variant.segments != nil { // a power loss can undo the unlinks that have left a gap
				r.offer(restartAtOnce)
			}
		}
	}
	r.assumesTear = r.assumesTear || seen.Aftermath.Loss != nil && seen.Aftermath.Loss.Assumption != ""
	r.readCache = r.readCache || seen.CachedOnly && r.declared.Has(adapter.PowerLoss)
	r.erred = request.Do != adapter.Crash && (r.erred || x.Hit != nil && x.HasIOError())
	if request.Do == adapter.Recover && r.step == r.plan.Step {
		r.restartCalls = seen.Calls
	}
	if seen.Frozen != nil && len(r.calls) == 1 && r.frozen != nil {
		r.noteFrozen(seen.Frozen)
		r.noteSurvey(seen.Before)
	}
}

// noteCalls keeps the calls of the request that has made the most in the current step.
func (r *run) noteCalls(seen inject.Observation) {
	most := len(seen.Calls) > len(r.stepCalls[r.step])
	if most {
		r.stepCalls[r.step], r.stepSizes[r.step] = seen.Calls, seen.Sizes
	}
	if seen.After != nil && (most || r.stepLosses[r.step] == nil) {
		r.stepLosses[r.step] = r.lossesIn(seen)
	}
}

func knownResult(r adapter.Result) bool {
	return r == adapter.OK || r == adapter.Invalid || r == adapter.Refused || r == adapter.Error || r == adapter.Stopped
}
