package crashstate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
)

// recording is what a trace has seen.
type recording struct {
	*fault.Event
	run   *Run
	topic string
	past  *traffic.Past
	// calls selects each of the event's calls in another run.
	calls []powerfs.Selector
	// late is set if a call came after the reply.
	late bool
}

// newRecording returns nil unless the run has recorded the calls of its site to their end.
func newRecording(s *site, run *Run) *recording {
	i := slices.IndexFunc(run.Events, func(e fault.Event) bool { return e.Fault == fault.TraceCalls.Name })
	if i < 0 || run.Incomplete != nil || run.Events[i].After == nil && !s.store {
		return nil
	}
	past, err := run.Past()
	if err != nil { // the run is undecided for the same reason
		return nil
	}
	r := &recording{Event: &run.Events[i], run: run, topic: run.Topic.Name, past: past}
	if r.calls = script.Selectors(r.DiskCalls(), r.topic); len(r.calls) > 0 {
		r.late = past.Lines(r.Calls[len(r.Calls)-1].At) == past.Lines(r.To)
	}
	return r
}

// around describes the place before call i by that call and its predecessor, without their numbers.
func (r *recording) around(i int) (text string) {
	for _, call := range r.calls[max(i-1, 0):min(i+1, len(r.calls))] {
		text += fmt.Sprint(call.Kind, " ", fault.Pattern(call.Pattern), "; ")
	}
	return text
}

// lag returns the time from the reply to the last call, or 0.
func (r *recording) lag() time.Duration {
	ops := r.run.Operations()
	if !r.late || len(ops) == 0 || !ops[len(ops)-1].HasAnswer() {
		return 0
	}
	return time.Duration(r.Calls[len(r.Calls)-1].At-ops[len(ops)-1].Return) * time.Microsecond
}

// patterns describes the different places among the calls.
func (r *recording) patterns() (places []string) {
	for i := range r.calls {
		places = append(places, r.around(i))
	}
	slices.Sort(places)
	return slices.Compact(places)
}

// state is one way in which a crash can leave the disk.
type state struct {
	*recording
	powerfs.State
	// place is the index of the call that the crash precedes, or the number of calls. lines is the length of the history by then.
	place, lines int
	files        powerfs.Files
	loss         *powerfs.Loss
	// covers holds the calls before which a crash can leave the same files.
	covers []powerfs.Selector
	// key identifies the state in all recordings of its site.
	key   string
	trial *trial
	// Case is set once the state has been handed out.
	*exhaustive.Case
}

// states returns the crash states of a recording that differ in their files, the plainest first. Of those with
// equal files it keeps one with the longest history, which allows the broker the least. In a cluster the other
// nodes have gone on meanwhile, so only states at the same call are equal.
func (r *recording) states(crash *fault.Fault, cluster, onlyExt4 bool) (distinct []*state) {
	if r.After == nil {
		return r.kills()
	}
	var all []*state
	for i := range len(r.Calls) + 1 {
		// A crash after the last call is the plainest. Otherwise an early call replays best, because less can overtake it.
		place := (i + len(r.Calls)) % (len(r.Calls) + 1)
		snapshot, at := r.After, r.To
		if place < len(r.Calls) {
			snapshot, at = r.Calls[place].Before, r.Calls[place].At
		}
		if snapshot == nil {
			continue
		}
		for _, named := range r.outcomes(snapshot, crash) {
			files, loss, err := snapshot.After(named) // fails if the write cannot be torn
			if err == nil && !(onlyExt4 && loss.OnlyPOSIX) {
				all = append(all, &state{recording: r, State: named, place: place, lines: r.past.Lines(at), files: files, loss: loss})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *state) int { return cmp.Or(cmp.Compare(b.lines, a.lines), a.compare(b)) })
	byFiles := map[string]*state{}
	for _, s := range all {
		key := fmt.Sprint(s.files.Digest())
		if cluster {
			key += fmt.Sprint(" ", s.place)
		}
		if byFiles[key] == nil {
			byFiles[key], distinct = s, append(distinct, s)
		}
		if s.place < len(r.calls) {
			byFiles[key].covers = append(byFiles[key].covers, r.calls[s.place])
		}
	}
	slices.SortStableFunc(distinct, (*state).compare)
	return distinct
}

// kills returns a state after the last call to a store, and one before each call. They have no files to boot.
func (r *recording) kills() []*state {
	states := []*state{{recording: r, place: len(r.calls)}}
	for i := range r.calls {
		states = append(states, &state{recording: r, place: i, covers: r.calls[i : i+1]})
	}
	return states
}

// outcomes names what a crash can do to a disk.
func (r *recording) outcomes(snapshot *powerfs.Snapshot, crash *fault.Fault) []powerfs.State {
	if crash == fault.KillCall {
		return []powerfs.State{{Rule: powerfs.KeepAll}}
	}
	unsynced := snapshot.Unsynced()
	if len(unsynced) == 0 { // a replay must also drop the mapped pages, which reach the disk when the node is killed
		return []powerfs.State{{Rule: powerfs.KeepNone}}
	}
	return snapshot.States(script.Selectors(unsynced, r.topic))
}

// compare puts first the states that ext4 can leave, then those without a torn write, and then those whose step is plainer.
func (s *state) compare(other *state) int {
	trueLast := func(a, b bool) int { return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b)) }
	return cmp.Or(trueLast(s.loss.OnlyPOSIX, other.loss.OnlyPOSIX), trueLast(s.loss.Torn, other.loss.Torn), cmp.Compare(s.Rule, other.Rule))
}

// steps returns the steps of a script that lead to the state, up to and including the crash.
func (s *state) steps(at *site, crash *fault.Fault) []script.Step {
	switch {
	case s.place < len(s.calls) && (crash == fault.KillCall || s.Rule == powerfs.KeepNone):
		return at.withFault(crash, fault.Target{Selector: s.calls[s.place]})
	case s.place < len(s.calls):
		return at.withFault(crash, fault.Target{Selector: s.calls[s.place], State: s.State})
	case crash == fault.KillCall:
		return append(at.completed(), script.Step{Verb: fault.Kill.Verb, Role: at.role})
	}
	return append(at.completed(), power(at.role, s.State))
}

// traced takes the run of a trace, and returns the crash states to boot now. Each state instead becomes a case that
// the caller plays if the broker is a cluster or has a store, if the topic is deleted,
// or if the broker is killed and has written through a memory mapping.
func (p *Plan) traced(run *Run, mapped bool) (due []*state) {
	t := p.trialOf(run.Case)
	if t == nil || !t.isTrace() {
		return nil
	}
	r, crash, cluster := newRecording(t.site, run), p.crash(t.site), p.scripts.Nodes > 1
	if r == nil {
		return nil
	}
	p.mu.Lock()
	if !t.expanded {
		p.expand(t.site, r)
	}
	p.mu.Unlock()
	if crash == nil || t.redundant {
		return nil
	}
	states := r.states(crash, cluster, p.OnlyExt4)
	p.mu.Lock()
	defer p.mu.Unlock()
	namesChange := func(s *state) bool { return s.NamesChange() }
	if t.variant == recreationVariant && slices.ContainsFunc(states, namesChange) { // each needs a broker of its own
		states = slices.DeleteFunc(states, namesChange)
		p.leaveOut("the power losses that keep or drop a single change of a topic's deletion")
	}
	own, earlier, wasRequired := map[string]bool{}, t.pending, t.requiredStates
	t.pending, t.requiredStates = map[string]novelty{}, map[string]bool{} // a state that this run has not met again is dropped
	for i, s := range states {
		steps := s.steps(t.site, crash)
		s.key = (&script.Script{Steps: steps}).Key()
		description := fmt.Sprintln(r.around(s.place), s.lines == r.past.Lines(r.To), s.Rule, s.Change.Kind, fault.Pattern(s.Change.Pattern))
		n := p.novelty(t.site, own, description)
		if first, known := earlier[s.key]; known {
			n = first
		} else if t.variant == "" && (s.place == len(r.calls) && s.Rule <= powerfs.KeepNone || i == 0) {
			n = novel // equal calls, or none, do not show that this removal has reached the disk
		}
		if s.trial = (&trial{site: t.site, rank: t.site.rank + n.delay(), fault: crash, calls: s.covers, place: s.place}); t.booted[s.key] {
			continue
		}
		if wasRequired[s.key] || t.requiresState(description) {
			s.trial.required, t.requiredStates[s.key] = true, true
			n = novel
		}
		if cluster || t.store || t.variant == recreationVariant || mapped && crash == fault.KillCall {
			p.enqueue(p.handOut(s))
		} else if t.pending[s.key] = n; n <= t.tier {
			due = append(due, s)
		}
	}
	slices.SortStableFunc(due, func(a, b *state) int { return cmp.Compare(a.trial.rank, b.trial.rank) })
	return due
}

// handOut gives a state its case. The caller holds the lock.
func (p *Plan) handOut(s *state) *exhaustive.Case {
	t := s.trial
	t.booted[s.key] = true
	delete(t.pending, s.key)
	delete(t.requiredStates, s.key)
	s.Case = p.newCase(t, append(s.steps(t.site, t.fault), t.afterCrash()...))
	p.number(s.Case)
	return s.Case
}

// traceAgain adds another trace for the crash states of a site that have not been booted, if there are any. A
// recording takes much memory, and costs little beside the boots. The caller holds the lock.
func (p *Plan) traceAgain(s *site) {
	if len(s.pending) > 0 {
		tier := slices.Min(slices.Collect(maps.Values(s.pending)))
		c := p.newTrace(s, s.rank+tier.delay(), tier)
		p.trials[c].required = len(s.requiredStates) > 0
		p.enqueue(c)
	}
}

func (p *Plan) trialOf(c *exhaustive.Case) *trial {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.trials[c]
}

func (t *trial) isTrace() bool { return t.fault == nil && t.guarded == nil }
