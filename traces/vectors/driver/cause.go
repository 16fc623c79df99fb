package driver

import (
	"fmt"
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// A cause is the simplest event that repeating a failure's run has shown to be enough for it.
type cause struct {
	text string // empty if the failure needs no particular call
	// Two failures have the same cause if they share a key.
	keys []string
	// racy is set if the repeated runs have differed by their timing, and so have shown no cause.
	racy bool
	// repair, unless it is zero, is an fsync that the log lacks.
	repair repair
	// needsError is set if the log mishandles an I/O error. An fsync of the driver can hide that, but does not fix it.
	needsError bool
}

func newCause(format string, args ...any) cause {
	text := fmt.Sprintf(format, args...)
	return cause{text: text, keys: []string{text}}
}

func newErrorCause(format string, args ...any) cause {
	c := newCause(format, args...)
	c.needsError = true
	return c
}

// explain returns a failure with minimal power losses, and its cause. A failure that depends on timing gets no cause,
// because a run with less damage could pass by chance.
func (x *repeater) explain(f Failure) (Failure, cause) {
	if _, recurs := x.repeat(f, f.plan); !recurs {
		if x.err == nil {
			f.Conditions += "; a second run did not fail in this way"
		}
		return f, racyCause(f.finding)
	}
	if !f.plan.armed { // it may turn out to need no crash
		f = x.shrink(f)
	}
	f = x.withoutLaterChanges(x.minimize(x.withoutPowerLosses(f)))
	c := x.causeOf(f)
	if f.Symptom == symptoms[vectors.AtomicAppend] { // one atomic write removes them all, whichever fault cuts the batch
		c = cause{text: c.text, keys: []string{f.Symptom}}
	}
	return f, c
}

// withoutPowerLosses returns the failure with kills in the place of its power losses, or of that in its recovery, if
// those suffice.
func (x *repeater) withoutPowerLosses(f Failure) Failure {
	p := f.plan
	if p.fault == processCrash || p.fault.atCall != adapter.CrashAtCall {
		return f
	}
	if f.finding.blamed == "" { // or else it needs what a power loss leaves
		powered := p
		powered.fault, powered.loss, powered.killsRecovery = processCrash, lossChoice{}, false
		if killed, fails := x.repeat(f, powered); fails {
			return killed
		}
	}
	if p.fault.power && p.second != nil && p.second.Kind == adapter.CrashAtCall {
		p.killsRecovery = true
		f, _ = x.repeat(f, p)
	}
	return f
}

// withoutLaterChanges looks at a failure whose request has made further changes before the power loss. If it also occurs
// when the power fails before those, an fsync between the two would not prevent it, and that failure takes its place.
func (x *repeater) withoutLaterChanges(f Failure) Failure {
	const maxLosses = 16
	lost, found := f.culprit()
	if !found || !lost.inFlight || !lost.avoidable || f.plan.fault != powerLoss || f.plan.second != nil {
		return f
	}
	order := lastFaulted(f.story).order
	next := slices.IndexFunc(order.done, func(c powerfs.Call) bool {
		return c.Number() > lost.Number && (c.Kind != powerfs.Write || c.Path != lost.Path)
	})
	if next < 0 {
		return f
	}
	p := f.plan.movedTo(next, order)
	for i := range maxLosses {
		p.loss = lossChoice{index: i}
		if earlier, fails := x.repeat(f, p); fails {
			return x.minimize(earlier)
		}
	}
	return f
}

// causeOf returns the cause of a failure whose power losses are minimal.
func (x *repeater) causeOf(f Failure) cause {
	if f.plan.fault == fullDisk {
		return causeOnAFullDisk(f)
	}
	if simpler, found := x.withoutSecondFault(f); found {
		return x.causeOf(simpler)
	}
	if at := slices.IndexFunc(f.story, exchange.hasIOError); at >= 0 {
		return x.causeOfError(f, at)
	}
	if lost, found := f.culprit(); found && !f.hasSecondFaultAfter(lost) {
		if crashed, fails := x.crashBefore(f, lost); fails {
			return x.causeOf(x.minimize(crashed))
		}
		return lost.cause(f.finding)
	}
	if slices.ContainsFunc(f.story, exchange.reachedFault) {
		return x.causeOfCrash(f)
	}
	if f.needsLongMessage() {
		return newCause("a message is longer than a page")
	}
	return symptomCause(f.finding, f.Fault)
}

// hasSecondFaultAfter reports whether the recovery from a loss has had a fault. Unless the failure occurs without that
// fault too, the loss has only set the scene for it.
func (f Failure) hasSecondFaultAfter(lost culprit) bool {
	return f.plan.second != nil && slices.ContainsFunc(f.story[lost.lostAt:], exchange.reachedFault)
}

// withoutSecondFault returns the failure that the loss of the same change causes in the same step, if the recovery has no
// fault. That fault has then only changed the symptom.
func (x *repeater) withoutSecondFault(f Failure) (Failure, bool) {
	lost, found := f.culprit()
	if !found || f.plan.second == nil {
		return f, false
	}
	p := f.plan
	p.second = nil
	r := x.runOnce(p)
	if r == nil {
		return f, false
	}
	for _, other := range r.findings {
		if other.step != f.Step || other.guarantee != f.finding.guarantee {
			continue
		}
		simpler := x.minimize(r.failure(other))
		if same, found := simpler.culprit(); found && same.Text == lost.Text {
			return simpler, true
		}
	}
	return f, false
}

// crashBefore replaces a power loss that has dropped a change of the interrupted request with a process crash before
// that change. If the failure remains, no fsync would have prevented it.
func (x *repeater) crashBefore(f Failure, lost culprit) (Failure, bool) {
	p := f.plan
	if !lost.interrupted || p.fault != powerLoss {
		return f, false
	}
	if lost.inFlight && lost.Fate != powerfs.Dropped { // the cause of that failure names the damage, and no fsync
		return f, false
	}
	p.fault, p.loss = crashThenPowerLoss, lossChoice{}
	order := lastFaulted(f.story).order
	for i, call := range slices.Backward(order.calls[:order.begun]) {
		if call.kind != lost.Kind || call.file != filePattern(lost.Path) {
			continue
		}
		r := x.runOnce(p.movedTo(i, order))
		if r == nil || lastFaulted(r.story).hit.Path != lost.Path {
			continue
		}
		if !lost.inFlight && !lastFaulted(r.story).acknowledged { // the reply waits for the change, but not for its fsync
			return f, false
		}
		return x.repeat(f, r.plan)
	}
	return f, false
}

// symptomCause groups the failures that need no particular call, which only their symptoms tell apart.
func symptomCause(f finding, fault string) cause {
	return cause{keys: []string{fmt.Sprintf("%s; %s; %s", f.symptom, f.errorPattern(), fault)}}
}

func racyCause(f finding) cause {
	return cause{keys: symptomCause(f, crashBetweenSteps).keys, racy: true}
}

// causeOfError explains a failure whose request with the given index has had an I/O error.
func (x *repeater) causeOfError(f Failure, at int) cause {
	failed := f.story[at]
	crashes := []plan{withCrashForError(f.plan)}
	if failed.acknowledged && f.plan.second == nil {
		crashes = append(crashes, crashes[0].movedAfterReply())
	}
	for _, p := range crashes {
		if crashed, fails := x.repeat(f, p); fails {
			return x.causeOf(x.minimize(crashed))
		}
	}
	request, call := requestName(failed.request), failed.callPattern()
	if failed.hit != nil {
		call = "a call on " + fileText(failed.hit.Path)
	}
	lost, found := f.culprit()
	switch {
	case failed.reply.Result == adapter.OK:
		return newErrorCause("%s succeeds although %s has failed", request, call)
	case f.finding.blamed == vectors.FailedFsync:
		return reliesOnUnsynced(failed.hit.Path)
	case found && lost.lostAt > at:
		return lost.cause(f.finding)
	case f.plan.reboots:
		return cause{
			text: "a failed fsync and a reboot leave " + fileText(failed.hit.Path) + " without its data",
			keys: mishandles(powerfs.Zeroed, failed.hit.Path, f.finding).keys,
		}
	}
	c := newErrorCause("%s fails in %s", call, request)
	if failed.request.Do == adapter.Create { // both requests open the log
		return c.alsoKnownAs(fmt.Sprintf("%s fails in %s", call, adapter.Recover))
	}
	return c
}

func (c cause) alsoKnownAs(key string) cause {
	c.keys = append(c.keys, key)
	return c
}

// withCrashForError returns the plan with a crash in the place of its I/O error.
func withCrashForError(p plan) plan {
	if p.second != nil {
		p.second = &adapter.Fault{Kind: adapter.CrashAtCall, Call: p.second.Call}
		return p
	}
	p.fault = crashThenPowerLoss
	if p.detour == losePowerAtOnce {
		p.fault = powerLoss
	}
	p.detour, p.reboots = noDetour, false
	return p
}

// causeOfCrash explains a failure that needs no dropped change. It moves the crash to earlier calls, until the failure
// ends. That call has left the disk from which the log does not recover. If even a crash before the first call fails,
// the cause names the call that ends the danger.
func (x *repeater) causeOfCrash(f Failure) cause {
	p, restart := f.plan, powerLossBetweenSteps
	powered := p
	powered.fault, powered.loss = processCrash, lossChoice{}
	if _, fails := x.repeat(f, powered); fails || p.fault == processCrash {
		p, restart = powered, crashBetweenSteps
	}
	crashesAfterReply := lastFaulted(f.story).hit != nil && p.second == nil
	if crashesAfterReply {
		if _, fails := x.repeat(f, p.movedAfterReply()); fails {
			return symptomCause(f.finding, restart)
		}
	}
	failing := lastFaulted(f.story)
	for r := range x.earlierCrashes(p, failing) {
		switch stopped := lastFaulted(r.story); {
		case slices.ContainsFunc(r.findings, f.finding.sameAs):
		case f.concurrent && stopped.order.lacksEarlierCallOf(failing.order):
			return racyCause(f.finding)
		default:
			return newCause("%s is interrupted after %s", requestName(stopped.request), stopped.callPattern())
		}
	}
	bySymptom := symptomCause(f.finding, restart)
	if !crashesAfterReply || p.call == afterReply {
		return bySymptom
	}
	stopped := x.latestFailingCrash(f, p)
	return newCause("%s is interrupted before %s", requestName(stopped.request), stopped.callPattern()).alsoKnownAs(bySymptom.keys[0])
}
