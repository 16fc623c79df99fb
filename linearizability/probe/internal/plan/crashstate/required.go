package crashstate

import (
	"fmt"
	"slices"

	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
)

// A time limit can end a search anywhere, so a pass is worth only as much as the trials that it requires. Those are:
//
//   - For one script of each kind of removal: every crash state, and one error of each call. That includes the calls
//     that come long after the reply.
//   - For the main subjects: every crash state, and every error of each call, at all their sites. These are the
//     removal with each sequel, the writes before it, the appends and the read after it, and the recoveries.
//   - For races: every hold of one removal beside each other request, in both orders. Each further pair that works on
//     the same data has its middle call held.

// isRequired reports whether a pass needs the site's trials.
func (s *site) isRequired() bool {
	return s.main || s.Example && (s.variant == "" || s.variant == lookoutVariant)
}

// requiresState reports whether a pass needs a crash state of the site that no earlier trace of it has met. A subject
// has a recovery for each call of its removal. Most of them make the same calls, so a description counts only once.
func (s *site) requiresState(description string) bool {
	if !s.isRequired() || !s.recovery {
		return s.isRequired()
	}
	key := s.kind() + description
	first := !s.recoveryStates[key]
	s.recoveryStates[key] = true
	return first
}

// requiresFailure reports whether a pass needs the trial in which a call of the site has its nth error, with an ending.
func (s *site) requiresFailure(n int, then ending) bool {
	switch {
	case !s.isRequired():
		return false
	case !s.main:
		return n == 0 && then.delay == 0
	case s.variant == recreationVariant && !s.store: // a new topic has many files, and each trial needs its own broker
		return n == 0
	}
	return true
}

// Missing describes what a pass needs and does not have yet: the required trials that are not decided, which Next
// hands out first, and then a trial of each fault and a call to put it at.
func (p *Plan) Missing() (missing []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.listDue()
	if p.scripts.Steps < exhaustive.ExampleSteps && !p.onlyRaces() {
		missing = append(missing, fmt.Sprintf("the removal of a message, which needs %d steps", exhaustive.ExampleSteps))
	}
	for _, t := range p.trials {
		if !t.required {
			continue
		}
		for _, f := range p.scripts.Faults {
			if f == t.fault || t.isTrace() && f == p.crash(t.site) || t.fault == nil && t.failsCalls && f.FailsCall {
				missing = append(missing, t.name()+" with "+f.Name)
			}
		}
	}
	if missing != nil {
		return slices.Compact(slices.Sorted(slices.Values(missing)))
	}
	if p.scope.Seen == 0 && p.Store {
		return []string{"a call to the store (the broker must reach it at {store})"}
	} else if p.scope.Seen == 0 && !p.asked(fault.Kill) && !p.OnlySkews {
		return []string{"a call in the data directory (the broker may keep its data elsewhere, or write it later)"}
	}
	for _, f := range p.scripts.Faults {
		if p.scope.Trials[f.Name] == 0 {
			missing = append(missing, "a trial of "+f.Name)
		}
	}
	if missing == nil {
		return p.missingOverlap()
	}
	return missing
}

// RequiredLeft reports whether Next has a required case to hand out. A running one may add further ones.
func (p *Plan) RequiredLeft() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.listDue()
	return !p.required.empty()
}

// Requires reports whether a pass needs an open case.
func (p *Plan) Requires(c *exhaustive.Case) bool { return p.trialOf(c).required }
