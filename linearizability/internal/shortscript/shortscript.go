// Package shortscript lists every short sequence of requests that a contract can tell apart. The
// idea is that of bounded black-box crash testing (Mohan et al., OSDI 2018).
//
// The requests are the rows of operation.Kinds that a broker has the features for. The package has
// no model of its own: it executes each candidate on the contract's model (problem.Execute). The
// model's state gives the arguments that differ, such as the start, a gap, the end and an offset
// beyond it. Of the values of one argument that are alike in that way and lead to the same state, a
// script uses only the first. These rules also keep the space small:
//
//   - The first message has the first subject, because subjects are interchangeable.
//   - A theme uses only some kinds of request, and only a few purges.
//   - A purge that changes nothing is the last purge, and at most one other step changes nothing.
//
// Scripts have no faults. The caller places those between the steps.
//
//	space := shortscript.New(shortscript.Storage, shortscript.Broker{Contract: c, Features: features})
//	for n := 1; ; n++ {
//		for _, script := range space.Scripts(n) {
//			for _, step := range script.Steps() { ... }
//		}
//	}
package shortscript

import (
	"slices"

	"purgelab/linearizability/foreign/contract"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Theme selects the kinds of request of a script.
type Theme string

const (
	// Storage has appends and every kind of purge, with every argument that differs.
	Storage Theme = "storage"
	// Consumers adds pulls, acks, naks, bookmarks and closed connections to the plainer purges.
	Consumers Theme = "consumers"
	// Lifecycle creates the topic again, with and without deleting it, and creates, deletes and seeks a consumer.
	Lifecycle Theme = "lifecycle"
	// Faults has a few requests of each kind that a recovery must preserve.
	Faults Theme = "faults"
	// Transfer has the appends and plainer purges around an Outage. Each of them changes something.
	Transfer Theme = "transfer"
	// ConsumerTransfer is the part of that theme whose scripts also move a consumer, or have a request of Lifecycle.
	ConsumerTransfer Theme = "consumer-transfer"
)

// Themes lists all themes.
var Themes = []Theme{Storage, Consumers, Lifecycle, Faults, Transfer}

// Close is the F of the step that closes the consumer's connection. It is not a request.
const Close = "close"

// Consumer is the key of the consumer that scripts use.
const Consumer = "consumer-1"

// Broker describes what scripts can ask of a broker.
type Broker struct {
	Contract contract.Contract
	// Features lists what the broker supports, including the features that others imply.
	Features []operation.Feature
	// Subjects are the subjects or keys that an append can have. Without any, appends have none.
	Subjects []string
	// Batches is set if one append can store several messages.
	Batches bool
	// Channels is set if closing a connection returns its unsettled messages.
	Channels bool
	// KeepsNewest is set if the cutoff of a deletion must be the offset of a message.
	KeepsNewest bool
}

// Step is one request of a script.
type Step struct {
	// F and Ask are the request. Messages are named m1, m2 and so on. A position is an offset of
	// the model, whose first message is at 0 in a log and at 1 in a JetStream or Redis stream.
	F   string
	Ask operation.Ask
	// Near, if not empty, is the message closest to Ask.At, and Distance is Ask.At minus its offset.
	// They give the position on a broker that numbers its messages differently.
	Near     op.Payload
	Distance int64
	// Place says how the position or the number to keep relates to the stored messages.
	Place Place
	// Delivered is the number of messages that a pull gets from a broker that does not lag.
	Delivered int
}

// Place classifies an argument by the state in which it is used.
type Place string

const (
	Negative Place = "negative" // below -1
	Zero     Place = "zero"
	Removed  Place = "removed" // below the start
	Start    Place = "start"
	Gap      Place = "gap" // removed, but above the start
	Inside   Place = "inside"
	End      Place = "end"
	Beyond   Place = "beyond"
	Latest   Place = "latest" // whatever the end is when the request takes effect
)

// Script is a sequence of steps. Scripts share the memory of their common beginnings.
type Script struct {
	previous *Script // nil for the empty script
	*edge            // the last step
	// path holds, for each step, its index among the extensions of the steps before it.
	path string
	// traits describe the last step. Only Novel sets them.
	traits []trait
}

func emptyScript(path string) *Script { return &Script{edge: &edge{}, path: path} }

// Key identifies a script among all that its Space returns.
func (s *Script) Key() string { return s.path }

// Steps returns the steps in order. They share memory with other scripts, and must not be changed.
func (s *Script) Steps() (steps []Step) {
	for _, prefix := range s.prefixes() {
		steps = append(steps, prefix.step)
	}
	return steps
}

// Len returns the number of steps.
func (s *Script) Len() (n int) {
	for ; s.previous != nil; s = s.previous {
		n++
	}
	return n
}

// prefixes returns the scripts of the first step, of the first two steps, and so on.
func (s *Script) prefixes() (all []*Script) {
	for ; s.previous != nil; s = s.previous {
		all = append(all, s)
	}
	slices.Reverse(all)
	return all
}

// Space holds the scripts of one theme for one broker. It is not safe for concurrent use.
type Space struct {
	Broker
	theme Theme
	rules broker.Rules
	// levels[n] holds all sequences of n steps, including those that are only beginnings of scripts.
	levels [][]*Script
	nodes  map[nodeKey]*node
	// walking lifts the theme's bound on the number of purges.
	walking     bool
	novelty     *novelty            // nil until the first call of Novel
	tiers       map[int][][]*Script // the results of Tiers
	outageTiers map[int][][]Divided // the results of OutageTiers
}

// New returns the scripts of a theme. It generates them on demand.
func New(theme Theme, b Broker) *Space {
	return &Space{Broker: b, theme: theme, rules: b.Contract.SequentialRules(), levels: [][]*Script{{emptyScript("")}}, nodes: map[nodeKey]*node{}, tiers: map[int][][]*Script{}, outageTiers: map[int][][]Divided{}}
}

// Scripts returns the scripts of exactly n steps, in an order that depends only on the arguments of
// New. Time and memory grow about sevenfold with each step.
func (s *Space) Scripts(n int) (scripts []*Script) {
	if s.Empty() {
		return nil
	}
	for len(s.levels) <= n {
		var longer []*Script
		for _, script := range s.levels[len(s.levels)-1] {
			longer = append(longer, s.extensions(script)...)
		}
		s.levels = append(s.levels, longer)
	}
	for _, script := range s.levels[n] {
		if s.isComplete(script) {
			scripts = append(scripts, script)
		}
	}
	return scripts
}

func (b *Broker) has(f operation.Feature) bool { return slices.Contains(b.Features, f) }

// supports reports whether the broker has the features that a request needs.
func (b *Broker) supports(step Step) bool {
	o := operation.Op{F: step.F, Ask: step.Ask}
	if step.F == operation.Append {
		return true // its subject may be a key
	}
	return !slices.ContainsFunc(o.Needs(), func(f operation.Feature) bool { return !b.has(f) })
}

func isPurge(step Step) bool { return (&operation.Op{F: step.F, Ask: step.Ask}).Removes() }

func deletesMessage(step Step) bool { return (&operation.Op{F: step.F}).DeletesMessage() }

func isAck(step Step) bool { return step.F == operation.Settle || step.F == operation.Return }

func isLifecycle(step Step) bool {
	return step.F == operation.RecreateTopic || step.F == operation.CreateTopic || (&operation.Op{F: step.F}).Repositions()
}
