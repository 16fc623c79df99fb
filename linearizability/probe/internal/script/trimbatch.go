package script

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"purgelab/linearizability/probe/internal/fault"
)

// A replay with a snapshot spends many seconds on restarts and elections, however many topics share them. Such a script
// is therefore trimmed by playing many of its parts at once.

// maxParts is the number of scripts from which a batch takes no smaller ones.
const maxParts = 30

// trimTransfer is Trim for a script with a snapshot.
func (k *Shrinker) trimTransfer(ctx context.Context, s *Script, rounds int) *Script {
	var best *Script
	for starts := s.plainerOutages(); rounds > 0 && ctx.Err() == nil; {
		smallest, final := k.smallestPart(ctx, starts)
		switch {
		case final || smallest == nil && best != nil:
			return cmp.Or(smallest, best)
		case smallest == nil:
			rounds--
		default:
			best, starts = smallest, []*Script{smallest}
		}
	}
	return best
}

// forOneNode returns the script for a single node, or nil if it has an outage that only a cluster can serve. In
// place of a snapshot, that node restarts.
func (s *Script) forOneNode() *Script {
	if !s.Transfers() {
		if slices.ContainsFunc(s.Steps, func(step Step) bool { return step.IsFault() && step.Role != fault.All }) {
			return nil
		}
		return s.OnOneNode()
	}
	c := s.clone()
	c.Nodes, c.Steps = 1, nil
	for _, step := range s.Steps {
		if step.Verb == Snapshot {
			c.Steps = append(c.Steps, Step{Verb: fault.Restart.Verb, Role: fault.All}, Step{Verb: Heal})
		} else if !step.ofFault() {
			c.Steps = append(c.Steps, step)
		}
	}
	return c
}

// plainerOutages returns the script without its snapshot, without a kill during the catch-up, and as it is.
func (s *Script) plainerOutages() []*Script {
	plain := s.clone()
	plain.Steps = nil
	for i, step := range s.Steps {
		if s.beginsTransfer(i) {
			plain.Steps = append(plain.Steps, step, Step{Verb: Read}) // which waits for the new leaders
		} else if !step.inOutage() {
			plain.Steps = append(plain.Steps, step)
		}
	}
	if s.Find(KillCatchUp) == nil {
		return []*Script{plain, s}
	}
	return []*Script{plain, s.filter(func(_ int, step *Step) bool { return step.Verb != KillCatchUp }), s}
}

// smallestPart plays a batch for each script. It returns the smallest failing part of the first script that has one, or
// nil. final is set if the steps of every reduction of that part were played too.
func (k *Shrinker) smallestPart(ctx context.Context, starts []*Script) (smallest *Script, final bool) {
	parts, failed := make([][]*Script, len(starts)), make([][]bool, len(starts))
	var batches sync.WaitGroup
	for i, s := range starts {
		if parts[i] = []*Script{s}; i == len(starts)-1 { // the plainer scripts seldom fail
			parts[i] = s.parts((*Script).reductions, maxParts)
		}
		batches.Go(func() { failed[i] = k.FailEach(ctx, parts[i]) })
	}
	batches.Wait()
	for i := range starts {
		if n := slices.Index(failed[i], true); n >= 0 {
			unplayed := func(r *Script) bool {
				return !slices.ContainsFunc(parts[i], func(played *Script) bool { return slices.Equal(played.Lines(), r.Lines()) })
			}
			return parts[i][n], !slices.ContainsFunc(parts[i][n].reductions(), unplayed)
		}
	}
	return nil, false
}

func (s *Script) isAmong(scripts []*Script) bool {
	key := s.Key()
	return slices.ContainsFunc(scripts, func(other *Script) bool { return other.Key() == key })
}

// parts returns the script, its reductions, their reductions and so on, the smallest first. It takes no smaller ones once it has enough.
func (s *Script) parts(reductions func(*Script) []*Script, enough int) []*Script {
	parts := []*Script{s}
	for i := 0; i < len(parts) && len(parts) < enough; i++ {
		for _, r := range reductions(parts[i]) {
			if !r.isAmong(parts) {
				parts = append(parts, r)
			}
		}
	}
	slices.SortStableFunc(parts, func(a, b *Script) int { return cmp.Or(len(a.Steps)-len(b.Steps), len(a.Key())-len(b.Key())) })
	return parts
}

// reductions returns the scripts with the same faults that lack the retries, the settings, one step or one message.
func (s *Script) reductions() []*Script {
	smaller := []*Script{s.withoutRetries(), s.withoutSettings(slices.Collect(maps.Keys(s.Settings))...)}
	for i := range s.Steps {
		if !s.Steps[i].ofFault() {
			smaller = append(smaller, s.withoutStep(i))
		}
	}
	for i := 0; i < s.Messages() && s.Messages() > 1 && s.Messages() <= trimmedMessages; i++ {
		smaller = append(smaller, s.withoutMessages(i, i+1))
	}
	for _, name := range slices.Sorted(maps.Keys(s.Settings)) {
		smaller = append(smaller, s.withoutSettings(name))
	}
	return slices.DeleteFunc(smaller, func(r *Script) bool { return r == nil || r.Key() == s.Key() })
}
