package play

import (
	"cmp"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/judge"
	"purgelab/traces/vectors/known"
)

// This file describes a failure by what stays when the log's calls change. detail.go says what is lost or returns.

// entriesOf returns the failure's own description, and then those of the bugs that would cause it too. A log that loses a
// message without a torn write also loses it with one. The failure must still have its Story.
func entriesOf(f Failure) (entries []known.Failure) {
	entry := faultsOf(f)
	details := append([]string{f.Finding.detail}, f.Finding.unwrapped...)
	// A view that gives up several guarantees counts under each, so that two known bugs together are known too.
	symptom := cmp.Or(judge.Symptoms[f.Finding.Guarantee], f.Finding.Symptom)
	for _, g := range slices.Compact([]vectors.Guarantee{f.Guarantee, f.Finding.Guarantee}) {
		for _, symptom := range f.Finding.withReopening(symptom) {
			for _, detail := range details {
				entry.Guarantee, entry.Symptom, entry.Detail = string(g), symptom, detail
				entries = append(entries, entry)
			}
		}
	}
	for _, harm := range f.Finding.sameHarm() {
		entry.Guarantee, entry.Symptom, entry.Detail = harm.Guarantee, harm.Symptom, harm.Detail
		entries = append(entries, entry)
	}
	return append(entries, f.Finding.withoutFault(entries)...)
}

// withoutFault describes a finding that harms only requests from its fault on as the result of the later restart alone. A
// log that loses its latest append in each power loss also does that after another fault.
func (f Finding) withoutFault(entries []known.Failure) (more []known.Failure) {
	for _, entry := range entries {
		if f.later == (laterHarm{}) || entry.Then == known.NoFault {
			continue
		}
		between := known.Failure{Guarantee: entry.Guarantee, Symptom: entry.Symptom, Detail: f.later.detail, Fault: entry.Then}
		afterReply := between
		afterReply.Request, afterReply.Acknowledged, afterReply.Detail = f.later.request, true, known.AsOwn(f.later.detail)
		more = append(more, between, afterReply)
	}
	return more
}

// sameHarm returns the other names that the finding's harm gets in other cases, without their faults.
func (f Finding) sameHarm() (names []known.Failure) {
	add := func(g vectors.Guarantee, symptom, detail string) {
		names = append(names, known.Failure{Guarantee: string(g), Symptom: symptom, Detail: detail})
	}
	// The name of a loss depends on the case's checkpoints, and on the offsets that the log derives from what remains.
	if f.detail != "" && (f.Guarantee == vectors.DurableAppends || f.Symptom == judge.NoAllowedState) {
		add(vectors.DurableAppends, judge.Symptoms[vectors.DurableAppends], f.detail)
		add(vectors.Messages, judge.MessageLost, f.detail)
		add(vectors.Messages, judge.NoAllowedState, f.detail)
	}
	// A view with several needs is far from every correct state, and a case lists it only by chance.
	if len(f.needs) > 0 {
		add(vectors.Messages, judge.NoAllowedState, "")
	}
	// A loss may end within a batch, and a removal may be undone only in part.
	if f.Guarantee == vectors.AtomicAppend && slices.Contains(f.needs, vectors.DurableAppends) {
		add(vectors.DurableAppends, judge.Symptoms[vectors.DurableAppends], "")
	}
	if f.Guarantee == vectors.AtomicRemoval && slices.Contains(f.needs, vectors.DurableRemoval) {
		add(vectors.DurableRemoval, judge.Symptoms[vectors.DurableRemoval], "")
	}
	return names
}

// withReopening returns the symptoms that cover the finding, its own first. A log that may stay closed may also fail only
// once, but not the reverse.
func (f Finding) withReopening(symptom string) []string {
	if f.Reopening == OpensIntact {
		return []string{symptom + ", but only once", symptom}
	}
	return []string{symptom}
}

// faultsOf describes the last fault that has fallen in a request, and the restarts after it. Runs without that fault have
// not failed in this way, so an earlier one has only prepared the disk.
func faultsOf(f Failure) known.Failure {
	last, request := -1, ""
	for i, x := range f.Story {
		if x.ReachedFault() {
			last = i
		}
		if do := x.Request.Do; x.missed == nil && do != adapter.GetView && do != adapter.Read && do != adapter.Limit {
			request = client.RequestName(x.Request)
		}
	}
	restarts := restartsIn(f.Story[last+1:], f.OnlyPOSIX)
	switch {
	case f.Plan.Fault == FullDisk:
		return known.Failure{Fault: known.FullDisk, Request: request}
	case f.Plan.Fault == journalLoss && f.Plan.Armed:
		return known.Failure{Fault: known.JournalLoss}
	case last < 0 && len(restarts) == 0:
		return known.Failure{Request: request}
	case last < 0:
		return known.Failure{Fault: strongest(restarts)}
	}
	x := f.Story[last]
	entry := known.Failure{Request: client.RequestName(x.Request), Acknowledged: x.Acknowledged}
	switch {
	case x.HasIOError():
		entry.Fault, entry.Acknowledged, entry.Then = known.IOError, x.Reply.Result == adapter.OK, strongest(restarts)
	case len(restarts) == 0: // the reply before the crash is wrong
		entry.Fault = known.Crash
	default:
		entry.Fault, entry.Then = restarts[0], strongest(restarts[1:])
	}
	return entry
}

// restartsIn returns the kind of each restart of the replica under test.
func restartsIn(story []Exchange, onlyPOSIX bool) (restarts []known.Fault) {
	for _, x := range story {
		if x.Request.Do != adapter.Crash || x.Request.Replica != client.Subject {
			continue
		}
		seesDisk := x.Aftermath.Disk != nil
		switch {
		case len(x.Lost()) == 0 && (seesDisk || !*x.Request.Power):
			restarts = append(restarts, known.Crash)
		case onlyPOSIX:
			restarts = append(restarts, known.POSIXPowerLoss)
		default:
			restarts = append(restarts, known.PowerLoss)
		}
	}
	return restarts
}

func strongest(restarts []known.Fault) (most known.Fault) {
	for _, restart := range restarts {
		most = known.Stronger(most, restart)
	}
	return most
}
