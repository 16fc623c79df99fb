package search

import (
	"context"
	"slices"
)

// Fast decides whether a history is linearizable. It builds a linearization greedily, preferring the
// operation that returns first. At a dead end it backtracks and searches for a way past, going
// further back and spending more effort in each round.
//
// Any linearization that it completes is valid, however it was found. It reports that none exists only
// after an exhaustive search from the initial states, with all operations of unknown outcome available.
//
// The last argument is an optional callback. Fast calls it once, when backtracking first becomes
// expensive. It returns true to stop the search, if the caller can prove a violation by other means.
func Fast(ctx context.Context, p *Problem, limits Limits, refuted func() bool) Result {
	f := newFast(newMeter(ctx, p, limits), All)
	if deadline, found := f.contradiction(p.Steps); found {
		return Result{Reached: deadline, Key: All}
	}
	f.giveUp = func(level int, spent int64) bool {
		if level < expensiveLevel || spent < int64(len(p.Steps)) || refuted == nil {
			return false
		}
		ask := refuted
		refuted = nil
		return ask()
	}
	if f.run() {
		return Result{Linearizable: true, Order: new(f.order), Steps: f.steps} // copied so that f can be freed
	}
	return Result{Err: f.err, Steps: f.steps, Reached: f.deadlineAt(int(f.tip().progress())), Key: f.culprit}
}

// expensiveLevel is the round of ever deeper backtracking from which the checker suspects a
// violation, because linearizable histories rarely need that many rounds. The checker may then ask
// its caller whether the violation can be proved without further search.
const expensiveLevel = 2

type fast struct {
	graph
	order Order
	// checkpoints are nodes of the order: all recent ones, and a sample of the others.
	checkpoints []checkpoint
	thinned     int     // checkpoints[:thinned] are the sample
	spent       []int32 // number of Optional steps in the order, by class
	keyed       bool    // some step has a key
	culprit     Key
	// giveUp is called before each level of a repair, with the number of steps spent on that repair.
	giveUp func(level int, spent int64) bool
}

type checkpoint struct {
	*node
	length int // length of the order at this node
}

const (
	recentCheckpoints = 2048
	checkpointStride  = 256
)

func newFast(m *meter, key Key) *fast {
	f := &fast{graph: graph{meter: m, schedule: newSchedule(m.Steps, key), classes: newClasses(m.Steps, key)}, culprit: All}
	f.eager = Commutes
	f.spent = make([]int32, len(f.classes.members))
	f.order.Taken = make([]Taken, 0, len(m.Steps))
	f.keyed = slices.ContainsFunc(f.byCall, func(i int32) bool { return m.Steps[i].Key != Shared })
	return f
}

func (f *fast) tip() *node { return f.checkpoints[len(f.checkpoints)-1].node }

func (f *fast) root(s State) *node {
	n := &node{move: move{state: s}, clock: s.Clock()}
	f.settle(n, whole)
	return n
}

// run builds a linearization greedily, and backtracks at dead ends. It reports whether it could
// order every operation that is known to have taken effect.
func (f *fast) run() bool {
	f.order.Initial = f.Model.Initial()[0]
	f.extend(f.root(f.order.Initial))
	for len(f.tip().open) > 0 {
		if n := f.nextChild(&cursor{node: f.tip()}, whole, nil); n != nil {
			f.extend(n)
		} else if !f.repair() {
			return false
		}
	}
	return true
}

// extend appends the operations that led to search node n to the partial linearization, and saves n
// as a point to backtrack to.
func (f *fast) extend(n *node) {
	f.spend(f.classesIn(n.taken), 1)
	f.order.Taken = append(f.order.Taken, n.taken...)
	n.taken, n.used = nil, nil
	f.checkpoints = append(f.checkpoints, checkpoint{n, len(f.order.Taken)})
	if len(f.checkpoints)-f.thinned > recentCheckpoints+checkpointStride {
		f.checkpoints = slices.Delete(f.checkpoints, f.thinned+1, f.thinned+checkpointStride)
		f.thinned++
	}
}

// classesIn counts the operations of unknown outcome in a piece of a linearization. It returns one
// class ID for each, where a class is a group of interchangeable operations. It skips those that may
// take effect any number of times, since they are never used up.
func (f *fast) classesIn(taken []Taken) multiset {
	var used multiset
	for _, t := range taken {
		if s := &f.Steps[t.Step]; s.Is(Optional) && !s.Is(Repeatable) {
			used = append(used, f.classes.of[t.Step])
		}
	}
	slices.Sort(used)
	return used
}

func (f *fast) spend(used multiset, times int32) {
	for _, class := range used {
		f.spent[class] += times
	}
}
