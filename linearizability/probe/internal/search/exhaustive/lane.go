package exhaustive

import (
	"cmp"
	"maps"
	"slices"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/script"
)

// lane holds scripts that can share a batch: those of one theme and one pattern of faults, on topics
// that need the same server. It orders them by stage, and then by topic.
type lane struct {
	plan    *Plan
	theme   shortscript.Theme
	pattern pattern
	topics  []Topic
	// index is the lane's place among those of the plan.
	index int
	// delay is added to the rank of its scripts that have more than one step.
	delay int

	// The next script is pending[0], on topics[topic-1]. It belongs to the given stage, counted from 1.
	stage, topic int
	pending      []placed
	// These count the scripts by length: all of them, if known, those that any shard has taken, and those
	// that are decided.
	total          map[int]int
	taken, decided [MaxSteps + 1]int
	// undecidedNovel counts the novel scripts that are taken and not decided.
	undecidedNovel [MaxSteps + 1]int
}

// stage holds the novel scripts of one length, or the others. Every script of one step counts as novel.
type stage struct {
	length int
	novel  bool
}

// novelLead is the number of steps by which the novel scripts are ahead of the others.
const novelLead = 2

func (s stage) rank() int {
	if s.novel {
		return s.length
	}
	return s.length + novelLead
}

// stagesUpTo returns the stages of a lane, in order.
func stagesUpTo(steps int) (stages []stage) {
	for _, novel := range []bool{true, false} {
		for length := 1; length <= steps; length++ {
			stages = append(stages, stage{length, novel})
		}
	}
	slices.SortStableFunc(stages, func(a, b stage) int { return cmp.Compare(a.rank(), b.rank()) })
	return stages
}

func (l *lane) current() stage { return l.plan.stages[l.stage-1] }

// rank orders the lanes by their next scripts.
func (l *lane) rank() int {
	if l.stage == 1 {
		return 1
	}
	return l.current().rank() + l.delay
}

// placed is a sequence of requests with the place of the pattern's faults.
type placed struct {
	requests *shortscript.Script
	span
}

// sequences lists the requests of the scripts of one length on a topic: those of the first pass, or the others.
func (l *lane) sequences(t *Topic, length int, novel bool) []*shortscript.Script {
	space := l.plan.space(l.theme, t)
	first := space.Novel(length)
	if length == 1 {
		first = space.Scripts(1)
	}
	if novel && t.backlogs && length == shortscript.BacklogSteps {
		return slices.Concat(first, space.Backlogs())
	} else if novel {
		return first
	}
	done := map[string]bool{}
	for _, s := range first {
		done[s.Key()] = true
	}
	return slices.DeleteFunc(space.Scripts(length), func(s *shortscript.Script) bool { return done[s.Key()] })
}

func (l *lane) place(sequences []*shortscript.Script) (scripts []placed) {
	for _, requests := range sequences {
		for _, s := range l.pattern.spans(requests.Steps()) {
			scripts = append(scripts, placed{requests, s})
		}
	}
	return scripts
}

// count returns the number of the lane's scripts of one length that belong to the plan's shard.
func (l *lane) count(length int) int {
	if _, known := l.total[length]; !known {
		all := 0
		for i := range l.topics {
			all += len(l.place(l.sequences(&l.topics[i], length, true))) + len(l.place(l.sequences(&l.topics[i], length, false)))
		}
		l.total[length] = 0
		for n := range all {
			if l.owns(length, n) {
				l.total[length]++
			}
		}
	}
	return l.total[length]
}

// owns reports whether the nth script of a length belongs to the plan's shard.
func (l *lane) owns(length, n int) bool {
	return (l.index+length+n)%l.plan.Shard.Count == l.plan.Shard.Number-1
}

// fill makes the next script available to take. It returns false if there is none.
func (l *lane) fill() bool {
	for len(l.pending) == 0 {
		if l.stage == 0 || l.topic == len(l.topics) {
			if l.stage == len(l.plan.stages) {
				return false
			}
			l.stage, l.topic = l.stage+1, 0
		}
		l.pending = l.place(l.sequences(&l.topics[l.topic], l.current().length, l.current().novel))
		l.topic++
	}
	return true
}

// take returns the next script and its topic, or nil if it belongs to another shard. The call must follow one
// of fill that returned true.
func (l *lane) take() (*Case, *Topic) {
	next, t, length := l.pending[0], &l.topics[l.topic-1], l.current().length
	l.pending = l.pending[1:]
	if l.taken[length]++; !l.owns(length, l.taken[length]-1) {
		return nil, nil
	}
	if l.current().novel {
		l.undecidedNovel[length]++
	}
	c := &Case{Theme: l.theme, Length: length, novel: l.current().novel, lane: l, Script: &script.Script{
		Target: l.plan.Target, Nodes: l.plan.Nodes, Settings: maps.Clone(t.Settings), Without: t.Without, Attempts: 1,
	}}
	requests := next.requests.Steps()
	for i := 0; i <= len(requests); i++ {
		if i == next.from {
			c.Steps = append(c.Steps, l.pattern.begin...)
		}
		if i == next.to {
			c.Steps = append(c.Steps, l.pattern.end...)
		}
		if i < len(requests) {
			c.Steps = append(c.Steps, t.steps(requests[i], requests[i+1:])...)
		}
		// If purges apply late, only the node with the fault is to meet the purge and the next request together.
		if next.from <= i && i < min(next.to, len(requests)-1) && isRemoval(requests[i]) && l.plan.Idle > 0 && t.Profile.Contract().AllowsLatePurges() {
			c.Steps = append(c.Steps, script.Step{Verb: script.Wait, Delay: max(l.plan.Idle, t.Profile.ReplicaLag)})
		}
	}
	return c, t
}

// hasDecidedNovel reports whether all novel scripts of a length are decided.
func (l *lane) hasDecidedNovel(length int) bool {
	own := slices.Index(l.plan.stages, stage{length, true}) + 1
	return (l.stage > own || l.stage == own && l.topic == len(l.topics) && len(l.pending) == 0) && l.undecidedNovel[length] == 0
}
