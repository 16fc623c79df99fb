package search

import (
	"context"
	"slices"
)

// Fast decides whether a history is linearizable. It extends one order of the steps greedily,
// earliest deadline first. At a dead end it repairs the order: it goes back some distance and
// searches from there for a way past the dead end, with growing distance and effort.
//
// Any order that it completes is valid, however it was found. It reports that no order exists only
// after a search that began at the initial states, could use every step of unknown outcome, and ran
// to its end.
//
// If the callback refuted is not nil, Fast calls it once, when a repair first becomes expensive. The
// callback returns true to stop the search, if the caller has its own proof that no order exists.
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

// expensiveLevel is the level of backtracking effort from which Fast suspects a violation, because
// linearizable histories rarely need that much. Fast may then ask its caller for a cheaper proof.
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

// run performs the fast search, and reports whether it found an order for all required steps.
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

// extend appends a node to the order that is being built.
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

// classesIn returns the class of each step in taken that has an unknown outcome and can be used
// only once.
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
