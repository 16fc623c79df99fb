package exhaustive

import (
	"slices"

	"purgelab/linearizability/internal/shortscript"
)

// The order of a plan follows from a rank that each script has. Within a lane, the scripts have levels: those
// that add most come first, and each unit of level holds several times as many scripts as the one before.
// A lane's pace turns levels into ranks, so that a lane of less interest is sampled early and completed late.

// The levels at which the queues of a lane begin. Each queue is spread evenly over one unit.
const (
	// Tier n of shortscript.Space.Tiers has the level n, and the other scripts of n steps have n + lengthLevel.
	lengthLevel = 0.5
	// furtherLevel is added for the places of a fault other than the main one.
	furtherLevel = 1.5
	// Long scripts make the most of a process that serves only one topic. In a batch they would mostly repeat
	// the failures of shorter ones.
	loneWalkLevel, walkLevel = 0.5, 3
)

// openingRank bounds the rank of the scripts of one step if batches are cheap, so that a default search completes them.
const openingRank = 0.8

// walks is the number of random scripts of a lane that has any. They have more steps than any novel script.
const walks, shortestWalk = 60, 7

// pace gives a script of some level the rank delay + level*stretch.
type pace struct{ delay, stretch float64 }

// queueKind says how the scripts of a queue count towards a Scope.
type queueKind int

const (
	novel queueKind = iota
	other
	extra // not part of any scope
)

// queue is a part of a lane's scripts, which is listed when its turn comes.
type queue struct {
	lane *lane
	kind queueKind
	// shortest and longest bound the lengths of the scripts.
	shortest, longest int
	// The ranks of the scripts rise evenly from the first one by width.
	first, width float64
	list         func() []placed
	// pauses makes the scripts wait after their first request, and reads makes them read after each removal.
	pauses, reads bool
	// retries makes them end with a retry of each append.
	retries bool

	listed  bool
	scripts []placed
	taken   int
	// undecided counts the listed scripts by length, until they are decided.
	undecided [MaxSteps + 1]int
}

// rank is that of the next script.
func (q *queue) rank() float64 {
	return q.first + q.width*float64(q.taken)/float64(max(len(q.scripts), 1))
}

// required reports whether the queue holds required scripts.
func (q *queue) required() bool { return q.first < 0 }

// open reports whether the queue may have a further script.
func (q *queue) open() bool { return !q.listed || q.taken < len(q.scripts) }

// take returns the next script, or nil if the queue turns out to be empty.
func (q *queue) take() *Case {
	if !q.listed {
		q.listed = true
		tooLong := func(s placed) bool { return s.requirement == nil && s.requests.Len() > q.lane.plan.Steps }
		q.scripts = slices.DeleteFunc(q.list(), tooLong)
		for _, s := range q.scripts {
			q.undecided[s.requests.Len()]++
		}
	}
	if !q.open() {
		return nil
	}
	q.taken++
	return q.lane.newCase(q, q.scripts[q.taken-1])
}

// add adds a queue at a level. main and further select the places of the faults.
func (l *lane) add(kind queueKind, p pace, level float64, main, further bool, sequences func() []*shortscript.Script) *queue {
	if l.pattern.sampled {
		kind = extra
	}
	q := &queue{lane: l, kind: kind, shortest: 2, longest: MaxSteps, first: p.delay + level*p.stretch, width: p.stretch}
	q.list = func() []placed { return slices.DeleteFunc(l.place(sequences(), main, further), l.isRequired) }
	l.queues = append(l.queues, q)
	return q
}

// addQueues adds the queues that together hold each script of the lane's space once. Every script of one step
// counts as novel.
func (l *lane) addQueues(p pace) {
	if l.theme == shortscript.Transfer {
		l.addTransferQueues(p)
		return
	}
	steps := l.plan.Steps
	// The simplest bugs are to be reported with the simplest scripts, so those of two steps open the plainest lanes.
	opening := 1
	if l.topic.shape == 0 && !l.pattern.interior {
		opening = 2
	}
	delay := p.delay
	if l.plan.CheapBatches {
		delay = min(delay, openingRank)
	}
	first := l.add(novel, pace{delay, 0}, 0, true, true, func() []*shortscript.Script {
		if opening == 1 {
			return l.space.Scripts(1)
		}
		return slices.Concat(l.space.Scripts(1), l.space.Novel(2))
	})
	first.shortest, first.longest = 1, opening
	for tier := range shortscript.TierCount {
		sequences := func() []*shortscript.Script {
			scripts := slices.DeleteFunc(slices.Clone(l.space.Tiers(steps)[tier]), func(s *shortscript.Script) bool { return s.Len() <= opening })
			if tier == 0 || l.topic.shape == 0 {
				return scripts
			}
			// Each shape begins elsewhere, so that together they soon run every script.
			from := len(scripts) * l.topic.shape / (len(l.plan.Shapes) + 1) % max(len(scripts), 1)
			return slices.Concat(scripts[from:], scripts[:from])
		}
		l.add(novel, p, float64(tier), true, false, sequences).shortest = opening + 1
		if l.pattern.interior && !l.pattern.sampled {
			l.add(novel, p, float64(tier)+furtherLevel, false, true, sequences)
		}
	}
	for length := 2; length <= steps && !l.pattern.sampled; length++ {
		l.add(other, p, float64(length)+lengthLevel, true, true, func() []*shortscript.Script {
			done := map[string]bool{}
			for _, s := range l.space.Novel(length) {
				done[s.Key()] = true
			}
			return slices.DeleteFunc(l.space.Scripts(length), func(s *shortscript.Script) bool { return done[s.Key()] })
		})
	}
}

// addWalks adds a queue of long random scripts, unless the plan's scripts are to be short.
func (l *lane) addWalks(p pace) {
	level := float64(walkLevel)
	if l.plan.Topics == 1 {
		level = loneWalkLevel
	}
	if steps := l.plan.Steps; steps >= shortestWalk {
		q := l.add(extra, p, level, true, false, func() []*shortscript.Script { return l.space.Walks(walks, steps) })
		q.width, q.reads = 2*q.width, true
	}
}

// addRetries adds a queue of scripts that end by sending all their appends again, after a removal and the lane's faults.
func (l *lane) addRetries(p pace) {
	l.addWithLastFaults(p, func() []*shortscript.Script { return l.space.Removals(l.plan.Steps) }).retries = true
}

// addWithLastFaults adds a queue that opens the lane, and whose scripts have the faults at their last place.
func (l *lane) addWithLastFaults(p pace, sequences func() []*shortscript.Script) *queue {
	q := l.add(extra, pace{p.delay, 0}, 0, true, true, nil)
	q.list = func() (scripts []placed) {
		for _, requests := range sequences() {
			if spans := l.pattern.spans(requests.Steps()); len(spans) > 0 {
				scripts = append(scripts, l.placeAt(requests, spans[len(spans)-1])...)
			}
		}
		return scripts
	}
	return q
}
