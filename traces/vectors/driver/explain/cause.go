package explain

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/inject"
	"purgelab/traces/vectors/driver/judge"
	"purgelab/traces/vectors/driver/play"
)

// A cause is the simplest event that repeating a failure's run has shown to be enough for it.
type cause struct {
	text string // empty if the failure needs no particular call
	// Two failures have the same cause if they share a key.
	keys []string
	// racy is set if the repeated runs have differed by their timing, and so have shown no cause.
	racy bool
	// repair, unless it is zero, is an fsync that the log lacks.
	repair inject.Repair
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
func (x *repeater) explain(f play.Failure) (play.Failure, cause) {
	if _, recurs := x.repeat(f, f.Plan); !recurs {
		if x.Err() == nil {
			f.Conditions += "; a second run did not fail in this way"
		}
		return f, racyCause(f.Finding)
	}
	if !f.Plan.Armed { // it may turn out to need no crash
		f = x.shrink(f)
	}
	f = x.withoutLaterChanges(x.minimize(x.withoutPowerLosses(f)))
	c := x.causeOf(f)
	if f.Symptom == judge.Symptoms[vectors.AtomicAppend] { // one atomic write removes them all, whichever fault cuts the batch
		c = cause{text: c.text, keys: []string{f.Symptom}}
	}
	return f, c
}

// withoutPowerLosses returns the failure with kills in the place of its power losses, or of that in its recovery, if
// those suffice.
func (x *repeater) withoutPowerLosses(f play.Failure) play.Failure {
	p := f.Plan
	if p.Fault == play.ProcessCrash || p.Fault.AtCall != adapter.CrashAtCall {
		return f
	}
	if f.Finding.Blamed == "" { // or else it needs what a power loss leaves
		powered := p
		powered.Fault, powered.Loss, powered.KillsRecovery = play.ProcessCrash, inject.LossChoice{}, false
		if killed, fails := x.repeat(f, powered); fails {
			return killed
		}
	}
	if p.Fault.Power && p.Second != nil && p.Second.Kind == adapter.CrashAtCall {
		p.KillsRecovery = true
		f, _ = x.repeat(f, p)
	}
	return f
}

// withoutLaterChanges looks at a failure whose request has made further changes before the power loss. If it also occurs
// when the power fails before those, an fsync between the two would not prevent it, and that failure takes its place.
func (x *repeater) withoutLaterChanges(f play.Failure) play.Failure {
	const maxLosses = 16
	lost, found := culpritOf(f)
	if !found || !lost.InFlight || !lost.avoidable || f.Plan.Fault != play.PowerLoss || f.Plan.Second != nil {
		return f
	}
	order := lastFaulted(f.Story).Order
	next := slices.IndexFunc(order.Done, func(c powerfs.Call) bool {
		return c.Number() > lost.Number && (c.Kind != powerfs.Write || c.Path != lost.Path)
	})
	if next < 0 {
		return f
	}
	p := f.Plan.MovedTo(next, order)
	for i := range maxLosses {
		p.Loss = inject.LossChoice{Index: i}
		if earlier, fails := x.repeat(f, p); fails {
			return x.minimize(earlier)
		}
	}
	return f
}

// causeOf returns the cause of a failure whose power losses are minimal.
func (x *repeater) causeOf(f play.Failure) cause {
	if f.Plan.Fault == play.FullDisk {
		return causeOnAFullDisk(f)
	}
	if simpler, found := x.withoutSecondFault(f); found {
		return x.causeOf(simpler)
	}
	if at := slices.IndexFunc(f.Story, play.Exchange.HasIOError); at >= 0 {
		return x.causeOfError(f, at)
	}
	if lost, found := culpritOf(f); found && !hasSecondFaultAfter(f, lost) {
		if crashed, fails := x.crashBefore(f, lost); fails {
			return x.causeOf(x.minimize(crashed))
		}
		return lost.cause(f.Finding)
	}
	if slices.ContainsFunc(f.Story, play.Exchange.ReachedFault) {
		return x.causeOfCrash(f)
	}
	if f.NeedsLongMessage() {
		c := newCause("a message is longer than a page")
		if f.Finding.ErrorPattern() != "" { // the long messages of a filling meet the same error
			c = c.alsoKnownAs(symptomCause(f.Finding, f.Fault).keys[0])
		}
		return c
	}
	return symptomCause(f.Finding, f.Fault)
}

// hasSecondFaultAfter reports whether the recovery from a loss has had a fault. Unless the failure occurs without that
// fault too, the loss has only set the scene for it.
func hasSecondFaultAfter(f play.Failure, lost culprit) bool {
	return f.Plan.Second != nil && slices.ContainsFunc(f.Story[lost.lostAt:], play.Exchange.ReachedFault)
}

// withoutSecondFault returns the failure that the loss of the same change causes in the same step, if the recovery has no
// fault. That fault has then only changed the symptom.
func (x *repeater) withoutSecondFault(f play.Failure) (play.Failure, bool) {
	lost, found := culpritOf(f)
	if !found || f.Plan.Second == nil {
		return f, false
	}
	p := f.Plan
	p.Second = nil
	r := x.RunOnce(p)
	if r == nil {
		return f, false
	}
	for _, other := range r.Findings {
		if other.Step != f.Step || other.Guarantee != f.Finding.Guarantee {
			continue
		}
		simpler := x.minimize(r.Failure(other))
		if same, found := culpritOf(simpler); found && same.Text == lost.Text {
			return simpler, true
		}
	}
	return f, false
}

// crashBefore replaces a power loss that has dropped a change of the interrupted request with a process crash before
// that change. If the failure remains, no fsync would have prevented it.
func (x *repeater) crashBefore(f play.Failure, lost culprit) (play.Failure, bool) {
	p := f.Plan
	if !lost.Interrupted || p.Fault != play.PowerLoss {
		return f, false
	}
	if lost.InFlight && lost.Fate != powerfs.Dropped { // the cause of that failure names the damage, and no fsync
		return f, false
	}
	p.Fault, p.Loss = play.CrashThenPowerLoss, inject.LossChoice{}
	order := lastFaulted(f.Story).Order
	for i, call := range slices.Backward(order.Calls[:order.Begun]) {
		if call.Kind != lost.Kind || call.File != inject.FilePattern(lost.Path) {
			continue
		}
		r := x.RunOnce(p.MovedTo(i, order))
		if r == nil || lastFaulted(r.Story).Hit.Path != lost.Path {
			continue
		}
		if !lost.InFlight && !lastFaulted(r.Story).Acknowledged { // the reply waits for the change, but not for its fsync
			return f, false
		}
		return x.repeat(f, r.Plan)
	}
	return f, false
}

// symptomCause groups the failures that need no particular call, which only their symptoms tell apart.
func symptomCause(f play.Finding, fault string) cause {
	return cause{keys: []string{fmt.Sprintf("%s; %s; %s", f.Symptom, f.ErrorPattern(), fault)}}
}

func racyCause(f play.Finding) cause {
	return cause{keys: symptomCause(f, play.CrashBetweenSteps).keys, racy: true}
}

// causeOfError explains a failure whose request with the given index has had an I/O error.
func (x *repeater) causeOfError(f play.Failure, at int) cause {
	failed := f.Story[at]
	for _, p := range f.CrashesForError() {
		if crashed, fails := x.repeat(f, p); fails {
			return x.causeOf(x.minimize(crashed))
		}
	}
	request, call := client.RequestName(failed.Request), failed.CallPattern()
	if failed.Hit != nil {
		call = "a call on " + fileText(failed.Hit.Path)
	}
	lost, found := culpritOf(f)
	switch {
	case failed.Reply.Result == adapter.OK:
		return newErrorCause("%s succeeds although %s has failed", request, call)
	case f.Finding.Blamed == vectors.FailedFsync:
		return reliesOnUnsynced(failed.Hit.Path)
	case found && lost.lostAt > at:
		return lost.cause(f.Finding)
	case f.Plan.Reboots:
		return cause{
			text: "a failed fsync and a reboot leave " + fileText(failed.Hit.Path) + " without its data",
			keys: mishandles(powerfs.Zeroed, failed.Hit.Path, f.Finding).keys,
		}
	}
	c := newErrorCause("%s fails in %s", call, request)
	if failed.Request.Do == adapter.Create { // both requests open the log
		return c.alsoKnownAs(fmt.Sprintf("%s fails in %s", call, adapter.Recover))
	}
	return c
}

func (c cause) alsoKnownAs(key string) cause {
	c.keys = append(c.keys, key)
	return c
}

// causeOfCrash explains a failure that needs no dropped change. It moves the crash to earlier calls, until the failure
// ends. That call has left the disk from which the log does not recover. If even a crash before the first call fails,
// the cause names the call that ends the danger.
func (x *repeater) causeOfCrash(f play.Failure) cause {
	p, restart := f.Plan, play.PowerLossBetweenSteps
	powered := p
	powered.Fault, powered.Loss = play.ProcessCrash, inject.LossChoice{}
	if _, fails := x.repeat(f, powered); fails || p.Fault == play.ProcessCrash {
		p, restart = powered, play.CrashBetweenSteps
	}
	crashesAfterReply := lastFaulted(f.Story).Hit != nil && p.Second == nil
	if crashesAfterReply {
		if _, fails := x.repeat(f, p.MovedAfterReply()); fails {
			return symptomCause(f.Finding, restart)
		}
	}
	failing := lastFaulted(f.Story)
	for r := range x.earlierCrashes(p, failing) {
		switch stopped := lastFaulted(r.Story); {
		case slices.ContainsFunc(r.Findings, f.Finding.SameAs):
			failing = stopped
		case f.Concurrent && !stopped.Order.LacksOnlyHeldCallOf(failing.Order):
			return racyCause(f.Finding)
		default:
			return newCause("%s is interrupted after %s", client.RequestName(stopped.Request), stopped.CallPattern())
		}
	}
	bySymptom := symptomCause(f.Finding, restart)
	if !crashesAfterReply || p.Call == inject.AfterReply {
		return bySymptom
	}
	stopped := x.latestFailingCrash(f, p)
	return newCause("%s is interrupted before %s", client.RequestName(stopped.Request), stopped.CallPattern()).alsoKnownAs(bySymptom.keys[0])
}

// causeOnAFullDisk names the calls that have found no room. Only those of the last request with one keep a log from opening
// or from removing, but any of them may have led to another failure.
func causeOnAFullDisk(f play.Failure) cause {
	ofLastRequest := play.NeedsFullDisk(f.Guarantee)
	var calls []string
	for _, x := range f.Story {
		if x.NoRoom == "" {
			continue
		}
		call := x.NoRoom + " in " + client.RequestName(x.Request)
		if ofLastRequest {
			calls = nil
		}
		if !slices.Contains(calls, call) {
			calls = append(calls, call)
		}
	}
	bySymptom := symptomCause(f.Finding, f.Fault)
	if len(calls) == 0 {
		return bySymptom
	}
	text := "the disk has no room for " + strings.Join(calls, ", and for ")
	return cause{text: text, keys: []string{text + "; " + string(f.Guarantee), bySymptom.keys[0]}}
}
