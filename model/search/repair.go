package search

import (
	"slices"
	"sort"
)

// effort holds the limits and heuristics of one backtracking attempt. The greedy linearizability
// search backtracks when no operation can extend the order that it has built.
type effort struct {
	distance    int // the attempt begins this many ranks before the dead end
	age         int // use only Optional steps called within this many ranks of the dead end
	quota       int
	speculative bool
	// narrow takes Harmless steps at once and prunes by novelty. It can miss an order.
	narrow bool
	// probe only asks whether the projection that failed last has any path.
	probe bool
	// unlimited lets a probe reuse Optional steps, so that it need not count them.
	unlimited bool
}

// efforts lists the backtracking attempts that the greedy linearizability search makes, in turn,
// when it is stuck. A higher level backtracks further.
//
// Attempts that linearize no operation of unknown outcome come early, because such an operation
// takes effect only once and a later reply may need it. Attempts with recent operations precede
// those with old ones, because a timed-out request rarely takes effect late.
func efforts(level int) []effort {
	d := 8 << (2 * level)
	if level == 0 {
		return []effort{
			{distance: d, narrow: true},
			{distance: 4 * d, narrow: true},
			{distance: d, age: 32 * d},
			{distance: d, age: 32 * d, quota: 1},
		}
	}
	list := []effort{
		{distance: 6 * d, narrow: true},
		{distance: 3 * d, age: 8 * d, quota: level, narrow: true},
		{distance: 6 * d},
		{distance: d, age: 32 * d},
		{distance: d, age: 32 * d, quota: level},
		{distance: d, age: 8 * d, quota: 1, speculative: true},
		{distance: d / 2, age: 4 * d, quota: level + 1, speculative: true},
	}
	if level > 1 {
		probe := effort{distance: noQuota, age: noQuota, quota: noQuota, speculative: true, probe: true}
		relaxed := probe
		relaxed.unlimited = true
		list = slices.Insert(list, 0, relaxed, probe)
		list = append(list,
			effort{distance: d / 4, age: noQuota, quota: noQuota},
			effort{distance: d / 4, age: noQuota, quota: noQuota, speculative: true})
	}
	return list
}

const (
	firstBudget = 20_000 // steps for an attempt of level 0
	probeCost   = 16     // steps for each rank, below which a probe is unlikely to finish
	lastLevel   = 12     // has no budget, and reaches the start of any history
)

// repair backtracks when the greedy search is stuck: no operation can extend its partial
// linearization. It looks for another ending of that linearization that includes the blocked
// operation, and reports whether it found one.
func (f *fast) repair() bool {
	stuck := int(f.tip().progress())
	hasOptional := len(f.classes.calledIn(-Forever, f.deadlineAt(stuck))) > 0
	everything := effort{distance: stuck + 1, age: stuck + 1, quota: noQuota, speculative: true}
	var exhausted []effort
	passable := map[effort]bool{} // probes that found a path
	for level, began := 0, f.steps; f.err == nil && !f.giveUp(level, f.steps-began); level++ {
		for _, e := range efforts(level) {
			if !hasOptional {
				e.age, e.quota, e.speculative, e.unlimited = noQuota, noQuota, true, false
			}
			e.distance, e.age = min(e.distance, stuck+1), min(e.age, stuck+1)
			if slices.ContainsFunc(exhausted, e.within) || e.probe && (passable[e] || firstBudget<<(2*level) < probeCost*stuck) {
				continue
			}
			if level < lastLevel {
				f.pauseAt = f.steps + firstBudget<<(2*level)
			}
			found := f.try(e)
			complete := !f.stopped()
			f.pauseAt, f.bytes = Forever, 0
			switch {
			case found && e.probe:
				passable[e] = true
			case found:
				return true
			case complete && everything.within(e):
				return false
			case complete:
				exhausted = append(exhausted, e)
			}
		}
	}
	f.culprit = All
	return false
}

func (e effort) within(other effort) bool {
	return e.distance <= other.distance && e.age <= other.age && e.quota <= other.quota &&
		(other.speculative || !e.speculative) && (e.narrow || !other.narrow)
}

// try makes one backtracking attempt for a linearizability search that cannot place its next
// operation. It reports whether it found, within the limits in e, an order that places the operation.
// It adopts that order, unless e.probe marks the attempt as a mere test of whether one exists.
func (f *fast) try(e effort) bool {
	goal := f.tip().progress()
	kept := sort.Search(len(f.checkpoints), func(i int) bool { return int(f.checkpoints[i].progress()) > int(goal)-e.distance })
	var from checkpoint // a nil node stands for the initial states
	if kept > 0 {
		from = f.checkpoints[kept-1]
	}
	previous := f.classesIn(f.order.Taken[from.length:])
	f.spend(previous, -1)
	a := &attempt{graph: &f.graph, supply: f.supply(e, previous), goal: goal, failed: frontier{}, passed: map[uint64]bool{}}
	if e.narrow {
		a.novelty, f.eager = novelty{}, Commutes|Harmless
		defer func() { f.eager = Commutes }()
	}
	if f.keyed {
		a.suspects = []view{{f.step(goal).Key}}
	}
	if e.probe {
		defer f.spend(previous, 1)
		f.culprit = max(f.culprit, Shared)
		v := view{f.culprit}
		return slices.ContainsFunc(f.Model.Initial(), func(s State) bool { return a.explore(a.project(f.root(s), v), v) != nil })
	}
	initial, path := f.findPath(a, from.node)
	if path == nil {
		f.spend(previous, 1)
		return false
	}
	f.order = Order{initial, f.order.Taken[:from.length]}
	f.checkpoints = f.checkpoints[:max(kept-1, 0)]
	f.thinned = min(f.thinned, len(f.checkpoints))
	for _, c := range path {
		f.extend(c.node)
	}
	return true
}

// findPath looks for a sequence of operations that gets a stuck linearizability search past the
// operation that it could not place. It continues the partial linearization "from". If that is nil,
// it starts over from each initial state of the model.
func (f *fast) findPath(a *attempt, from *node) (initial State, path []cursor) {
	if from != nil {
		path = a.explore(from, whole)
		f.culprit = a.culprit
		return f.order.Initial, path
	}
	for i, s := range f.Model.Initial() {
		if path = a.explore(f.root(s), whole); path != nil {
			return s, path
		}
		if i > 0 && a.culprit != f.culprit {
			a.culprit = All
		}
		f.culprit = a.culprit
	}
	return nil, nil
}

// supply selects the operations of unknown outcome, such as timed-out requests, that one
// backtracking attempt of the linearizability search may assume to have taken effect.
func (f *fast) supply(e effort, previous multiset) *supply {
	s := &supply{meter: f.meter, classes: f.classes, spent: f.spent, previous: previous, quota: e.quota, speculative: e.speculative}
	s.unlimited, s.narrow = e.unlimited, e.narrow
	s.offered = slices.Compact(slices.Clone(previous))
	stuck, since := int(f.tip().progress()), int64(-Forever)
	if e.age <= stuck {
		since = f.deadlineAt(stuck - e.age)
	}
	s.until = f.deadlineAt(stuck)
	listed := map[int32]bool{}
	for _, step := range slices.Backward(f.classes.calledIn(since, s.until)) {
		class := f.classes.of[step]
		if !listed[class] && previous.count(class) == 0 && (e.quota > 0 || f.Steps[step].Is(Forced)) {
			listed[class] = true
			s.offered = append(s.offered, class)
		}
	}
	return s
}
