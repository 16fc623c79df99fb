package crashstate

import (
	"fmt"
	"math/bits"
	"slices"
	"time"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/powerfs"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/operation"
)

// The window of a race usually spans several calls. Each pair therefore first has its middle call held, and each
// further rank halves the distance between the calls that have been held. It also adds a call at each end, which a
// lock is most likely to leave out. These reasons add their delays.
const (
	delayUnrelated = 3 // the sides work on different things
	delayAfter     = 2 // the call is held after its effect, which often equals holding the next one before
	delaySkew      = 4 // no call is held, so the race depends on luck
	delayRaceShape = 4 // the topic has unusual settings; each further shape adds one

	// raceLength is the length at which races count among the scripts. Longer searches add the shapes.
	raceLength = 2
)

// skews are the times by which the second side of a pair follows the first if no call is held.
var skews = []time.Duration{200 * time.Microsecond, 0, time.Millisecond}

// pair is a race between the request of a site and a second side.
type pair struct {
	second side
	rank   int
	// required is set if a pass needs one of the pair's trials.
	required bool
}

// raceTopics returns the topics on which races run, the plainest first.
func (p *Plan) raceTopics() []exhaustive.Topic {
	o := p.scripts
	topics := slices.Concat([]exhaustive.Topic{o.Lifecycle}, o.LifecycleShapes)
	if o.Lifecycle.Profile.Semantics == "" || o.Nodes > 1 && o.Lifecycle.Faultless {
		topics = slices.Concat([]exhaustive.Topic{o.Default}, o.Shapes)
	}
	if o.Steps <= raceLength {
		return topics[:1]
	}
	return append(topics[:1], slices.DeleteFunc(topics[1:], func(t exhaustive.Topic) bool {
		return t.Large() || t.Profile.Has(adapter.CumulativeAcks) || t.Profile.RefusesPurges
	})...)
}

// listRaces adds a subject for each request that can be the first side of a race. Its site gets a trace, which is a
// hold without a call.
func (p *Plan) listRaces(length int) {
	role, listed := fault.All, 0
	if p.scripts.Nodes > 1 {
		role = fault.Leader
	}
	for shape, t := range p.raceTopics() {
		sides, rank := sidesOf(&t), requiredRank+1+min(shape, 1)*delayRaceShape+max(shape-1, 0)
		for _, first := range sides {
			if listed++; len(first) > 1 || listed%p.scripts.Shard.Count != p.scripts.Shard.Number%p.scripts.Shard.Count {
				continue
			}
			of := &subject{Purging: exhaustive.Purging{Topic: &t, Theme: shortscript.Faults, Length: length, Purge: first[0]}}
			s := &site{subject: of, role: role, before: beforeRace(&t), request: first[0], window: p.Window}
			for _, second := range sides {
				if first.races(second) && first.related(second) {
					s.pairs = append(s.pairs, &pair{second: second, rank: rank, required: shape == 0})
				} else if first.races(second) {
					s.pairs = append(s.pairs, &pair{second: second, rank: rank + delayUnrelated})
				}
			}
			if s.pairs == nil {
				continue
			}
			if p.subjects[length] = append(p.subjects[length], of); p.OnlySkews {
				p.addSkews(s, 0)
			} else {
				p.addRace(&trial{site: s, rank: rank}, shape == 0, append(s.withHold(fault.Target{}), heal))
			}
		}
	}
}

// withHold returns the steps up to the site's request, with a hold of one of its calls.
func (s *site) withHold(target fault.Target) []script.Step {
	target.Window = s.window
	return s.withFault(fault.HoldCall, target)
}

// addRace queues a trial. Unless it is a trace, its steps are followed by those that show the harm of a race.
func (p *Plan) addRace(t *trial, required bool, steps []script.Step) {
	if required {
		t.require()
	}
	if t.pair == nil && required {
		p.tracing[t.site] = true
	} else if t.pair != nil {
		if steps = append(steps, catchUp, read, appendTo(t.Topic, 0, "last")); p.Restart != nil && !t.Topic.Faultless {
			steps = append(steps, script.Step{Verb: p.Restart.Verb, Role: fault.All})
		}
	}
	p.waiting.add(p.newCase(t, (&script.Script{Steps: steps}).Renamed().Steps), t.rank)
}

func (p *Plan) addSkews(s *site, delay int) {
	for _, pair := range s.pairs {
		for i, skew := range skews {
			if second := pair.second.asSecond(s.Topic); second[0].IsRequest() {
				second[0].Races, second[0].Delay = true, skew
				t := &trial{site: s, pair: pair, rank: pair.rank + delay + i, fault: fault.HoldCall}
				p.addRace(t, p.OnlySkews && pair.required && i == 0, slices.Concat(s.before, []script.Step{s.request}, second))
			}
		}
	}
}

// addHolds adds the trials that hold each of a site's calls for each of its pairs.
func (p *Plan) addHolds(s *site, calls []powerfs.Selector) {
	s.hit = map[powerfs.Selector]bool{}
	for i, call := range calls {
		s.hit[call] = false
		depth := min(bits.Len(uint(len(calls)))-1-bits.TrailingZeros(uint(i+1)), 1+min(i, len(calls)-1-i))
		for _, pair := range s.pairs {
			add := func(after bool, delay int) {
				t := &trial{site: s, pair: pair, rank: pair.rank + delay, fault: fault.HoldCall, calls: calls[i : i+1], place: i}
				steps := slices.Concat(s.withHold(fault.Target{Selector: call, After: after}), pair.second.asSecond(s.Topic))
				p.addRace(t, pair.required && delay == 0, append(steps, read, heal))
			}
			if add(false, depth); powerfs.SuspendsAfter(call.Kind) {
				add(true, depth+delayAfter)
			}
		}
	}
	p.scope.Seen += len(s.hit)
}

// raced takes the run of a trial whose site has pairs. The caller holds the lock.
func (p *Plan) raced(t *trial, r *Run) {
	delete(p.tracing, t.site)
	hold := slices.IndexFunc(r.Events, func(e fault.Event) bool { return e.Fault == fault.HoldCall.Name })
	switch {
	case t.pair == nil && hold >= 0 && !t.expanded:
		t.expanded = true
		p.addHolds(t.site, script.Selectors(r.Events[hold].DiskCalls(), r.Topic.Name))
		p.addSkews(t.site, delaySkew)
	case hold >= 0:
		t.overlap = r.Events[hold].Overlap
	case t.pair != nil && t.calls == nil && r.overlaps(len(t.before)):
		t.overlap = fault.Waited
	}
}

// overlaps reports whether the requests of a step and of the next one were in flight at the same time.
func (r *Run) overlaps(step int) bool {
	ops := slices.DeleteFunc(r.Operations(), func(o operation.Op) bool {
		own := script.StepOf(r.Played, o.Line)
		return own != step && own != step+1 || !o.HasAnswer()
	})
	return len(ops) == 2 && ops[0].Call < ops[1].Return && ops[1].Call < ops[0].Return
}

// countRace adds a decided trial of a pair to the evidence. The caller holds the lock.
func (p *Plan) countRace(t *trial) {
	switch races := &p.scope.Races; {
	case t.overlap == "":
		races.Apart++
	case t.calls == nil:
		races.Skewed++
	case t.overlap == fault.Overtook:
		races.Overtook++
	default:
		races.Waited++
	}
}

// missingOverlap describes the evidence that a search for races lacks, or returns nil.
func (p *Plan) missingOverlap() []string {
	races := p.scope.Races
	if !p.asked(fault.HoldCall) || races.Overtook+races.Waited > 0 || p.OnlySkews && races.Skewed > 0 {
		return nil
	}
	return []string{fmt.Sprintf("a trial of %s in which the two requests overlapped", fault.HoldCall.Name)}
}
