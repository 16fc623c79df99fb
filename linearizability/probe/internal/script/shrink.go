package script

import (
	"context"
	"maps"
	"slices"

	"purgelab/linearizability/internal/ddmin"
	"purgelab/model/operation"
)

const (
	// maxTries bounds how often Shrink tries each candidate.
	maxTries = 12
	// wholePoll is a message limit large enough for one poll to replace several.
	wholePoll = 100
)

// Shrinker makes a short script from a failing history by replaying parts of it.
type Shrinker struct {
	// Fails replays a script once, and reports whether it shows the violation.
	Fails func(context.Context, *Script) bool
	// FailEach, if not nil, is Fails for scripts with equal FaultSteps, which share their brokers.
	FailEach func(context.Context, []*Script) []bool
	// Jobs is the number of replays at a time.
	Jobs int
	// FixedNodes keeps the number of nodes.
	FixedNodes bool

	tries int
}

// Reproduce takes a script of all the steps of a failed history, and looks for a part of it that
// shows the violation when replayed. It returns nil if it finds none. The slice cited holds the
// numbers of the history lines that are evidence of the violation.
//
// The cheapest candidates come first (one node, no faults, few steps). Each is tried once per
// round, in case the violation depends on timing.
func (k *Shrinker) Reproduce(ctx context.Context, whole *Script, cited []int, rounds int) *Script {
	starts := k.starts(whole, cited)
	for round := range rounds {
		search := k.search(whole, 1)
		if search.First(ctx, len(starts), func(i int) *Script { return starts[i] }) >= 0 {
			k.tries = min(1+3*round, maxTries)
			if slices.ContainsFunc(search.Best.Steps, func(s Step) bool { return s.Races }) {
				k.tries = max(k.tries, 4) // the sequential candidates passed, so timing matters
			}
			return search.Best
		}
		if ctx.Err() != nil {
			break
		}
	}
	return nil
}

func (k *Shrinker) starts(whole *Script, cited []int) (starts []*Script) {
	isCited := func(s Step) bool { return s.IsRequest() && slices.Contains(cited, s.Line) }
	writes := whole.filter(func(_ int, s *Step) bool { return !s.isRead() || isCited(*s) })
	// A fault can do its damage to writes that the explanation does not mention.
	first := max(slices.IndexFunc(writes.Steps, isCited), 0)
	lastFault := len(writes.Steps)
	for i := range writes.Steps {
		if writes.Steps[i].IsFault() {
			lastFault = i
		}
	}
	explanation := writes.filter(func(i int, s *Step) bool { return isCited(*s) || i > first && !s.IsRequest() && s.Verb != Wait })
	recent := writes.filter(func(i int, _ *Step) bool { return i >= min(first, lastFault)-20 })
	// Most bugs of recovery need only appends, purges and one fault.
	log := writes.filter(func(i int, s *Step) bool {
		return s.Verb == operation.Append || s.isPurge() || isCited(*s) || s.ofFault() && i >= lastFault
	}).sequential().onAllNodes()
	add := func(s *Script) {
		if s != nil && len(s.Steps) > 0 && !slices.ContainsFunc(starts, func(other *Script) bool { return other.Key() == s.Key() }) {
			starts = append(starts, s)
		}
	}
	faultless := func(s *Script) *Script { return s.filter(func(_ int, step *Step) bool { return !step.ofFault() }) }
	if !k.FixedNodes {
		add(faultless(recent).sequential().OnOneNode())
		add(faultless(writes).sequential().OnOneNode())
		add(log.OnOneNode())
	}
	for _, s := range []*Script{
		explanation.sequential().onAllNodes(), log.lastSteps(8), log.lastSteps(24), log,
		recent.sequential(), writes.sequential(), writes.purgesFirst(), recent, whole,
	} {
		add(s)
	}
	return starts
}

func (s *Script) lastSteps(n int) *Script {
	return s.filter(func(i int, _ *Step) bool { return i >= len(s.Steps)-n })
}

func (k *Shrinker) search(first *Script, tries int) *ddmin.Search[*Script] {
	search := &ddmin.Search[*Script]{Jobs: k.Jobs, Fails: func(ctx context.Context, s *Script) (bool, error) {
		for range tries {
			if len(s.Steps) > 0 && ctx.Err() == nil && k.Fails(ctx, s) {
				return true, nil
			}
		}
		return false, nil
	}}
	_ = search.Start(first, "", "") // cannot fail without a state file
	return search
}

// Shrink returns the smallest failing script that it finds before ctx is done. It starts from
// the result of Reproduce.
func (k *Shrinker) Shrink(ctx context.Context, s *Script) *Script {
	search := k.search(s, k.tries)
	try := func(change func(*Script) *Script) {
		search.Try(ctx, func(s *Script) *Script {
			if c := change(s); c != nil && c.Key() != s.Key() {
				return c
			}
			return nil
		})
	}
	steps := func(s *Script) int { return len(s.Steps) }
	for before := ""; search.Best.Key() != before && search.Active(ctx); {
		before = search.Best.Key()
		try(func(s *Script) *Script { return s.filter(func(_ int, step *Step) bool { return !step.ofFault() }) })
		if !k.FixedNodes {
			try((*Script).OnOneNode)
		}
		try((*Script).onAllNodes)
		try((*Script).sequential)
		try((*Script).purgesFirst)
		try((*Script).WithoutProducerTimes)
		try(func(s *Script) *Script { return s.withoutSettings(slices.Collect(maps.Keys(s.Settings))...) })
		for _, kind := range search.Best.kinds() {
			try(func(s *Script) *Script { return s.filter(func(_ int, step *Step) bool { return step.kind() != kind }) })
		}
		try((*Script).WithWholePolls)
		search.RemoveChunks(ctx, steps, func(s *Script, from, to int) *Script {
			return s.filter(func(i int, _ *Step) bool { return i < from || i >= to })
		})
		for _, name := range slices.Sorted(maps.Keys(search.Best.Settings)) {
			try(func(s *Script) *Script { return s.withoutSettings(name) })
		}
		for _, simplify := range simplifications {
			search.TryEach(ctx, steps, func(s *Script, i int) *Script { return s.withStep(i, simplify) })
		}
		try((*Script).merged)
		search.RemoveChunks(ctx, func(s *Script) int { return len(s.messages()) }, (*Script).withoutMessages)
	}
	return search.Best
}

// kinds lists the kinds of step that the script has more than once, except appends.
func (s *Script) kinds() (kinds []string) {
	counts := map[string]int{}
	for i := range s.Steps {
		kind := s.Steps[i].kind()
		counts[kind]++
		if counts[kind] == 2 && kind != operation.Append && kind != Heal {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

func (s *Script) withoutSettings(names ...string) *Script {
	c := s.clone()
	for _, name := range names {
		delete(c.Settings, name)
	}
	return c
}

// WithoutProducerTimes returns the script with appends that leave their timestamps to the clock. Only then can a
// script do without the setting that allows such timestamps.
func (s *Script) WithoutProducerTimes() *Script {
	c := s.clone()
	for i := range c.Steps {
		if step := &c.Steps[i]; step.Verb == operation.Append {
			step.Ask.Timestamp = nil
		}
	}
	return c
}

// WithWholePolls returns the script with polls that take all that a consumer has yet to get.
func (s *Script) WithWholePolls() *Script {
	c := s.clone()
	for i := range c.Steps {
		if c.Steps[i].isPull() {
			c.Steps[i].Ask.Max = new(uint32(wholePoll))
		}
	}
	return c
}

// simplifications each make a step simpler, or return false if they do not apply to it.
var simplifications = []func(*Step) bool{
	func(s *Step) bool {
		applies := s.IsFault() && s.Fault().Simpler != nil
		if applies {
			s.Verb = s.Fault().Simpler.Verb
		}
		return applies
	},
	func(s *Step) bool {
		applies := s.Races
		s.Races, s.Delay = false, 0
		return applies
	},
	func(s *Step) bool { // drop arguments of a purge
		applies := s.Verb == operation.Purge && s.Ask.Subject != ""
		s.Ask.Subject = ""
		return applies
	},
	func(s *Step) bool {
		applies := s.Verb == operation.Purge && (s.Ask.At != nil || s.Ask.Keep != nil)
		s.Ask.At, s.At, s.Ask.Keep = nil, Reference{}, nil
		return applies
	},
	func(s *Step) bool {
		applies := s.Ask.Keep != nil && *s.Ask.Keep > 1
		s.Ask.Keep = new(uint32(1))
		return applies
	},
	func(s *Step) bool { // move a position closer to the message that it refers to
		applies := s.At.Offset > 1 || s.At.Offset < 0
		s.At.Offset = max(min(s.At.Offset, 1), 0)
		return applies
	},
}
