package search

import (
	"context"
	"slices"
	"sort"
)

// Fast decides a problem. It extends one order greedily, earliest deadline first. At a
// dead end it repairs the order: it goes back some distance and searches from there for a
// way past the dead end, with growing distance and effort.
//
// Any order that it completes is valid, however it was found. It reports that no order
// exists only after an attempt that began at the initial states, was offered every
// Optional step, and ran to its end.
//
// If refuted is not nil, Fast calls it once, when a repair first becomes expensive. It
// returns true if the caller has its own proof that no order exists.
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
		return Result{Linearizable: true, Order: &f.order, Steps: f.steps}
	}
	return Result{Err: f.err, Steps: f.steps, Reached: f.deadlineAt(int(f.tip().progress())), Key: f.culprit}
}

// expensiveLevel is the first level of repair that valid histories rarely need.
const expensiveLevel = 2

type fast struct {
	graph
	order Order
	// checkpoints are nodes of the order: all recent ones, and a sample of the others.
	checkpoints []checkpoint
	thinned     int     // checkpoints[:thinned] are the sample
	spent       []int32 // by class, the Optional steps in the order
	keyed       bool    // some step has a key
	culprit     Key
	// giveUp is asked before each level of a repair, with the steps spent on that repair.
	giveUp func(level int, spent int64) bool
}

type checkpoint struct {
	*node
	length int // of the order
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

// run reports whether it ordered all steps.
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

// extend adds a node to the order.
func (f *fast) extend(n *node) {
	for _, class := range f.classesIn(n.taken) {
		f.spent[class]++
	}
	f.order.Taken = append(f.order.Taken, n.taken...)
	n.taken, n.used = nil, nil
	f.checkpoints = append(f.checkpoints, checkpoint{n, len(f.order.Taken)})
	if len(f.checkpoints)-f.thinned > recentCheckpoints+checkpointStride {
		f.checkpoints = slices.Delete(f.checkpoints, f.thinned+1, f.thinned+checkpointStride)
		f.thinned++
	}
}

// classesIn lists the Optional steps that a part of an order uses up.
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

// effort describes one attempt.
type effort struct {
	distance    int // in ranks before the dead end, at which the attempt begins
	age         int // in ranks before the dead end, within which Optional steps were called
	quota       int
	speculative bool
	// narrow takes Harmless steps at once and prunes by novelty. It can miss an order.
	narrow bool
	// probe only asks whether the projection that failed last has any path.
	probe bool
	// unlimited lets a probe reuse Optional steps, so that it need not count them.
	unlimited bool
}

// efforts lists the attempts of a level. An Optional step that is used without need may
// be missing much later, so a longer search without such steps precedes a shorter one with
// them. Recent ones come first, because a timed-out request rarely takes effect late.
func efforts(level int) []effort {
	d := 8 << (2 * level)
	if level == 0 {
		return []effort{{distance: d, narrow: true}, {distance: 6 * d, narrow: true}, {distance: d, age: 32 * d}, {distance: d, age: 32 * d, quota: 1}}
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

// repair replaces the end of the order with a path past the dead end.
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

// try makes one attempt, and adopts the path that it finds.
func (f *fast) try(e effort) bool {
	stuck := f.tip()
	kept := sort.Search(len(f.checkpoints), func(i int) bool {
		return int(f.checkpoints[i].progress()) > int(stuck.progress())-e.distance
	})
	length, initial := 0, f.Model.Initial()
	if kept > 0 {
		length, initial = f.checkpoints[kept-1].length, []State{f.order.Initial}
	}
	previous := f.classesIn(f.order.Taken[length:])
	for _, class := range previous {
		f.spent[class]--
	}
	a := &attempt{graph: &f.graph, supply: f.supply(e, previous), goal: stuck.progress(), failed: frontier{}, passed: map[uint64]bool{}}
	if e.narrow {
		a.novelty, f.eager = novelty{}, Commutes|Harmless
		defer func() { f.eager = Commutes }()
	}
	if f.keyed {
		a.suspects = []view{{f.step(a.goal).Key}}
	}
	found, suspect := false, f.culprit
	for i, state := range initial {
		var start *node
		if kept > 0 {
			start = f.checkpoints[kept-1].node
		} else {
			start = f.root(state)
		}
		if e.probe {
			v := view{max(suspect, Shared)}
			if found, f.culprit = a.explore(a.project(start, v), v) != nil, v.key(); found {
				break
			}
			continue
		}
		if path := a.explore(start, whole); path != nil {
			f.order = Order{state, f.order.Taken[:length]}
			f.checkpoints = f.checkpoints[:max(kept-1, 0)]
			f.thinned = min(f.thinned, len(f.checkpoints))
			for _, c := range path {
				f.extend(c.node)
			}
			return true
		}
		if i > 0 && a.culprit != f.culprit {
			a.culprit = All
		}
		f.culprit = a.culprit
	}
	for _, class := range previous {
		f.spent[class]++
	}
	return found
}

// supply selects the Optional steps for an attempt.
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
