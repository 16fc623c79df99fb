package script

import (
	"context"
	"slices"
)

// partsTogether is the number of parts of one script from which TrimTogether plays no smaller ones in the same round.
const partsTogether = 8

// TrimTogether is Trim for several scripts that compact. Their replays spend most of their time on an outage and on
// the cleaner, however many topics share those. Each round therefore plays parts of all scripts at once. failEach
// says, for each script, which of its parts show its violation. A script none of whose parts fails is returned as it is.
func TrimTogether(ctx context.Context, scripts []*Script, fixedNodes bool, failEach func(context.Context, [][]*Script) [][]bool) []*Script {
	best, final := slices.Clone(scripts), make([]bool, len(scripts))
	reductions := func(s *Script) []*Script {
		smaller := slices.Concat(s.reductions(), s.withFewerFaults())
		if single := s.forOneNode(); !fixedNodes && s.Nodes > 1 && single != nil {
			smaller = append(smaller, single)
		}
		if s.Find(Clean) != nil {
			// No default topic is compacted. A compacted one is also cleaned unasked, but only if the
			// outage happens to last long enough. The last pass and the settings therefore go together.
			smaller = slices.DeleteFunc(smaller, func(r *Script) bool { return len(r.Settings) == 0 || r.Find(Clean) == nil })
			smaller = append(smaller, s.withoutCompaction())
		}
		return slices.DeleteFunc(smaller, func(r *Script) bool { return len(r.Steps) == 0 })
	}
	for slices.Contains(final, false) && ctx.Err() == nil {
		parts := make([][]*Script, len(best))
		for i, s := range best {
			if !final[i] {
				parts[i] = slices.DeleteFunc(s.parts(reductions, partsTogether), func(part *Script) bool { return part == s })
			}
		}
		for i, failed := range failEach(ctx, parts) {
			if n := slices.Index(failed, true); n >= 0 {
				best[i] = parts[i][n]
			}
			final[i] = final[i] || !slices.ContainsFunc(reductions(best[i]), func(r *Script) bool { return !r.isAmong(parts[i]) })
		}
	}
	return best
}

// withoutCompaction returns the script on a default topic, without its passes of the cleaner.
func (s *Script) withoutCompaction() *Script {
	c := s.filter(func(_ int, step *Step) bool { return step.Verb != Clean })
	clear(c.Settings)
	return c
}

// withFewerFaults returns the script without each of its faults.
func (s *Script) withFewerFaults() (scripts []*Script) {
	for i := range s.Steps {
		if s.Steps[i].IsFault() {
			scripts = append(scripts, s.filter(func(k int, _ *Step) bool { return k != i }))
		}
	}
	return scripts
}
