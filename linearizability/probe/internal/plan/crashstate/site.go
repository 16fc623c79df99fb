package crashstate

import (
	"fmt"
	"slices"
	"time"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/operation"
)

const (
	// recoverySteps is the length of the longest scripts whose recovery gets faults too.
	recoverySteps = 2
	// The first minAppends appends after a purge get faults. Those up to maxAppends get them if they make other calls
	// than the ones before, as a segment roll does.
	minAppends, maxAppends = 2, 8
	// A few traces look for later calls. They last lookoutFactor windows, but at most maxLookout longer than one.
	lookoutFactor, maxLookout = 10, 10 * time.Second
)

var (
	heal      = script.Step{Verb: script.Heal}
	read      = script.Step{Verb: script.Read}
	catchUp   = script.Step{Verb: script.CatchUp}
	writeBack = script.Step{Verb: script.WriteBack}
	killAll   = script.Step{Verb: fault.Kill.Verb, Role: fault.All}
	dropAll   = power(fault.All, powerfs.State{Rule: powerfs.KeepNone})
	keepsAll  = power(fault.All, powerfs.State{Rule: powerfs.KeepAll})
)

func power(role fault.Role, state powerfs.State) script.Step {
	return script.Step{Verb: fault.Power.Verb, Role: role, Target: fault.Target{State: state}}
}

// sequel says what follows the restart on a crash state. Each has an append and a second crash, because a
// recovery may leave something behind that only the next one acts on.
type sequel int

const (
	thenKill  sequel = iota // the cheapest: it needs no FUSE, and its final reads are brief
	thenRetry               // the client also reads in every way, and sends its purge again
	thenPower               // the power fails again, both before and after the append
	thenOther               // the client sends a different removal, which meets what the first has left behind
)

// site is a request or a recovery whose calls a trace records.
type site struct {
	*subject
	role fault.Role
	rank int
	// before holds the steps that precede the request. If recovery is set, the site is a restart after those steps.
	before   []script.Step
	request  script.Step
	recovery bool
	// variant names the site among those of its script. It is empty for the first.
	variant string
	// harmsDisk is set if the site gets power losses and failed calls, and not kills. An adapter configures the broker
	// to fsync only under the former, so they need separate traces.
	harmsDisk bool
	// store is Plan.Store.
	store bool
	// failsCalls is set if its calls are also made to fail.
	failsCalls bool
	sequel     sequel
	// window is as in fault.Target.
	window time.Duration
	// appends counts the appends after the purge, up to and including the request. The sites of those appends
	// share appendCalls, which describes the calls that each has made.
	appends     int
	appendCalls map[string]bool
	// pairs is nil unless the request is the first side of races. The site then gets no other fault.
	pairs []*pair

	// expanded is set once a trace has added the site's trials.
	expanded bool
	// late is set if calls follow the reply, and redundant if the site adds nothing to the others of its script.
	late, redundant bool
	// confined is set if each call has the topic's name in its path. Before the first trace, that is a guess.
	confined bool
	// hit holds the site's calls, and says whether a trial has been decided for each.
	hit map[powerfs.Selector]bool
	// booted holds the keys of the crash states that have been handed out, and pending those of the others.
	booted  map[string]bool
	pending map[string]novelty
	// requiredStates holds the keys of the pending states that a pass needs.
	requiredStates map[string]bool
}

// kind is equal for the sites of different scripts whose calls run the same code of the broker.
func (s *site) kind() string { return fmt.Sprint(s.Topic.Settings, s.role, s.variant, s.harmsDisk) }

// name describes the site for users.
func (s *site) name() string {
	if s.recovery {
		return "recovery"
	}
	return s.request.Kind()
}

// crash returns the fault whose crash states or races the site gets, or nil.
func (p *Plan) crash(s *site) *fault.Fault {
	if s.pairs != nil {
		return fault.HoldCall
	} else if !s.harmsDisk {
		return fault.KillCall
	} else if p.asked(fault.PowerCall) && s.variant != readVariant {
		return fault.PowerCall
	}
	return nil
}

// firstSites returns the sites of a script's purge. The disks are written back before it, so that what its earlier
// requests left unsynced hides no other bug.
func (p *Plan) firstSites(s *subject, role fault.Role, rank int) (sites []*site) {
	first := site{subject: s, role: role, rank: rank, before: p.writtenBack(s.Before), request: s.Purge, window: p.Window, confined: true, store: p.Store}
	if p.asked(fault.PowerCall) || p.asked(fault.ErrorCall) {
		harming := first
		harming.harmsDisk, harming.failsCalls = true, p.asked(fault.ErrorCall)
		sites = append(sites, &harming)
	}
	if p.asked(fault.KillCall) {
		sites = append(sites, &first)
	}
	return sites
}

// writtenBack returns some steps, after which all that they have written is durable.
func (p *Plan) writtenBack(steps []script.Step) []script.Step {
	if p.Store {
		return steps
	}
	return append(slices.Clip(steps), writeBack)
}

// newTrace returns the case that records a site's calls, and then boots its crash states up to a novelty.
func (p *Plan) newTrace(s *site, rank int, tier novelty) *exhaustive.Case {
	return p.newCase(&trial{site: s, rank: rank, tier: tier}, s.traceSteps())
}

// traceSteps returns the script of a trace, which is played only to the end of that trace. Its last step makes the
// adapter configure the broker as for the trials.
func (s *site) traceSteps() []script.Step {
	end := killAll
	if s.harmsDisk && !s.store {
		end = keepsAll
	}
	return append(s.withFault(fault.TraceCalls, fault.Target{}), end)
}

// withFault returns the steps up to the site's request, with a fault at one of its calls.
func (s *site) withFault(f *fault.Fault, target fault.Target) []script.Step {
	if target.Recovery = s.recovery; f.Traces || s.late && s.window > fault.QuietInTrace {
		target.Window = s.window
	}
	steps := append(slices.Clone(s.before), script.Step{Verb: f.Verb, Role: s.role, Target: target})
	if s.recovery {
		return steps
	}
	return append(steps, s.request)
}

// completed returns the steps up to the last call of the site.
func (s *site) completed() []script.Step {
	steps := slices.Clone(s.before)
	switch {
	case !s.recovery:
		steps = append(steps, s.request)
	case slices.ContainsFunc(steps, func(step script.Step) bool { return step.IsFault() }):
		steps = append(steps, heal)
	default:
		steps = append(steps, killAll, heal)
	}
	if s.late {
		steps = append(steps, script.Step{Verb: script.Wait, Delay: max(s.window, fault.QuietInTrace)})
	}
	return steps
}

// retry returns the step that sends the purge again. A rollup cannot be, because its message needs a new name.
func (s *site) retry() script.Step {
	if s.Purge.Verb == operation.Append {
		return read
	}
	return s.Purge
}

// afterCrash returns the steps of the site's sequel.
func (s *site) afterCrash() []script.Step {
	switch last := s.Append(s.appends); s.sequel {
	case thenRetry:
		return []script.Step{heal, read, s.retry(), last, killAll}
	case thenOther:
		next, other := s.Append(s.appends+1), s.retry()
		if other.At.Message != "" {
			other.At = script.Reference{Message: next.Ask.Payloads[0]}
		}
		return []script.Step{heal, last, next, other, killAll}
	case thenPower:
		return []script.Step{heal, read, dropAll, heal, read, last, dropAll}
	default:
		return []script.Step{heal, last, killAll}
	}
}
