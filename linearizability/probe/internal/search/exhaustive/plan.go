// Package exhaustive plans and plays the scripts of an exhaustive probe. Package shortscript lists
// their requests. This package adds the topic's settings and the faults, puts the scripts in order,
// and collects those that can share a broker and its faults into batches.
package exhaustive

import (
	"cmp"
	"slices"
	"time"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
)

// MaxSteps is the length of the longest scripts. It counts only their requests.
const MaxSteps = 12

// maxLead is the rank by which a theme may be ahead of another. Beyond that it passes its turn on.
const maxLead = 2

// leadOf extends maxLead for a theme whose novel scripts are longer than those of the others.
func leadOf(theme shortscript.Theme) int {
	return maxLead + shortscript.NovelSteps(theme) - shortscript.NovelSteps(shortscript.Faults)
}

// Options describe the scripts of a plan.
type Options struct {
	Target string
	Nodes  int
	// Steps bounds the length of the scripts. 0 selects MaxSteps.
	Steps int
	// Faults holds faults that are steps of a script. Elects is set if the broker can move a topic's leader.
	Faults []*fault.Fault
	Elects bool
	// Idle is the length of a pause, or 0 for scripts without pauses.
	Idle time.Duration
	// Topics is the number of topics without consumers in a batch.
	Topics int
	// CheapBatches is set if the broker starts and recovers quickly. The scripts of one step then come before
	// all others, in batches of their own.
	CheapBatches bool
	// Shard selects a part of the scripts. The zero value selects all.
	Shard Shard

	// Default has the user's settings, and Shapes other ones. The theme Lifecycle has topics of its own,
	// whose settings enable its requests.
	Default, Lifecycle      Topic
	Shapes, LifecycleShapes []Topic
}

// Shard is one of Count disjoint parts of about equal size. They are numbered from 1.
type Shard struct{ Number, Count int }

// Case is one script of a plan.
type Case struct {
	*script.Script
	// Number is the script's place in the order of the plan, from 1.
	Number int
	Theme  shortscript.Theme
	// Length is the number of steps that package shortscript has chosen.
	Length int

	novel bool
	lane  *lane // nil unless Next has returned the case
}

// Plan hands out every script once, in an order that depends only on its options. The themes take
// turns, and each has its novel scripts before others of the same length. A Plan is not safe for concurrent use.
type Plan struct {
	Options
	lanes  []*lane
	stages []stage
	spaces map[string]*shortscript.Space
	// turn counts the turns of the themes, and issued the scripts handed out.
	turn, issued int
}

// turns is the order in which the themes get a batch. Storage has the most scripts, and the cheapest.
var turns = []shortscript.Theme{
	shortscript.Storage, shortscript.Consumers, shortscript.Storage, shortscript.Faults, shortscript.Storage, shortscript.Lifecycle,
}

// New returns the plan for a broker. It has no scripts if the broker has no purge. If the faults are at
// file system calls, only Purgings lists its scripts.
func New(o Options) *Plan {
	o.Steps, o.Shard = cmp.Or(o.Steps, MaxSteps), cmp.Or(o.Shard, Shard{1, 1})
	p := &Plan{Options: o, stages: stagesUpTo(o.Steps), spaces: map[string]*shortscript.Space{}}
	if len(o.Faults) > 0 && o.Faults[0].AtCall {
		return p
	}
	shapes := append([]Topic{o.Default}, o.Shapes...)
	p.addLanes(shortscript.Storage, p.aftermath, p.storageTopics())
	p.addUndisturbed(shortscript.Consumers, o.Default, o.Shapes)
	p.addUndisturbed(shortscript.Lifecycle, o.Lifecycle, o.LifecycleShapes)
	// The shapes meet each single fault. Their combinations with longer patterns would be too many.
	faulty := slices.DeleteFunc(slices.Clone(shapes), func(t Topic) bool { return t.Faultless })
	for _, pattern := range p.faultPatterns() {
		if pattern.long {
			p.addLane(shortscript.Faults, pattern, o.Default)
			continue
		}
		p.addLanes(shortscript.Faults, always(pattern), faulty)
		if !o.Lifecycle.Faultless {
			p.addLane(shortscript.Lifecycle, pattern, o.Lifecycle)
		}
	}
	return p
}

// storageTopics returns the topics of the theme Storage. They have no consumers if the log can be read
// without them, so the default topic also comes last with consumers.
func (p *Plan) storageTopics() (topics []Topic) {
	for _, t := range append([]Topic{p.Default}, p.Shapes...) {
		topics = append(topics, t.withoutConsumers())
	}
	if len(p.Shapes) == 0 {
		topics[0] = p.Default
	} else if !topics[0].hasConsumers() && p.Default.hasConsumers() {
		topics = append(topics, p.Default)
	}
	topics[0].backlogs = true
	return topics
}

func always(p pattern) func(bool) pattern { return func(bool) pattern { return p } }

// addUndisturbed adds the lanes of a theme that is not about storage. A longer script on its plain topic runs
// more new code than the same script on one more shape, so the shapes follow at a distance.
func (p *Plan) addUndisturbed(theme shortscript.Theme, plain Topic, shapes []Topic) {
	p.addLane(theme, undisturbed, plain)
	first := len(p.lanes)
	p.addLanes(theme, always(undisturbed), shapes)
	for _, l := range p.lanes[first:] {
		l.delay += maxLead
	}
}

// addLanes adds a lane for each set of topics that can share a batch.
func (p *Plan) addLanes(theme shortscript.Theme, patternFor func(faultless bool) pattern, topics []Topic) {
	for topics = slices.Clone(topics); len(topics) > 0; {
		first := topics[0]
		alike := func(t Topic) bool {
			return t.Server == first.Server && t.Faultless == first.Faultless && t.large() == first.large()
		}
		p.addLane(theme, patternFor(first.Faultless), slices.DeleteFunc(slices.Clone(topics), func(t Topic) bool { return !alike(t) })...)
		topics = slices.DeleteFunc(topics, alike)
	}
}

func (p *Plan) addLane(theme shortscript.Theme, pattern pattern, topics ...Topic) {
	if topics = slices.DeleteFunc(topics, func(t Topic) bool { return p.space(theme, &t).Empty() }); len(topics) > 0 {
		l := &lane{plan: p, theme: theme, pattern: pattern, topics: topics, index: len(p.lanes), total: map[int]int{}}
		if topics[0].large() { // large messages are slow
			l.delay = maxLead + 1
		}
		p.lanes = append(p.lanes, l)
	}
}

// Next returns the next batch, or nil if the plan has handed out all scripts. The scripts of a batch
// have the same faults in the same order, and the same Topic.Server.
func (p *Plan) Next() (batch []*Case) {
	for batch == nil {
		theme, behind := turns[p.turn%len(turns)], p.first(func(*lane) bool { return true })
		if behind == nil {
			return nil
		}
		l, opening := behind, p.CheapBatches && behind.stage == 1
		if !opening {
			p.turn++
			if l = p.first(func(l *lane) bool { return l.theme == theme }); l != nil && l.rank() > behind.rank()+leadOf(theme) {
				l = behind
			}
		}
		for weight := 0; l != nil && weight < p.Topics && l.fill() && (!opening || l.stage == 1); {
			p.issued++
			if c, topic := l.take(); c != nil {
				c.Number, batch, weight = p.issued, append(batch, c), weight+topic.Weight(c)
			}
		}
	}
	return batch
}

// first returns the first of the eligible lanes with the lowest rank, or nil.
func (p *Plan) first(eligible func(*lane) bool) (first *lane) {
	for _, l := range p.lanes {
		if eligible(l) && l.fill() && (first == nil || l.rank() < first.rank()) {
			first = l
		}
	}
	return first
}

// Decided records that a script has passed or failed. Only such scripts count towards Scopes.
func (p *Plan) Decided(c *Case) {
	if c.lane == nil {
		return // the script is not from the plan
	} else if c.lane.decided[c.Length]++; c.novel {
		c.lane.undecidedNovel[c.Length]--
	}
}

// Scope says which scripts of a theme have been decided.
type Scope struct {
	Theme string `json:"theme"`
	// Steps is the greatest length up to which all scripts have been decided. Faults, pauses and the
	// probe's own reads do not count as steps.
	Steps int `json:"steps"`
	// NextShare is the share of the scripts with one more step that have been decided.
	NextShare float64 `json:"next_share"`
	// NovelSteps is the greatest length up to which all novel scripts have been decided. Those reach a state
	// or a sequence of requests that no earlier script has.
	NovelSteps int `json:"novel_steps,omitempty"`
	// Scripts counts the decided scripts of any length.
	Scripts int `json:"scripts"`
	// Calls is set if the faults are at file system calls. Scripts then counts those whose calls are known.
	Calls *CallScope `json:"calls,omitempty"`
}

// Scopes returns the scope of each theme that has scripts for the broker.
func (p *Plan) Scopes() (scopes []Scope) {
	for _, theme := range shortscript.Themes {
		lanes := slices.DeleteFunc(slices.Clone(p.lanes), func(l *lane) bool { return l.theme != theme })
		if len(lanes) > 0 {
			scopes = append(scopes, p.scope(lanes))
		}
	}
	return scopes
}

func (p *Plan) scope(lanes []*lane) Scope {
	s := Scope{Theme: string(lanes[0].theme)}
	for n, complete := 1, true; n <= p.Steps; n++ {
		if open := func(l *lane) bool { return !l.hasDecidedNovel(n) }; s.NovelSteps == n-1 && !slices.ContainsFunc(lanes, open) && n <= shortscript.NovelSteps(lanes[0].theme) {
			s.NovelSteps = n
		}
		decided, total := 0, 0
		for _, l := range lanes {
			if decided += l.decided[n]; complete {
				total += l.count(n)
			}
		}
		if s.Scripts += decided; complete && decided == total {
			s.Steps = n
		} else if complete {
			s.NextShare, complete = float64(decided)/float64(total), false
		}
	}
	return s
}
