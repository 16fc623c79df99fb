package crashstate

import (
	"maps"
	"slices"
	"strings"

	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/script"
)

// Separate takes back a case of a batch whose faults have affected other topics. It, and all with such
// faults, then get brokers of their own.
func (p *Plan) Separate(c *exhaustive.Case) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.trials[c]
	if t.pairs != nil { // races take turns, so only a failure of the node ends their batch
		t.alone = true
	} else if p.separate[t.batchKey] = true; p.batch == firstBatch {
		p.batch = 1
	}
	p.enqueue(c)
}

// Observe adds the trials that follow from a run. broken is set if it has a violation, or its broker did not
// recover. Observe reports whether the run is a trace whose calls the plan now knows.
func (p *Plan) Observe(r *Run, broken bool) (traced bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.trials[r.Case]
	if t == nil {
		return false
	}
	t.played = true
	switch {
	case t.pairs != nil:
		p.raced(t, r)
	case t.guarded != nil:
		p.controlled(t, broken)
	}
	return t.isTrace() && t.expanded
}

// Missed takes a case whose call did not come. It runs once more, and is then only counted, because a
// broker's calls differ between runs.
func (p *Plan) Missed(c *exhaustive.Case) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if t := p.trials[c]; !t.repeated {
		t.repeated, t.played = true, false
		p.enqueue(c)
		return
	}
	p.scope.Missed++
	p.close(c)
}

// Refused closes and counts a case after whose fault the node refused to run.
func (p *Plan) Refused(c *exhaustive.Case) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.scope.Refusals == nil {
		p.scope.Refusals = map[string]int{}
	}
	p.scope.Refusals[excuse(c.Script)]++
	p.close(c)
}

// IsOpen reports whether a case still awaits its result.
func (p *Plan) IsOpen(c *exhaustive.Case) bool { return p.trialOf(c) != nil }

// excuse returns the step that has failed a call or torn a write, without the number of that call.
func excuse(s *script.Script) (text string) {
	for _, step := range s.Steps {
		if step.Target.Failure != "" || step.Target.State.NamesChange() {
			step.Target.Nth, step.Target.State.Change.Nth = 1, 1
			text = step.String()
		}
	}
	return text
}

// controlled releases the trials that wait for a control, or counts them as hidden if it has failed.
func (p *Plan) controlled(t *trial, broken bool) {
	guarded := t.guarded
	if t.guarded = guarded[:0]; !broken {
		p.release(guarded)
		return
	}
	for _, c := range guarded {
		p.scope.Hidden++
		p.close(c)
	}
}

func (p *Plan) close(c *exhaustive.Case) {
	t := p.trials[c]
	t.open, t.decided = t.open-1, t.decided+1
	delete(p.trials, c)
}

// Decided records that a script has passed or failed. Only such scripts count towards Scopes.
func (p *Plan) Decided(c *exhaustive.Case) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.trials[c]
	if t == nil {
		return
	}
	if t.isTrace() && !t.expanded { // the script has ended before its calls were known, so it stays open
		t.required = false
		return
	}
	p.close(c)
	if t.fault != nil {
		p.scope.Trials[t.fault.Name]++
	}
	if t.traced = true; t.pair != nil {
		p.countRace(t)
	}
	for _, call := range t.calls {
		if hit, seen := t.hit[call]; seen && !hit {
			t.hit[call] = true
			p.scope.Hit++
		}
	}
}

// leaveOut tells the user of something that gets no fault. The caller holds the lock.
func (p *Plan) leaveOut(what string) {
	if !slices.Contains(p.scope.LeftOut, what) {
		p.scope.LeftOut = append(slices.Clip(p.scope.LeftOut), what)
	}
}

// noteUnreachedCalls lists what a trace has seen, but no fault can hit.
func (p *Plan) noteUnreachedCalls(trace *fault.Event) {
	if trace.Background != nil {
		p.leaveOut("the calls that the idle broker repeats (" + strings.Join(trace.Background, ", ") + ")")
	}
	for _, c := range trace.Calls {
		if c.Compound {
			p.leaveOut("the inside of a query with several statements (" + fault.Pattern(c.Path) + "), where only a random workload can meet a race")
		}
	}
}

// callsTheme is the Theme of the plan's only Scope.
const callsTheme = "calls"

// Scopes says how far the search has come. A script counts as decided when all its trials are, and towards
// Scope.NextShare with the share of them that is.
func (p *Plan) Scopes() []exhaustive.Scope {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.scripts.HasPurges() {
		return nil
	}
	calls := p.scope
	calls.Trials, calls.Refusals = maps.Clone(calls.Trials), maps.Clone(calls.Refusals)
	p.listUntried(&calls)
	s, complete := exhaustive.Scope{Theme: callsTheme, Calls: &calls}, true
	for length, subjects := range p.subjects {
		if len(subjects) == 0 && s.Steps == 0 {
			continue // no script is this short, so there is no progress to report
		}
		share, open := 0.0, false
		for _, subject := range subjects {
			if share, open = share+float64(subject.decided)/float64(subject.decided+subject.open), open || subject.open > 0; subject.traced {
				s.Scripts++
			}
		}
		if complete && !open {
			s.Steps = length
		} else if complete {
			s.NextShare, complete = share/float64(len(subjects)), false
		}
	}
	return []exhaustive.Scope{s}
}

// listUntried describes the trials that the plan knows and has not run, and the scripts whose trials it does not know yet.
func (p *Plan) listUntried(scope *exhaustive.CallScope) {
	counts, sites := map[*fault.Fault]int{}, map[*fault.Fault]map[*site]bool{}
	for _, t := range p.trials {
		f, n := t.fault, 1
		if t.isTrace() && t.expanded {
			f, n = p.crash(t.site), len(t.pending)
		}
		switch {
		case t.played:
		case t.isTrace() && !t.expanded:
			scope.Unrecorded++
		case f != nil && n > 0:
			if sites[f] == nil {
				sites[f] = map[*site]bool{}
			}
			counts[f] += n
			sites[f][t.site] = true
		}
	}
	for _, f := range p.scripts.Faults {
		names := map[string]bool{}
		for s := range sites[f] {
			names[s.name()] = true
		}
		if len(names) > 0 {
			scope.Untried = append(scope.Untried, exhaustive.Untried{Fault: f.Name, Trials: counts[f], Requests: slices.Sorted(maps.Keys(names))})
		}
	}
	if listed := len(p.subjects) - 1; listed < p.scripts.Steps && !p.onlyRaces() {
		scope.Unlisted = listed + 1
	}
}

// Neighbours reports whether two open cases have the same fault at the same call, or at adjacent calls of one trace.
func (p *Plan) Neighbours(a, b *exhaustive.Case) bool {
	t, other := p.trialOf(a), p.trialOf(b)
	if t == nil || other == nil || t.fault != other.fault || len(t.calls) == 0 || len(other.calls) == 0 {
		return false
	}
	return t.calls[0] == other.calls[0] || t.site == other.site && max(t.place-other.place, other.place-t.place) <= 1
}
