package search

import (
	"cmp"
	"context"
	"fmt"
	"html"
	"slices"

	"github.com/anishathalye/porcupine"
)

// Porcupine checks whether a history is linearizable, using the porcupine library. Unlike Fast, it
// orders the completed operations by their call and return times alone, without further pruning.
//
// The first pass linearizes an operation of unknown outcome, such as a timed-out request, only if
// the next reply cannot be explained without it. That finds most linearizations cheaply. If it finds
// none, a second pass tries such operations at every position.
func Porcupine(ctx context.Context, p *Problem, limits Limits) Result {
	a := NewAdapter(ctx, p, limits)
	operations := a.Operations()
	a.supply.speculative = false
	found := porcupine.CheckOperations(a.Model(), operations)
	if !found && a.Err() == nil && len(a.supply.offered) > 0 {
		a.supply.speculative, a.supply.bytes = true, 0
		found = porcupine.CheckOperations(a.Model(), operations)
	}
	if found {
		return Result{Linearizable: true, Steps: a.Steps(), finished: a}
	}
	return Result{Err: a.Err(), Steps: a.Steps(), Key: All}
}

// Adapter converts a history and its sequential model to the types of the porcupine library. The
// input of each porcupine operation is an int32 index into Problem.Steps.
//
// Each operation that never returns would double porcupine's search. An operation of unknown outcome
// is therefore passed as one that returns at once and has no effect yet. From then on, the model may
// apply its effect just before any later operation.
type Adapter struct {
	supply    supply
	followers map[int32][]int32 // step → the steps whose After refers to it
	last      *stateSet         // the result of the latest step that fitted
}

// NewAdapter returns an Adapter that presents problem p to porcupine, for one run within limits.
func NewAdapter(ctx context.Context, p *Problem, limits Limits) *Adapter {
	c := newClasses(p.Steps, All)
	a := &Adapter{followers: map[int32][]int32{}}
	a.supply = supply{meter: newMeter(ctx, p, limits), classes: c, spent: make([]int32, len(c.members)), quota: noQuota, speculative: true}
	for class := range c.members {
		a.supply.offered = append(a.supply.offered, int32(class))
	}
	for i := range p.Steps {
		if first := p.Steps[i].After - 1; first >= 0 {
			a.followers[first] = append(a.followers[first], int32(i))
		}
	}
	return a
}

// Err names the search limit that was reached, if any. From then on the model rejects every step,
// so porcupine's failure to find an order proves nothing.
func (a *Adapter) Err() error { return a.supply.err }

// Steps returns how many times this run of porcupine has called Model.Apply.
func (a *Adapter) Steps() int64 { return a.supply.meter.steps }

// Operations returns the history in porcupine's format. The input of each operation is its index in
// the original history, Problem.Steps.
func (a *Adapter) Operations() []porcupine.Operation {
	out := make([]porcupine.Operation, len(a.supply.Steps))
	for i := range out {
		s := &a.supply.Steps[i]
		out[i] = porcupine.Operation{Input: int32(i), Call: s.Call, Return: s.Return}
		if s.Is(Optional) {
			out[i].Return = s.Call
		}
	}
	return out
}

// stateSet is the state that porcupine tracks: the set of all states that the model may be in after
// the operations linearized so far. Its fields "now" and "unlocked" are bookkeeping, and are the
// same for every order of those operations.
type stateSet struct {
	moves    []move
	hash     uint64
	now      int64    // the latest call of an Optional step
	unlocked multiset // remaining steps whose After has taken effect
	// The set results from applying step to previous, which is nil for the initial set.
	previous *stateSet
	step     int32
}

// Model wraps the partition's sequential model as a porcupine.Model. A request can have several
// outcomes, so each porcupine state is a set of possible partition states.
func (a *Adapter) Model() porcupine.Model {
	return porcupine.Model{
		Init: func() any {
			set := &stateSet{now: -Forever}
			for _, s := range a.supply.Model.Initial() {
				set.moves = append(set.moves, move{state: s})
			}
			return set
		},
		StepContext: func(_ context.Context, state, input, _ any) (bool, any) {
			next := a.step(state.(*stateSet), input.(int32))
			return next != nil, next
		},
		Equal: func(x, y any) bool { return x.(*stateSet).hash == y.(*stateSet).hash },
		Hash:  func(x any) uint64 { return x.(*stateSet).hash },
		// Porcupine's page renders states as HTML, and states hold payloads.
		DescribeState: func(x any) string { return html.EscapeString(x.(*stateSet).String()) },
	}
}

// step is the transition function for porcupine. Given the set of states that the partition may be
// in, it returns the set of possible states after one more operation. It returns nil if the
// operation is impossible in all of them.
func (a *Adapter) step(from *stateSet, step int32) *stateSet {
	s := &a.supply
	x := &s.Steps[step]
	if s.stopped() || x.After > 0 && from.unlocked.count(step) == 0 {
		return nil
	}
	next := *from
	next.previous, next.step = from, step
	if x.Is(Optional) {
		s.Count()
		next.now = max(from.now, x.Call)
	} else if next.moves, next.hash = a.outcomes(from, step); len(next.moves) == 0 {
		return nil
	}
	if x.After > 0 {
		next.unlocked = slices.DeleteFunc(slices.Clone(next.unlocked), func(i int32) bool { return i == step })
	}
	for _, i := range a.followers[step] {
		next.unlocked = next.unlocked.with(i)
	}
	// Porcupine keeps each state with one bit for every operation.
	s.Keep(len(s.Steps)/8 + sizeOf(next.moves[0].state)*len(next.moves))
	a.last = &next
	return &next
}

// outcomes applies a completed operation to each state that the partition may be in, both directly
// and after operations of unknown outcome. It returns the possible results and a hash of them.
func (a *Adapter) outcomes(from *stateSet, step int32) (moves []move, hash uint64) {
	s := &a.supply
	for _, m := range from.moves {
		for _, next := range s.apply(m.state, step, nil) {
			moves = append(moves, move{state: next, used: m.used})
		}
		if from.now != -Forever && !s.stopped() {
			moves = append(moves, s.chains(&site{m.state, m.used, whole, from.now, s.Steps[step].Hi}, step)...)
		}
	}
	for i := range moves {
		clock := moves[i].state.Clock()
		moves[i].used = s.relevant(moves[i].used, whole, &clock)
	}
	slices.SortStableFunc(moves, func(x, y move) int { return cmp.Compare(len(x.used), len(y.used)) })
	seen, kept := frontier{}, moves[:0]
	for _, m := range moves {
		if h := m.state.Hash(All); !s.stopped() && seen.add(s.meter, h, m.used) {
			kept = append(kept, m)
			hash += Mix(h, m.used.hash())
		}
	}
	return kept, hash
}

// order reconstructs the linearization that porcupine found. It follows the state sets backwards
// from the last one, and finds in each the move that led to the move chosen in its successor.
func (a *Adapter) order() *Order {
	a.supply.meter = newMeter(context.Background(), a.supply.Problem, Limits{}) // repeats only work that was within the limits
	if a.last == nil {
		return &Order{Initial: a.supply.Model.Initial()[0]}
	}
	var pieces [][]Taken
	chosen := a.last.moves[0]
	for set := a.last; set.previous != nil; set = set.previous {
		if !a.supply.Steps[set.step].Is(Optional) {
			var taken []Taken
			chosen, taken = a.origin(set, chosen)
			pieces = append(pieces, taken)
		}
	}
	slices.Reverse(pieces)
	return &Order{chosen.state, slices.Concat(pieces...)}
}

// origin returns the move of set.previous from which outcomes derived the given move of set, and
// the steps between the two.
func (a *Adapter) origin(set *stateSet, result move) (move, []Taken) {
	s, from := &a.supply, set.previous
	for _, m := range from.moves {
		var moves []move
		for i, next := range s.apply(m.state, set.step, nil) {
			moves = append(moves, move{next, m.used, []Taken{{set.step, int32(i)}}})
		}
		if from.now != -Forever {
			moves = append(moves, s.chains(&site{m.state, m.used, whole, from.now, s.Steps[set.step].Hi}, set.step)...)
		}
		for _, next := range moves {
			clock := next.state.Clock()
			if next.state.Hash(All) == result.state.Hash(All) && slices.Equal(s.relevant(next.used, whole, &clock), result.used) {
				return m, next.taken
			}
		}
	}
	panic("search: a state of porcupine's order has no predecessor")
}

func (s *stateSet) String() string {
	if len(s.moves) == 1 {
		return s.moves[0].state.String()
	}
	return fmt.Sprintf("%s, or %d other states", s.moves[0].state, len(s.moves)-1)
}
