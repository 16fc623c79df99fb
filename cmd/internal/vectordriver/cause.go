package vectordriver

import (
	"fmt"
	"path"
	"slices"

	"purgelab/linearizability/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// A cause is the simplest event that repeating a failure's run has shown to be enough for it.
type cause struct {
	text string // empty if the failure needs no particular call
	// Two failures have the same cause if they share a key.
	keys []string
}

func newCause(format string, args ...any) cause {
	text := fmt.Sprintf(format, args...)
	return cause{text, []string{text}}
}

// causeOf returns the cause of a failure whose power losses are minimal.
func (x *repeater) causeOf(f Failure) cause {
	if at := slices.IndexFunc(f.story, exchange.hasIOError); at >= 0 {
		return x.causeOfError(f, at)
	}
	if lost, found := f.culprit(); found {
		return lost.cause(f.finding)
	}
	if f.plan.armed && f.plan.fault != journalLoss {
		return x.causeOfCrash(f)
	}
	return symptomCause(f.finding, f.Fault)
}

// symptomCause groups the failures that need no particular call, which only their symptoms tell apart.
func symptomCause(f finding, fault string) cause {
	return cause{keys: []string{fmt.Sprintf("%s; %s; %s", f.symptom, f.errorPattern(), fault)}}
}

// causeOfError explains a failure whose request with the given index has had an I/O error.
func (x *repeater) causeOfError(f Failure, at int) cause {
	failed := f.story[at]
	crashes := []plan{withCrashForError(f.plan)}
	if failed.acknowledged && f.plan.second == nil {
		crashes = append(crashes, crashes[0].withLastCall(afterReply))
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
		return newCause("%s succeeds although %s has failed", request, call)
	case f.finding.blamed == vectors.FailedFsync:
		return reliesOnUnsynced(failed.hit.Path)
	case found && lost.lostAt > at:
		return lost.cause(f.finding)
	case f.plan.reboots:
		return cause{"a failed fsync and a reboot leave " + fileText(failed.hit.Path) + " without its data", mishandles(powerfs.Zeroed, failed.hit.Path, f.finding).keys}
	}
	return newCause("%s fails in %s", call, request)
}

func (c cause) alsoKnownAs(key string) cause { return cause{c.text, append(c.keys, key)} }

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
// ends. That call has left the disk from which the log does not recover.
func (x *repeater) causeOfCrash(f Failure) cause {
	p, restart := f.plan, powerLossBetweenSteps
	p.targets = [2]callID{}
	powered := p
	powered.fault, powered.loss = processCrash, 0
	if _, fails := x.repeat(f, powered); fails || p.fault == processCrash {
		p, restart = powered, crashBetweenSteps
	}
	last := p.call
	if p.second != nil {
		last = p.second.Call
	}
	if x.dir != nil && p.second == nil {
		if _, fails := x.repeat(f, p.withLastCall(afterReply)); fails {
			return symptomCause(f.finding, restart)
		}
	}
	for call := last - 1; call >= 0; call-- {
		r := x.runOnce(p.withLastCall(call))
		if r == nil || slices.ContainsFunc(r.findings, f.finding.sameAs) {
			continue
		}
		for _, stopped := range slices.Backward(r.story) {
			if stopped.reply.Reached {
				return newCause("%s is interrupted after %s", requestName(stopped.request), stopped.callPattern())
			}
		}
	}
	return symptomCause(f.finding, restart)
}

// withLastCall returns the plan with its last fault at another call.
func (p plan) withLastCall(call int) plan {
	if p.second != nil {
		p.second = &adapter.Fault{Kind: p.second.Kind, Call: call}
	} else {
		p.call = call
	}
	return p
}

// A culprit is the lost change that a failure needs.
type culprit struct {
	powerfs.Lost
	lostAt  int    // the index of the power loss in the story
	request string // the one that made the change
	// inherited is set if that request was not acknowledged, and the log has gone on with its change.
	inherited bool
	// inFlight is set if the power loss has interrupted that request.
	inFlight bool
}

// culprit returns the first change that the last power loss of a failure has dropped. Any later one that remains after
// minimizing depends on it, or would hide its loss.
func (f Failure) culprit() (culprit, bool) {
	for at, x := range slices.Backward(f.story) {
		for _, lost := range x.lost() {
			if lost.Fate == powerfs.FsyncFailed { // no power loss keeps it, so the failure may not need its loss
				continue
			}
			c := culprit{Lost: lost, lostAt: at, request: string(adapter.Create)}
			for i, earlier := range f.story[:at] {
				if 0 < earlier.firstCall && earlier.firstCall <= lost.Number {
					c.request = requestName(earlier.request)
					unfinished := earlier.reply.Reached && !earlier.acknowledged
					c.inherited = unfinished && i < at-1
					c.inFlight = unfinished && i == at-1
				}
			}
			if f.plan.long != "" && c.Kind == powerfs.Write && c.Fate == powerfs.Dropped { // FUSE has split the long write
				c.Fate = powerfs.Torn
			}
			return c, true
		}
	}
	return culprit{}, false
}

func (c culprit) cause(f finding) cause {
	synced := path.Dir(c.Path) // what an fsync must name to make the change durable
	if c.Kind == powerfs.Write || c.Kind == powerfs.Truncate || c.Kind == powerfs.Allocate {
		synced = c.Path
	}
	unreadable := f.guarantee == vectors.Opens || f.symptom == messageForbidden || f.guarantee == vectors.AtomicAppend
	switch {
	case c.Fate != powerfs.Dropped && (unreadable || c.inFlight):
		return mishandles(c.Fate, c.Path, f)
	case c.inherited:
		return reliesOnUnsynced(synced)
	}
	// One fsync saves all the changes that a request makes in a file or a directory.
	return newCause("the log depends on the %s of %s before an fsync has made it durable", c.Kind, fileText(c.Path)).
		alsoKnownAs(c.request + " syncs " + filePattern(synced))
}

// mishandles returns the cause of a failure that needs a damaged write. A tear can leave zeros too, so the log's
// reaction tells the causes apart.
func mishandles(fate powerfs.Fate, file string, f finding) cause {
	text := "a power loss tears a write of " + fileText(file)
	if fate == powerfs.Zeroed {
		text = "a power loss leaves zeros in the place of a write of " + fileText(file)
	}
	return cause{text, []string{text + "; " + f.symptom, fmt.Sprintf("damaged %s; %s; %s", fileText(file), f.symptom, f.errorPattern())}}
}

func reliesOnUnsynced(file string) cause {
	return newCause("the log relies on changes of %s that an interrupted or failed request has not made durable", fileText(file))
}

// fileText names the files that have the same role as one.
func fileText(file string) string {
	if file == "." {
		return "the data directory"
	}
	return filePattern(file)
}
