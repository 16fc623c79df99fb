package machine

import (
	"slices"

	"purgelab/model/search"
)

// An Optional step with a finite Return takes effect by that deadline or never. The search does not
// support deadlines on Optional steps, so the model enforces them: each deadline becomes a required
// step, a fence, after which the model rejects the steps that have this deadline.

// fencedState is a model state together with the latest fence that has passed. A fence is a time
// after which earlier requests of unknown outcome can no longer take effect.
type fencedState struct {
	search.State
	// passed is 1 plus the instant of the latest fence that has taken effect, or 0.
	passed int64
	// untimed says that the clock has no TimeClock; see History.OrdersIntents.
	untimed bool
}

func (s *fencedState) Hash(key search.Key) uint64 { return Mix(s.State.Hash(key), s.passed) }

func (s *fencedState) Clock() search.Clock {
	c := s.State.Clock()
	if !s.untimed {
		c[TimeClock] = max(c[TimeClock], s.passed)
	}
	return c
}

func (s *fencedState) Bytes() int {
	if sized, ok := s.State.(search.Sized); ok {
		return sized.Bytes()
	}
	return 0
}

// Unfenced returns the broker model's state inside s. It removes the fencedState wrapper, if any,
// which tracks the deadlines of requests of unknown outcome.
func Unfenced(s search.State) search.State {
	if f, ok := s.(*fencedState); ok {
		return f.State
	}
	return s
}

// addFences enforces the deadlines (fences) after which requests of unknown outcome can no longer
// take effect. It adds a pseudo-operation at each deadline, which the linearizability search must
// order along with the real operations.
func (p *History) addFences() {
	added := map[int64]bool{}
	for _, s := range slices.Clip(p.Steps) {
		if s.Is(search.Optional) && s.Return != search.Forever && !added[s.Return] {
			added[s.Return], p.fenced = true, true
			p.Push(search.Step{Op: s.Op, Call: s.Return, Return: s.Return, Hi: search.Unbounded, Flags: search.Barrier}, Part{Phase: Fence})
		}
	}
}

func (p *History) applyFenced(s *fencedState, step int32, out []search.State) []search.State {
	switch x := &p.Steps[step]; {
	case p.Parts[step].Phase == Fence:
		return append(out, &fencedState{s.State, max(s.passed, x.Return+1), s.untimed})
	case x.Is(search.Optional) && x.Return < s.passed:
		return out
	}
	first := len(out)
	out = p.Machine.Apply(s.State, p.ExecutionOf(step), out)
	for n := first; n < len(out); n++ {
		if out[n] == s.State {
			out[n] = s
		} else {
			out[n] = &fencedState{out[n], s.passed, s.untimed}
		}
	}
	return out
}
