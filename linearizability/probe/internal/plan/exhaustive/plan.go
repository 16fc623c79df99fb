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
	"purgelab/linearizability/probe/internal/plan/compaction"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/operation"
)

// MaxSteps is the length of the longest scripts. It counts only their requests.
const MaxSteps = 12

// Options describe the scripts of a plan.
type Options struct {
	Target string
	Nodes  int
	// Steps bounds the length of the scripts that are not required. 0 selects MaxSteps.
	Steps int
	// Faults holds faults that are steps of a script. Elects is set if the broker can move a topic's leader.
	Faults []*fault.Fault
	Elects bool
	// RestartsForSnapshot is adapter.Snapshots.ByRestart.
	RestartsForSnapshot bool
	// Idle is the length of a pause, or 0 for scripts without pauses.
	Idle time.Duration
	// Topics is the number of topics without consumers in a batch.
	Topics int
	// CheapBatches is set if the broker starts and recovers quickly. A batch then stays small rather than take
	// scripts that are not yet due.
	CheapBatches bool
	// SlowStart is set if a node takes many seconds to start. More scripts then run without faults, and earlier.
	SlowStart bool
	// Cases names the broker's protocol cases.
	Cases []string
	// Shard selects a part of the scripts. The zero value selects all.
	Shard Shard

	// Default has the user's settings, and Shapes other ones. The theme Lifecycle has topics of its own,
	// whose settings enable its requests.
	Default, Lifecycle      Topic
	Shapes, LifecycleShapes []Topic
	// These are as in adapter.Search.
	RaceShapes, WildcardShapes []Topic
	// Compaction is the topic of that theme, or nil.
	Compaction *Topic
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

	queue       *queue          // nil unless a lane has returned the case
	requirement *requirement    // nil unless the case is required
	compaction  *compactionLane // nil unless the case is of that theme
}

// Scripts returns the scripts of some cases.
func Scripts(cases []*Case) (scripts []*script.Script) {
	for _, c := range cases {
		scripts = append(scripts, c.Script)
	}
	return scripts
}

// Plan hands out every script once, in an order that depends only on its options. The required scripts come
// first (required.go), and then those that add most (queue.go). A Plan is not safe for concurrent use.
type Plan struct {
	Options
	lanes    []*lane
	spaces   map[string]*shortscript.Space
	issued   int // the scripts handed out
	required []*requirement
	// aftermaths holds the patterns of the theme Storage, by Topic.Faultless.
	aftermaths map[bool]*pattern
	// size is the part of Topics that a batch may have now, and quickest the shortest time of a batch (size.go).
	size     int
	quickest time.Duration
	// protocol holds the scripts of the protocol cases, of which Next has yet to hand out those from the index issued on.
	protocol []*Case
	// compaction holds the lanes of that theme, and selection the scripts with which each begins.
	compaction []*compactionLane
	selection  []compaction.Script
	// batches counts those handed out, and compactionBatches those of that theme without required scripts.
	batches, compactionBatches int
}

// The paces of the lanes. Storage has the cheapest scripts, and a shape changes mostly the code that stores
// messages. A longer script of another theme runs more new code than the same script on one more shape.
var (
	plainPace      = pace{0, 1}
	mainShapePace  = pace{0.2, 1}
	shapePace      = pace{0.2, 2}
	largePace      = pace{2, 3} // large messages are slow
	faultPace      = pace{0, 1.5}
	lifecyclePace  = pace{0.3, 1.5}
	longFaultPace  = pace{0.5, 2.5}
	otherThemePace = pace{1, 4} // of a theme other than Storage on a shape
	remotePace     = pace{1.5, 6}
)

// slowFaultDelay is added to the ranks of the scripts with faults if a restart is slow.
const slowFaultDelay = 1

// mainShapes is the number of shapes that keep up with the default topic. An adapter lists them first.
const mainShapes = 3

// shapeBacklog bounds the backlogs on those shapes, whose messages may be padded.
const shapeBacklog = 100

// batchRanks bounds the range of ranks in a batch, if batches are cheap.
const batchRanks = 0.6

// New returns the plan for a broker. If the broker has no purge, it has only the theme Compaction. If the faults are at
// file system calls, only Purgings lists its scripts.
func New(o Options) *Plan {
	o.Steps, o.Shard = cmp.Or(o.Steps, MaxSteps), cmp.Or(o.Shard, Shard{1, 1})
	p := &Plan{Options: o, size: o.Topics, spaces: map[string]*shortscript.Space{}}
	for _, shapes := range []*[]Topic{&p.Shapes, &p.LifecycleShapes} {
		*shapes = slices.Clone(*shapes)
		for i := range *shapes {
			(*shapes)[i].shape = i + 1
		}
	}
	if len(o.Faults) > 0 && o.Faults[0].AtCall {
		return p
	}
	p.addCompaction()
	if o.Default.Profile.RefusesPurges {
		return p
	}
	p.addProtocol()
	p.addStorage()
	p.addUndisturbed(shortscript.Consumers, plainPace, p.Default, p.Shapes)
	p.addFaults()
	p.addUndisturbed(shortscript.Lifecycle, lifecyclePace, p.Lifecycle, p.LifecycleShapes)
	p.addTransfer()
	p.addRequired()
	p.addWildcards()
	return p
}

func (p *Plan) addStorage() {
	p.aftermaths = map[bool]*pattern{false: p.aftermath(false), true: p.aftermath(true)}
	for i, t := range p.storageTopics() {
		speed := shapePace
		switch {
		case i == 0:
			speed = plainPace
		case t.shape > 0 && t.shape <= mainShapes:
			speed = mainShapePace
		}
		if p.SlowStart && len(p.aftermaths[t.Faultless].faults()) > 0 {
			p.addLane(shortscript.Storage, shortscript.Storage, preview, t, speed)
		}
		switch l := p.addLane(shortscript.Storage, shortscript.Storage, p.aftermaths[t.Faultless], t, speed); {
		case l == nil:
		case t.Large():
			l.add(extra, mainShapePace, 0, true, true, l.space.Reclaims).pauses = true // the broker may compress a full file
		case i == 0:
			l.add(extra, speed, 0.2, true, true, l.space.Backlogs)
			l.add(extra, speed, 0, true, true, l.space.Extremes)
			l.addWalks(speed)
		case t.shape > 0 && t.shape <= mainShapes:
			l.add(extra, speed, 1, true, true, l.space.Extremes)
			l.add(extra, speed, 1, true, true, func() []*shortscript.Script {
				return slices.DeleteFunc(l.space.Backlogs(), func(s *shortscript.Script) bool { return len(s.Steps()[0].Ask.Payloads) > shapeBacklog })
			})
			l.addWalks(speed)
		}
	}
}

// addUndisturbed adds the lanes of a theme without faults.
func (p *Plan) addUndisturbed(theme shortscript.Theme, speed pace, plain Topic, shapes []Topic) {
	if l := p.addLane(theme, theme, undisturbed, plain, speed); l != nil {
		l.addWalks(speed)
	}
	for _, t := range shapes {
		switch {
		case theme == shortscript.Lifecycle:
			p.addLane(theme, theme, undisturbed, t, remotePace)
		case t.onlyForConsumers() || t.shape <= mainShapes:
			p.addLane(theme, theme, undisturbed, t, shapePace)
		default:
			p.addLane(theme, theme, undisturbed, t, otherThemePace)
		}
	}
}

func (p *Plan) addFaults() {
	const theme = shortscript.Faults
	shapes := slices.DeleteFunc(slices.Clone(p.Shapes), func(t Topic) bool { return t.Faultless })
	for _, pattern := range p.faultPatterns() {
		speed := faultPace
		if pattern.long {
			speed = longFaultPace
		}
		if l := p.addLane(theme, theme, pattern, p.Default, speed); l != nil && pattern.sampled {
			l.addWalks(speed)
			l.addWithLastFaults(speed, l.space.Layers)
		}
		if !pattern.long && !p.Lifecycle.Faultless {
			p.addLane(shortscript.Lifecycle, shortscript.Lifecycle, pattern, p.Lifecycle, otherThemePace)
		}
		// The shapes meet each single fault, and the pairs that are only sampled. Other pairs would be too many.
		for _, t := range shapes {
			switch {
			case !pattern.long:
				p.addLane(theme, theme, pattern, t, remotePace)
			case pattern.sampled && t.shape <= mainShapes:
				if l := p.addLane(theme, shortscript.Storage, pattern, t.withoutConsumers(), longFaultPace); l != nil {
					l.addWithLastFaults(longFaultPace, l.space.Layers)
				}
			case pattern.sampled && !t.onlyForConsumers():
				p.addLane(theme, shortscript.Storage, pattern, t.withoutConsumers(), remotePace)
			}
		}
	}
}

// storageTopics returns the topics of the theme Storage. They have no consumers if the log can be read
// without them, so the default topic also comes last with consumers.
func (p *Plan) storageTopics() (topics []Topic) {
	for _, t := range append([]Topic{p.Default}, p.Shapes...) {
		if t.shape == 0 || !t.onlyForConsumers() || p.Default.onlyForConsumers() {
			topics = append(topics, t.withoutConsumers())
		}
	}
	if len(p.Shapes) == 0 {
		topics[0] = p.Default
	} else if !topics[0].hasConsumers() && p.Default.hasConsumers() {
		topics = append(topics, p.Default)
	}
	return topics
}

// addLane adds a lane with the scripts of the theme requests, which count towards theme. It returns nil if the
// topic has none.
func (p *Plan) addLane(theme, requests shortscript.Theme, pattern *pattern, t Topic, speed pace) *lane {
	l := &lane{plan: p, theme: theme, space: p.space(requests, &t), pattern: pattern, topic: t, index: len(p.lanes), total: map[int]int{}}
	if l.space.Empty() {
		return nil
	}
	if t.Large() && !p.Default.Large() {
		speed = pace{speed.delay + largePace.delay, speed.stretch * largePace.stretch}
	}
	if p.SlowStart && len(pattern.faults()) > 0 {
		speed.delay += slowFaultDelay
	}
	plain := t.shape == 0 && theme != shortscript.Lifecycle && requests != shortscript.ConsumerTransfer && !pattern.long
	if t.uses(operation.FeatureDedupID) && (plain || theme == shortscript.Storage && t.shape <= mainShapes) {
		l.addRetries(speed)
	}
	l.addQueues(speed)
	p.lanes = append(p.lanes, l)
	return l
}

// Next returns the next batch, or nil if the plan has handed out all scripts. The scripts of a batch
// have the same faults in the same order, and the same Topic.Server.
func (p *Plan) Next() (batch []*Case) {
	p.batches++
	switch {
	case p.issued < len(p.protocol):
		batch = slices.Clone(p.protocol[p.issued:min(p.issued+p.nextSize(), len(p.protocol))])
	case !p.hasRequiredLanes() && (p.requiredCompaction() != nil || p.batches%compactionTurn == 0):
		batch = p.nextOfCompaction()
	}
	if batch == nil {
		batch = p.nextOfLanes()
	}
	if batch == nil {
		batch = p.nextOfCompaction()
	}
	for _, c := range batch {
		p.issued++
		c.Number = p.issued
	}
	return batch
}

func (p *Plan) nextOfLanes() (batch []*Case) {
	for batch == nil {
		first := lowest(p.queues(func(*lane) bool { return true }))
		if first == nil {
			return nil
		}
		limit, queues := max(first.rank()+batchRanks, 0), p.queues(first.sharesBatch)
		topics, joining := p.nextSize(), p.Topics/requiredShare
		if first.lane.theme == shortscript.Transfer && p.Topics > 1 && !p.SlowStart {
			topics *= transferTopics
		}
		for weight := 0; weight < topics; {
			q := lowest(queues)
			if q == nil || q.rank() > limit && (p.CheapBatches || batch == nil) {
				break
			}
			if first.required() && !q.required() && (batch == nil || weight >= joining) {
				break
			}
			if c := q.take(); c != nil {
				batch, weight = append(batch, c), weight+q.lane.topic.Weight(c)
			}
		}
	}
	// The first script that fails leads its group, and should be short.
	slices.SortStableFunc(batch, func(a, b *Case) int { return cmp.Or(a.Length-b.Length, a.queue.lane.index-b.queue.lane.index) })
	return batch
}

// sharesBatch reports whether the scripts of a lane can join a batch that begins with q. Themes have batches of their
// own, unless batches are to be few.
func (q *queue) sharesBatch(other *lane) bool {
	l := q.lane
	samePattern := l.pattern == other.pattern || len(l.pattern.begin)+len(other.pattern.begin) == 0
	return samePattern && (l.theme == other.theme || q.required() || l.plan.SlowStart) &&
		l.topic.Server == other.topic.Server && l.topic.Faultless == other.topic.Faultless && l.topic.Large() == other.topic.Large()
}

// queues returns the queues of the eligible lanes.
func (p *Plan) queues(eligible func(*lane) bool) (queues []*queue) {
	for _, l := range p.lanes {
		if eligible(l) {
			queues = append(queues, l.queues...)
		}
	}
	return queues
}

// lowest returns the first of the open queues with the lowest rank, or nil.
func lowest(queues []*queue) (first *queue) {
	for _, q := range queues {
		if q.open() && (first == nil || q.rank() < first.rank()) {
			first = q
		}
	}
	return first
}

// Decided records that a script has passed or failed. Only such scripts count towards Scopes and Missing.
func (p *Plan) Decided(c *Case) {
	if c.requirement != nil {
		c.requirement.decided = true
	}
	switch q := c.queue; {
	case c.compaction != nil:
		c.compaction.decided[c.Length]++
	case q == nil: // the script is not from a lane
	case q.kind == extra:
		q.lane.extras++
	default:
		q.lane.decided[c.Length]++
		q.undecided[c.Length]--
	}
}
