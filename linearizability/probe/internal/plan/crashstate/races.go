package crashstate

import (
	"fmt"
	"math/bits"
	"slices"
	"time"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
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
	delayAgain     = 2 // both sides are sent again, which destroys evidence for the restart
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
	// required is set if a pass needs one of the pair's trials, and eachCall if it needs a hold of each call.
	required, eachCall bool
}

// raceTopics returns the topics on which races run, the plainest first.
func (p *Plan) raceTopics() []exhaustive.Topic {
	o := p.scripts
	topics := slices.Concat([]exhaustive.Topic{o.Lifecycle}, o.LifecycleShapes)
	if o.Lifecycle.Profile.Semantics == "" || o.Nodes > 1 && o.Lifecycle.Faultless {
		topics = slices.Concat([]exhaustive.Topic{o.Default}, o.Shapes)
	}
	if o.Steps <= raceLength {
		topics = topics[:1]
	}
	return slices.Concat(topics[:1], o.RaceShapes, slices.DeleteFunc(topics[1:], func(t exhaustive.Topic) bool {
		return t.Large() || t.Profile.Has(adapter.CumulativeAcks) || t.Profile.RefusesPurges
	}))
}

// listRaces adds a subject for each request that can be the first side of a race. Its site gets a trace, which is a
// hold without a call.
func (p *Plan) listRaces(length int) {
	listed := 0
	for shape, t := range p.raceTopics() {
		if shape <= len(p.scripts.RaceShapes) {
			shape = 0 // its races are those of a further side
		}
		sides := sidesOf(&t)
		if shape == 0 && t.Profile.Has(adapter.Recreate) {
			p.leaveOut("the races of a topic's deletion, which no request can overlap on this target")
		}
		for _, first := range sides {
			listed++
			if len(first) > 1 || listed%p.scripts.Shard.Count != p.scripts.Shard.Number%p.scripts.Shard.Count {
				continue
			}
			for _, role := range p.heldRoles(first) {
				of := &subject{Purging: exhaustive.Purging{Topic: &t, Theme: shortscript.Faults, Length: length, Purge: first[0]}}
				p.addPairs(&site{subject: of, role: role, before: beforeRace(&t), request: first[0], window: p.Window}, sides, shape)
			}
		}
	}
}

// heldRoles returns the nodes on which a side is held. A follower is held only while it applies a removal.
func (p *Plan) heldRoles(first side) []fault.Role {
	switch {
	case p.scripts.Nodes == 1:
		return []fault.Role{fault.All}
	case first.removes() && !p.OnlySkews && p.scripts.Nodes > 2:
		return []fault.Role{fault.Leader, fault.Follower}
	}
	return []fault.Role{fault.Leader}
}

// addPairs pairs a site with the sides that can race it, and queues its trace. shape is 0 for the plainest topic.
func (p *Plan) addPairs(s *site, sides []side, shape int) {
	first, rank := side{s.request}, rankPerStep*raceLength+min(shape, 1)*delayRaceShape+max(shape-1, 0)
	main := slices.IndexFunc(sides, func(s side) bool { return s[0].Removes() })
	isMain := func(s side) bool { return main >= 0 && s[0].String() == sides[main][0].String() }
	for _, second := range sides {
		related := first.related(second)
		if s.role == fault.Follower { // the leader orders the requests, so what matters is that it goes on
			related = second[0].Verb == operation.Append
		}
		switch {
		case !first.races(second, s.Topic) || s.role == fault.Follower && !second[0].Writes():
		case shape == 0 && s.role != fault.Follower && (isMain(first) || isMain(second)):
			s.pairs = append(s.pairs, &pair{second: second, rank: rank, required: true, eachCall: true})
		case related:
			s.pairs = append(s.pairs, &pair{second: second, rank: rank, required: shape == 0})
		default:
			s.pairs = append(s.pairs, &pair{second: second, rank: rank + delayUnrelated})
		}
	}
	if s.pairs == nil {
		return
	}
	if p.subjects[s.Length] = append(p.subjects[s.Length], s.subject); p.OnlySkews {
		p.addSkews(s, 0)
	} else {
		p.addRace(&trial{site: s, rank: rank}, shape == 0, append(s.withHold(fault.Target{}), heal))
	}
}

// withHold returns the steps up to the site's request, with a hold of one of its calls.
func (s *site) withHold(target fault.Target) []script.Step {
	target.Window = s.window
	return s.withFault(fault.HoldCall, target)
}

// addRace queues a trial. Unless it is a trace, its steps are followed by those that show the harm of a race.
func (p *Plan) addRace(t *trial, required bool, steps []script.Step) {
	t.required = required
	if t.pair == nil && required {
		p.tracing[t.site] = true
	} else if t.pair != nil {
		if t.role == fault.Follower {
			steps = append(steps, script.Step{Verb: script.Elect})
		}
		if steps = append(steps, catchUp, read); t.again {
			steps = slices.Concat(steps, side{t.request}.again(t.Topic, "first_again"), t.pair.second.again(t.Topic, "second_again"))
		}
		if steps = append(steps, appendTo(t.Topic, 0, "last")); p.Restart != nil && !t.Topic.Faultless {
			steps = append(steps, script.Step{Verb: p.Restart.Verb, Role: fault.All})
		}
	}
	p.enqueue(p.newCase(t, (&script.Script{Steps: steps}).Renamed().Steps))
}

func (p *Plan) addSkews(s *site, delay int) {
	for _, pair := range s.pairs {
		for i, skew := range skews {
			if second := pair.second.asSecond(s.Topic); second[0].IsRequest() && s.role != fault.Follower {
				second[0].Races, second[0].Delay = true, skew
				t := &trial{site: s, pair: pair, rank: pair.rank + delay + i, fault: fault.HoldCall, again: skew == 0}
				p.addRace(t, p.OnlySkews && pair.required && (i == 0 || t.again), slices.Concat(s.before, []script.Step{s.request}, second))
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
			add := func(after, again bool, delay int) {
				t := &trial{site: s, pair: pair, rank: pair.rank + delay, fault: fault.HoldCall, calls: calls[i : i+1], place: i, again: again}
				steps := slices.Concat(s.withHold(fault.Target{Selector: call, After: after}), pair.second.asSecond(s.Topic))
				p.addRace(t, pair.required && depth == 0 && !after || pair.eachCall && !again, append(steps, read, heal))
			}
			add(false, false, depth)
			if powerfs.SuspendsAfter(call.Kind) {
				add(true, false, depth+delayAfter)
			}
			add(false, true, depth+delayAgain)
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
		p.noteUnreachedCalls(&r.Events[hold])
		p.addHolds(t.site, script.Selectors(r.Events[hold].DiskCalls(), r.Topic.Name))
		p.addSkews(t.site, delaySkew)
	case hold >= 0:
		t.overlap = r.Events[hold].Overlap
		t.elected = slices.ContainsFunc(r.Events, func(e fault.Event) bool { return e.Fault == fault.Elect && e.Effect })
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
	races := &p.scope.Races
	if t.role == fault.Follower {
		races.Followers++
	}
	if t.elected {
		races.Elected++
	}
	switch {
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
