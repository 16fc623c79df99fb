// Package search decides whether the steps of a history can be ordered so that a
// sequential model accepts them. It knows no contract. A Problem is decided by either of
// two checkers, which call the same Model:
//
//	Porcupine  the porcupine library (porcupine.go)
//	Fast       a greedy pass with local, exhaustive repairs (fast.go)
//
// A model describes its steps with flags, keys and clock bounds. Each description is a
// claim that permits one reduction of the search. The claims are stated in this file, and
// the argument for each reduction stands beside its code.
//
// States are compared by 64-bit hash, as in TLC. A collision can hide an order, but it
// cannot produce one.
package search

import "math"

// Forever is the return time of an operation that never returned, and so may take effect at any time
// after its call.
const Forever = math.MaxInt64

// Model is the sequential specification against which a history is checked for linearizability. Each
// Model is built for one history, and identifies that history's operations by their index.
type Model interface {
	// Initial lists the states in which the history may begin.
	Initial() []State
	// Apply appends to out every state to which a step may lead from s. It appends nothing
	// if s contradicts the recorded reply, and s itself if the step changes nothing.
	Apply(s State, step int32, out []State) []State
}

// Postponer is a Model that helps to prune the linearizability search. It can tell that an operation
// of unknown outcome, such as a timed-out request, could just as well follow a given completed
// operation. The search then does not try it before that operation.
type Postponer interface {
	// CanWait claims that an Optional step that takes effect in s, on the way to a required
	// step, could as well follow the required step.
	CanWait(s State, optional, required int32) bool
}

// State is an immutable state of a Model.
type State interface {
	// Hash covers the shared part of the state and the part of one key, or of All.
	Hash(Key) uint64
	Clock() Clock
	String() string
}

// Key names an independent part of a partition's state, such as the bookmark of one consumer, so
// that the linearizability search can check that part separately. Keys count from 1.
//
// If a model gives an operation a key, only operations with the same key may depend on it. Removing
// all operations of one key from a valid linearization must leave a valid linearization.
type Key int32

const (
	// Shared is the key of steps that belong to no consumer.
	Shared Key = 0
	// All selects the whole state.
	All Key = -1
)

// Covers reports whether a linearizability search that is restricted to consumer k must include the
// operations of consumer "other". Operations of no consumer (Shared) are always included.
func (k Key) Covers(other Key) bool { return k == All || other == Shared || other == k }

// Clock holds the counters of a partition's state that never decrease, such as the log's end and start
// offsets. The linearizability search uses them to order operations. All values are at least 0.
type Clock [4]int64

// Unbounded is the Clock whose counters all have the maximum value. As an upper bound, such as
// Step.Hi, it means that there is no limit.
var Unbounded = Clock{math.MaxInt64, math.MaxInt64, math.MaxInt64, math.MaxInt64}

func (c *Clock) atMost(d *Clock) bool {
	return c[0] <= d[0] && c[1] <= d[1] && c[2] <= d[2] && c[3] <= d[3]
}

func (c *Clock) lowerTo(d *Clock) {
	c[0], c[1], c[2], c[3] = min(c[0], d[0]), min(c[1], d[1]), min(c[2], d[2]), min(c[3], d[3])
}

// Step is the unit that the linearizability search puts in order. It is a client operation, or one
// part of an operation that is not atomic. It takes effect at one instant between the times Call and
// Return, inclusive.
type Step struct {
	Call, Return int64
	// Lo and Hi bound the clock of every state in which the step can take effect.
	Lo, Hi Clock
	// Op identifies the operation for the model. The search does not use it.
	Op  int32
	Key Key
	// After is 1 plus the index of an earlier step that must take effect first, or 0.
	// Neither step is Optional, and the earlier one is not called later.
	After int32
	// Class groups Optional steps that differ only in Call. A step of class 0 is unique.
	Class int32
	Flags Flags
}

// Flags describe an operation of a history to the linearizability search. They say, for example,
// that its outcome is unknown, or that it commutes with other operations.
type Flags uint8

const (
	// Optional marks a step of unknown outcome. It takes effect at most once, at any time
	// after Call. If its Return is not Forever, the model must have a Barrier at that
	// instant, after which the step no longer fits.
	Optional Flags = 1 << iota
	// Repeatable lets an Optional step take effect any number of times.
	Repeatable
	// Forced marks an Optional step that rarely fits unless the history needs it. The flag
	// changes only the order in which the search tries steps.
	Forced
	// Timed marks an Optional step whose effect on its key depends on the shared state.
	// Any other Optional step with a key can be postponed past a Shared step, or is
	// erased by it.
	Timed
	// Barrier marks a Shared step past which no Optional step can be postponed.
	Barrier
	// Observes claims that if the step can leave a state unchanged, it enables no other step in that
	// state or a later one. All reads qualify.
	Observes
	// Commutes claims that the step has one outcome, and that taking it as soon as it fits
	// disables no other step.
	Commutes
	// Harmless marks a step that almost always commutes. Only narrow attempts rely on it.
	Harmless
)

// Is reports whether s.Flags contains at least one of the bits in f, such as Optional.
func (s *Step) Is(f Flags) bool { return s.Flags&f != 0 }

// Problem is the input of a linearizability search: the steps of one partition's history, and the
// sequential model that must accept them.
type Problem struct {
	Model Model
	Steps []Step
}

// Taken is one entry of a linearization: an operation of the history and, because the model may be
// nondeterministic, which of the operation's possible results was chosen.
type Taken struct {
	Step int32
	// Outcome is an index into the states that Apply returns, or the constant unchanged.
	Outcome int32
}

// unchanged is a special value of the field Taken.Outcome. It marks an operation in a linearization
// that leaves the state as it is, such as a read, so that no next state has to be computed.
const unchanged = -1

// Order is a linearization: an initial state, and a sequence of a history's operations that the
// sequential model of a partition accepts.
type Order struct {
	Initial State
	Taken   []Taken
}

// Walk replays the linearization o on the sequential model p.Model. For each operation, it calls
// visit with the operation's index and the states before and after it.
func (p *Problem) Walk(o *Order, visit func(step int32, before, after State)) {
	var outcomes []State
	s := o.Initial
	for _, t := range o.Taken {
		if t.Outcome == unchanged {
			visit(t.Step, s, s)
			continue
		}
		outcomes = p.Model.Apply(s, t.Step, outcomes[:0])
		visit(t.Step, s, outcomes[t.Outcome])
		s = outcomes[t.Outcome]
	}
}

// Result says whether Fast or Porcupine found a history linearizable, or which limit stopped it.
type Result struct {
	// Err names the limit that ended the search. If it is not nil, nothing is decided.
	Err error
	// Linearizable reports whether an order exists.
	Linearizable bool
	// Order is the order that Fast found.
	Order *Order
	// Steps counts the calls of Apply.
	Steps int64
	// Reached is the time before which Fast ordered every step that returned.
	Reached int64
	// Key identifies the projection that is not linearizable, if the history is not.
	Key Key

	finished *Adapter // the run in which Porcupine found an order
}

// Linearization returns the order that either checker found, or nil. After Porcupine, it costs up
// to one more pass over the history.
func (r *Result) Linearization() *Order {
	if r.finished != nil {
		return r.finished.order()
	}
	return r.Order
}

// Mix folds v into the hash h. The constants are those of splitmix64.
func Mix(h, v uint64) uint64 {
	h = h*0xff51afd7ed558ccd + v + 0x9e3779b97f4a7c15
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}
