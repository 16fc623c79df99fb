package script

import (
	"context"
	"maps"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/fault"
	"purgelab/model/operation"
)

// sharedDelay is about the longest time by which a fault follows the last request of a script, if that
// script shares its broker with others.
const sharedDelay = 3 * time.Second

// trimmedMessages is the largest number of messages from which Trim tries to remove some.
const trimmedMessages = 32

// Trim takes a short script that failed while it shared its broker with others, and removes the nodes,
// faults, settings, steps and messages that its failure does not need. It needs far fewer replays than Shrink,
// because it changes no argument. It returns nil if the script does not fail in rounds replays alone.
func (k *Shrinker) Trim(ctx context.Context, s *Script, rounds int) *Script {
	// One node needs no elections, so its replays are far quicker.
	if single := s.forOneNode(); !k.FixedNodes && s.Nodes > 1 && single != nil && len(single.Steps) > 0 && k.Fails(ctx, single) {
		if trimmed := k.Trim(ctx, single, rounds); trimmed != nil {
			return trimmed
		}
	}
	if s.Transfers() && s.CanShare() && k.FailEach != nil {
		return k.trimTransfer(ctx, s, rounds)
	}
	faultless := s.faultless()
	prompt := s.filter(func(i int, _ *Step) bool { return !s.idles(i) })
	starts := []*Script{faultless, s.hurried(), prompt, s, s.delayed()}
	if !k.FixedNodes && s.Nodes > 1 {
		starts = slices.Insert(starts, 0, faultless.OnOneNode())
	}
	if s.NamesFault() {
		starts = append([]*Script{faultless}, s.plainerFaults()...)
	}
	search := k.search(s, 1)
	anyFails := func(scripts []*Script) bool {
		return search.First(ctx, len(scripts), func(i int) *Script { return scripts[i] }) >= 0
	}
	// The last two keep their pauses, and would hold up the replays that ran in parallel with them.
	quick, slow := starts[:len(starts)-2], starts[len(starts)-2:]
	for round := 1; !anyFails(quick) && !anyFails(slow); round++ {
		if round == rounds || ctx.Err() != nil {
			return nil
		}
		search = k.search(s, round+1) // the failure depends on timing
	}
	// The steps after a race go first, because each may wait long for a broker that the race has damaged.
	if hold := slices.IndexFunc(search.Best.Steps, func(step Step) bool { return step.Holds() }); hold >= 0 {
		search.Try(ctx, func(s *Script) *Script { return s.Keep(func(i int) bool { return i < s.RaceEnd(hold) }) })
	}
	if !k.FixedNodes && search.Best.Nodes > 1 {
		search.Try(ctx, (*Script).OnOneNode)
	}
	for _, simplify := range []func(*Script) *Script{(*Script).WithoutProducerTimes, (*Script).withoutRetries} {
		if simplify(search.Best).Key() != search.Best.Key() {
			search.Try(ctx, simplify)
		}
	}
	if len(search.Best.Settings) > 0 {
		search.Try(ctx, func(s *Script) *Script { return s.withoutSettings(slices.Collect(maps.Keys(s.Settings))...) })
	}
	search.TryEach(ctx, func(s *Script) int { return len(s.Steps) }, (*Script).withoutStep)
	if search.Best.Messages() == 0 && search.Best.Steps[0].Verb != Read { // a new topic may fail without any step
		search.Try(ctx, func(s *Script) *Script {
			c := s.clone()
			c.Steps = []Step{{Verb: Read}}
			return c
		})
	}
	if n := search.Best.Messages(); n <= trimmedMessages && slices.ContainsFunc(search.Best.Steps, func(step Step) bool { return len(step.Ask.Payloads) > 1 }) {
		search.RemoveChunks(ctx, (*Script).Messages, func(s *Script, from, to int) *Script {
			if to-from == s.Messages() {
				return nil
			}
			return s.withoutMessages(from, to)
		})
	}
	for _, name := range slices.Sorted(maps.Keys(search.Best.Settings)) {
		search.Try(ctx, func(s *Script) *Script { return s.withoutSettings(name) })
	}
	// A script that has lost its pause may now fail only by chance.
	best := search.Best
	if s.pauses() && !best.pauses() && !best.NamesFault() && len(best.Faults()) > 0 && !k.failsTwice(ctx, best) {
		search.Try(ctx, (*Script).delayed)
	}
	if last := len(search.Best.Steps) - 1; search.Best.NamesFault() && search.Best.Steps[last].Verb == Heal { // every script ends so
		return search.Best.withoutStep(last)
	}
	return search.Best
}

func (k *Shrinker) failsTwice(ctx context.Context, s *Script) bool {
	for range 2 {
		if !k.Fails(ctx, s) {
			return false
		}
	}
	return true
}

// faultless returns the script without its faults, pauses and reads.
func (s *Script) faultless() *Script {
	return s.hurried().withoutHolds().filter(func(_ int, step *Step) bool { return !step.ofFault() && step.Verb != Read })
}

func (s *Script) pauses() bool {
	return slices.ContainsFunc(s.Steps, func(step Step) bool { return step.Verb == Wait })
}

// idles reports whether a step is a pause that trimming may remove. One after a purge stays if
// a follower is down. Without it the purge may be late on all nodes, which is another failure.
func (s *Script) idles(i int) bool {
	outage := slices.ContainsFunc(s.Steps[:i], func(step Step) bool { return step.Role == fault.Follower && !step.AtCall() })
	return s.Steps[i].Verb == Wait && !(outage && s.Steps[i-1].isPurge())
}

// hurried returns the script without its pauses and reads, and without a heal as its last step.
func (s *Script) hurried() *Script {
	return s.filter(func(i int, step *Step) bool {
		awaitsLeader := i > 0 && s.Steps[i-1].IsFault()
		return !s.idles(i) && (step.Verb != Read || awaitsLeader || holdOf(s.Steps, i) >= 0) && (step.Verb != Heal || i < len(s.Steps)-1)
	})
}

// delayed returns the script with a pause of sharedDelay before its first fault, in place of its other
// pauses. A script without a fault ends with that pause.
func (s *Script) delayed() *Script {
	c := s.filter(func(_ int, step *Step) bool { return step.Verb != Wait })
	at := slices.IndexFunc(s.Steps, func(step Step) bool { return step.IsFault() || step.Verb == Wait })
	if at < 0 {
		at = len(c.Steps)
	}
	c.Steps = slices.Insert(c.Steps, at, Step{Verb: Wait, Delay: sharedDelay})
	return c
}

// withoutStep returns the script without one step. It returns nil if the result would have no message,
// or would send requests to a broker that is not ready.
func (s *Script) withoutStep(i int) *Script {
	step := &s.Steps[i]
	others := slices.Delete(slices.Clone(s.Steps), i, i+1)
	switch {
	case step.Verb == Wait && !s.idles(i):
		return nil
	case step.Holds(): // the requests could still race by chance
		return nil
	case step.hitsRequest() && step.Fault().KillsAtCall() && slices.ContainsFunc(others[i:], func(o Step) bool { return o.Target.Recovery }):
		return nil // the kill that begins the recovery would race the request's late calls
	case step.Verb == Heal && i < len(others) && !others[i].IsFault() && others[i].Verb != Elect:
		return nil
	case step.Verb == Read && i > 0 && s.Steps[i-1].IsFault() && s.Steps[i-1].Role != fault.All:
		return nil
	case step.Verb == operation.Append && !slices.ContainsFunc(others, func(o Step) bool { return o.Verb == step.Verb }):
		return nil
	}
	return s.filter(func(k int, _ *Step) bool { return k != i })
}
