package play

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/judge"
	"purgelab/traces/vectors/known"
)

// This file describes a failure by what stays when the log's calls change.

// entriesOf returns the failure's own description, and then those of the bugs that would cause it too. A log that loses a
// message without a torn write also loses it with one. The failure must still have its Story.
func entriesOf(f Failure) (entries []known.Failure) {
	entry := faultsOf(f)
	entry.Detail = f.Finding.detail
	// A view that gives up several guarantees counts under each, so that two known bugs together are known too.
	symptom := cmp.Or(judge.Symptoms[f.Finding.Guarantee], f.Finding.Symptom)
	for _, g := range slices.Compact([]vectors.Guarantee{f.Guarantee, f.Finding.Guarantee}) {
		for _, symptom := range f.Finding.withReopening(symptom) {
			entry.Guarantee, entry.Symptom = string(g), symptom
			entries = append(entries, entry)
		}
	}
	for _, harm := range f.Finding.sameHarm() {
		entry.Guarantee, entry.Symptom, entry.Detail = harm.Guarantee, harm.Symptom, harm.Detail
		entries = append(entries, entry)
	}
	return entries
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

// maxErrorWords bounds the words of a log's error in a list.
const maxErrorWords = 16

var (
	fileName = regexp.MustCompile(`\S*\.\w\S*`)
	omitted  = regexp.MustCompile(`\*\S*( \*\S*)*`)
)

// errorDetail returns the log's error without the names of files, which a harmless change may replace.
func errorDetail(f Finding) string {
	words := strings.Fields(fileName.ReplaceAllLiteralString(f.ErrorPattern(), "*"))
	words = strings.Fields(omitted.ReplaceAllLiteralString(strings.Join(words, " "), "*"))
	return strings.Join(words[:min(len(words), maxErrorWords)], " ")
}

// noteDetails says which messages the findings of the latest view have lost, or have brought back.
func (r *run) noteDetails(t judge.Table, v judge.View) {
	for i, f := range r.findings {
		switch {
		case f.exchanges != len(r.story), slices.Contains(r.options.Waive, f.Guarantee):
		case f.Guarantee == vectors.DurableAppends, f.Symptom == judge.MessageLost, f.Symptom == judge.NoAllowedState:
			r.findings[i].detail = r.lossDetail(t.Lacking(v), v)
		case f.Guarantee == vectors.DurableRemoval, f.Symptom == judge.MessageForbidden:
			r.findings[i].detail = r.returnDetail(t, v)
		}
	}
}

// An origin places a message in its case.
type origin struct {
	position int // among all messages
	batch    int // the position of the first message of its append
	// step has appended it, and removal has removed it, unless that is 0.
	step, removal int
}

// origins returns those of the messages up to the current step.
func (r *run) origins() map[string]origin {
	origins := map[string]origin{}
	var present []string
	for step, s := range r.Steps[:r.step+1] {
		for _, o := range s.Ops {
			first := len(origins)
			for _, m := range o.Messages {
				if step == 0 { // many appends have filled the log
					first = len(origins)
				}
				origins[m] = origin{position: len(origins), batch: first, step: step}
			}
			present = append(present, o.Messages...)
		}
		if s.Action == vectors.Crash || s.Action == vectors.Recover { // the replica may lack committed ops
			continue
		}
		kept := s.Outcomes[0].Messages
		for _, m := range judge.Without(present, kept) {
			o := origins[m]
			o.removal = step
			origins[m] = o
		}
		present = slices.Clone(kept)
	}
	return origins
}

func (r *run) lossDetail(lost []string, v judge.View) string {
	if len(lost) == 0 {
		return ""
	}
	origins := r.origins()
	first, last := origins[lost[0]], origins[lost[len(lost)-1]]
	switch {
	case first.batch == last.batch && r.plan.Armed && first.step == r.plan.Step: // it was the latest at the time of the fault
		return known.LatestAppend
	case slices.ContainsFunc(v.Messages, func(m string) bool { return origins[m].position > first.position }):
		return known.BeforeOthers
	case first.batch == last.batch:
		return known.LatestAppend
	}
	return known.EarlierAppends
}

func (r *run) returnDetail(t judge.Table, v judge.View) (detail string) {
	origins, permitted, latest := r.origins(), t.Permitted(), 0
	for m, o := range origins {
		if !permitted[m] {
			latest = max(latest, o.removal)
		}
	}
	for _, m := range v.Messages {
		switch o, appended := origins[m]; {
		case permitted[m]:
		case !appended:
			return known.NeverAppended
		case o.removal < latest:
			detail = known.EarlierRemovals
		default:
			detail = cmp.Or(detail, known.LatestRemoval)
		}
	}
	return detail
}
