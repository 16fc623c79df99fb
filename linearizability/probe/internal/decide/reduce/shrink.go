package reduce

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/linearizability/probe/internal/decide/baseline"
	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/model/broker"
)

const (
	// searchRounds is how often the search for a failing part of a workload tries each candidate, and
	// trimRounds how often a script that failed among others is replayed alone.
	searchRounds, trimRounds = 12, 3
	// batchRounds is how often a batch is replayed in each order of its topics, if its script passes alone.
	batchRounds = 2
	// A script is confirmed by this many replays on new brokers, or by fewer if a start is slow. A trimmed
	// script needs fewer, because it has no races.
	confirmations, slowConfirmations = 5, 3
	trimConfirmations                = 2
)

// maxGuesses bounds the earlier scripts that a failure at another call is tried with.
const maxGuesses = 3

var quick = play.Conditions{Quick: true}

// Shrunk is the smallest script that has shown a violation.
type Shrunk struct {
	// Failure has the violations of all replays that reproduced it. Steps is its script, with the read that fails.
	*triage.Failure
	Steps *script.Script
	// Reproduced counts the Replays on new brokers that showed the violation. Run is the worst of them, or nil.
	Replays, Reproduced int
	Run                 *play.Recording
	DiskReplay          *result.DiskReplay
	// Warning says why the script is not shrunk, or is empty.
	Warning string
}

// shrinking is one call of Shrink.
type shrinking struct {
	*Reducer
	suspect *Suspect
	class   broker.Class
}

// Shrink shrinks a suspect until --shrink-timeout has passed or limited ends, and then confirms the result on new
// brokers. It returns nil after an internal error.
func (r *Reducer) Shrink(ctx, limited context.Context, s *Suspect) *Shrunk {
	return r.ShrinkEach(ctx, limited, []*Suspect{s})[0]
}

// ShrinkEach is Shrink for one suspect, or for several that all satisfy SharesReplays.
func (r *Reducer) ShrinkEach(ctx, limited context.Context, suspects []*Suspect) []*Shrunk {
	limited, cancel := context.WithTimeout(limited, r.ShrinkTimeout)
	defer cancel()
	shrunk, each := make([]*Shrunk, len(suspects)), make([]*shrinking, len(suspects))
	for i, s := range suspects {
		each[i] = &shrinking{Reducer: r, suspect: s, class: s.Classes[0]}
	}
	_ = r.Guard(func() error { // Guard warns
		if r.SharesReplays(suspects[0]) {
			shrunk = r.trimTogether(ctx, limited, each)
		}
		for i, k := range each {
			switch {
			case shrunk[i] != nil:
			case r.Workloads && k.suspect.Others == nil:
				shrunk[i] = k.shrinkWorkload(ctx, limited)
			default:
				shrunk[i] = k.trim(ctx, limited)
			}
		}
		return nil
	})
	return shrunk
}

// replay returns a replay that shows the violation's class or a stronger sign of the same harm, or nil. With any
// other violation, a rare bug would shrink into a common one.
func (k *shrinking) replay(ctx context.Context, s *script.Script, c play.Conditions) *play.Recording {
	if r := k.Seek(ctx, k.class, c, s); r != nil && triage.Shows(r.Classes(), k.class) {
		return r
	}
	return nil
}

func (r *Reducer) hasFixedNodes() bool { return !r.Local() || r.NodeCommand != "" }

// shrinker returns a shrinker for which a script fails if it shows the violation. With fresh, each replay gets a new broker.
func (k *shrinking) shrinker(fresh bool) *script.Shrinker {
	s := &script.Shrinker{Jobs: k.Capacity().Replays, FixedNodes: k.hasFixedNodes()}
	s.Fails = func(ctx context.Context, s *script.Script) bool {
		return k.replay(ctx, s, play.Conditions{Quick: true, Fresh: fresh}) != nil
	}
	if k.Capacity().Scripts > 1 && !baseline.OfEnding(k.class) {
		s.FailEach = func(ctx context.Context, scripts []*script.Script) (failed []bool) {
			for _, r := range k.Screen(ctx, k.Play(ctx, play.Conditions{}, scripts...)) {
				failed = append(failed, r.Status == outcome.Open && triage.Shows(r.Classes(), k.class) && ctx.Err() == nil)
			}
			return failed
		}
	}
	return s
}

func (k *shrinking) shrinkWorkload(ctx, limited context.Context) *Shrunk {
	k.Say("shrinking the workload by replaying it, for at most %s", k.ShrinkTimeout)
	shrinker := k.shrinker(false)
	s := shrinker.Reproduce(limited, k.suspect.Script, k.suspect.cited, searchRounds)
	if s == nil {
		whole := k.unconfirmed(k.suspect.Script)
		whole.Warning = fmt.Sprintf("%s, so %s holds the whole workload", k.whyNotReproduced(limited), result.ScriptFile)
		return whole
	}
	s = shrinker.Shrink(limited, s)
	// A read that the workload left out may show the violation in fewer steps.
	complete := *s
	if complete.Without = nil; len(s.Without) > 0 && shrinker.Fails(ctx, &complete) {
		s = shrinker.Shrink(limited, &complete)
	}
	s = k.endWithRead(limited, s.Renamed())
	k.Close()
	if k.Adapter.SlowStart {
		return k.confirm(ctx, limited, s, slowConfirmations)
	}
	return k.confirm(ctx, limited, s, confirmations)
}

// trim shrinks a short script. If the script passes alone, trim replays it with the scripts that shared its broker, and
// keeps as few of them as it needs.
func (k *shrinking) trim(ctx, limited context.Context) *Shrunk {
	s, found, n := k.suspect, k.suspect.Script, trimConfirmations
	k.Say("a script has failed; replaying it alone: %s", s.Violation.Reason)
	if k.Adapter.SlowStart {
		n = 1
	}
	finish := func(found *script.Script) *Shrunk {
		if found.Others != nil {
			found = k.shrinker(true).TrimTopics(limited, found)
		}
		return k.confirm(ctx, limited, k.endWithRead(limited, k.preferExt4(limited, found.Renamed())), n)
	}
	shrinker, guesses := k.shrinker(false), k.guesses()
	switch i := slices.IndexFunc(guesses, func(guess *script.Script) bool { return shrinker.Fails(limited, guess) }); {
	case i >= 0:
		found = guesses[i]
	case s.Others != nil && k.class == broker.NodeFailed: // on a used broker, one topic would seem enough
		found = k.shrinker(true).FewestTopics(limited, s.Topics(), 0, batchRounds)
	case k.ShrinkTimeout > 0 && s.Others == nil && s.Case() == "":
		found = shrinker.Trim(limited, found, trimRounds)
	}
	c := finish(cmp.Or(found, s.Script))
	if others := s.Run.Neighbours(); c.Reproduced == 0 && len(others) > 0 {
		if found = k.shrinker(true).FewestTopics(limited, append([]*script.Script{s.Run.Script}, others...), 1, batchRounds); found != nil {
			c = finish(found)
		}
	}
	if c.Reproduced == 0 {
		c.Failure, c.Steps = s.Failure, s.Script
		c.Warning = fmt.Sprintf("%s, neither alone nor with the scripts that shared its broker; %s and the logs show the run that failed", k.whyNotReproduced(limited), result.HistoryFile)
		return c
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.trimmed = append(k.trimmed, c.Failure)
	return c
}

// guesses returns earlier trimmed scripts, moved to the call of a suspect that contains
// them. Neighbouring calls often do the same harm, and one replay then saves the trimming.
func (k *shrinking) guesses() (scripts []*script.Script) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, own := range []*script.Script{k.suspect.WithSimplerFaults(), k.suspect.Script} {
		whole := *k.suspect.Failure
		whole.Script = own
		for _, f := range slices.Backward(k.trimmed) {
			guess := *f
			if guess.Script = f.WithTargetOf(own); guess.Script == nil || triage.Compare(&guess, &whole) == triage.Different {
				continue
			}
			if !slices.ContainsFunc(scripts, func(other *script.Script) bool { return other.Key() == guess.Key() }) {
				scripts = append(scripts, guess.Script)
			}
		}
	}
	return scripts[:min(len(scripts), maxGuesses)]
}

// whyNotReproduced says why the search for a script has ended without one.
func (k *shrinking) whyNotReproduced(limited context.Context) string {
	if errors.Is(limited.Err(), context.DeadlineExceeded) {
		return fmt.Sprintf("shrinking ran out of time after %s (--shrink-timeout) before a replay showed the violation", k.ShrinkTimeout)
	}
	return "no replay showed the violation again"
}
