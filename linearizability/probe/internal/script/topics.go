package script

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"purgelab/linearizability/internal/ddmin"
	"purgelab/linearizability/probe/internal/fault"
)

// otherTopic begins the part of a script that runs on a further topic of the same broker.
const otherTopic = "other-topic"

// maxTopics bounds the topics of a script.
const maxTopics = 1000

// Order says when the further topics of a script send their requests. It holds up to the first fault, pause or
// read, at which all topics wait for each other.
type Order string

const (
	Before Order = "before" // one topic after the other, and then the first topic
	After  Order = "after"  // the first topic, and then one after the other
	During Order = "during" // all topics at once
)

var orders = []Order{Before, After, During}

// Topics returns a script for each topic, the first topic's first.
func (s *Script) Topics() []*Script {
	var topics []*Script
	for _, own := range append([]*Script{s}, s.Others...) {
		c := own.clone()
		c.Target, c.Nodes, c.Others, c.Order = s.Target, s.Nodes, nil, ""
		topics = append(topics, c)
	}
	return topics
}

// Together returns the script that runs some scripts on one broker, or nil if there are none or their faults differ.
func Together(order Order, topics ...*Script) *Script {
	if len(topics) == 0 || slices.ContainsFunc(topics, func(t *Script) bool { return !slices.Equal(t.FaultSteps(), topics[0].FaultSteps()) }) {
		return nil
	}
	s := topics[0].clone()
	if s.Others, s.Order = nil, ""; len(topics) > 1 {
		s.Others, s.Order = slices.Clone(topics[1:]), order
	}
	return s
}

// beginTopic ends the steps of one topic, and begins the settings of the next.
func (p *parser) beginTopic(args []string) error {
	switch {
	case len(args) != 1 || !slices.Contains(orders, Order(args[0])):
		return fmt.Errorf("%s takes one of %v", otherTopic, orders)
	case p.order != "" && p.order != Order(args[0]):
		return fmt.Errorf("expected %s %s, because a script has one order for all its topics", otherTopic, p.order)
	case len(p.ended)+1 == maxTopics:
		return fmt.Errorf("a script has at most %d topics", maxTopics)
	}
	next := newParser()
	next.begun, next.order, next.ended = true, Order(args[0]), append(p.ended, new(p.Script))
	*p = next
	return nil
}

// writeTopic writes the settings and the steps of one topic. The text between separates them.
func (s *Script) writeTopic(b *strings.Builder, between string) {
	for _, name := range slices.Sorted(maps.Keys(s.Settings)) {
		fmt.Fprintf(b, "set %s=%s\n", name, s.Settings[name])
	}
	if len(s.Without) > 0 {
		fmt.Fprintf(b, "without %s\n", strings.Join(s.Without, " "))
	}
	b.WriteString(between)
	for i := range s.Steps {
		if s.Steps[i].Own && (i == 0 || !s.Steps[i-1].Own) {
			b.WriteString(ownSteps + "\n")
		}
		b.WriteString(s.Steps[i].String() + "\n")
	}
}

// Lines returns the steps as the script's file has them, with the line that begins each further topic.
func (s *Script) Lines() (lines []string) {
	for i, topic := range s.Topics() {
		if i > 0 {
			lines = append(lines, otherTopic+" "+string(s.Order))
		}
		for k := range topic.Steps {
			lines = append(lines, topic.Steps[k].String())
		}
	}
	return lines
}

// FewestTopics takes scripts that failed while they shared a broker, and returns a script of as few of them as
// still fail. The first kept of them stay. It returns nil if they do not fail again in some rounds.
func (k *Shrinker) FewestTopics(ctx context.Context, topics []*Script, kept, rounds int) *Script {
	var search *ddmin.Search[*Script]
	for round := 1; ; round++ {
		search = k.search(topics[0], round)
		if search.First(ctx, min(len(topics)*len(topics), len(orders)), func(i int) *Script { return Together(orders[i], topics...) }) >= 0 {
			break
		}
		if round == rounds || ctx.Err() != nil {
			return nil
		}
	}
	search.RemoveChunks(ctx, func(s *Script) int { return 1 + len(s.Others) - kept }, func(s *Script, from, to int) *Script {
		return Together(s.Order, slices.Delete(s.Topics(), kept+from, kept+to)...)
	})
	return search.Best
}

// TrimTopics removes the faults, settings and steps that the failure of a script with several topics does not need.
func (k *Shrinker) TrimTopics(ctx context.Context, s *Script) *Script {
	search := k.search(s, 1)
	for _, change := range []func(*Script) *Script{
		(*Script).faultless,
		(*Script).hurried,
		func(t *Script) *Script { return t.withoutSettings(slices.Collect(maps.Keys(t.Settings))...) },
	} {
		search.Try(ctx, func(s *Script) *Script {
			topics := s.Topics()
			for i := range topics {
				topics[i] = change(topics[i])
			}
			return Together(s.Order, topics...)
		})
	}
	for n := range 1 + len(s.Others) {
		search.TryEach(ctx, func(s *Script) int { return len(s.Topics()[n].Steps) }, func(s *Script, i int) *Script {
			topics := s.Topics()
			topics[n] = topics[n].filter(func(k int, _ *Step) bool { return k != i })
			return Together(s.Order, topics...)
		})
	}
	return search.Best
}

// CanShare reports whether the script can be one of a batch.
func (s *Script) CanShare() bool {
	alone := slices.ContainsFunc(s.Steps, func(step Step) bool {
		return step.Races || step.Verb == Bystander || step.Verb == NoWriteBack || step.Verb == CheckSpace
	})
	return s.Others == nil && !alone && fault.First(s.Faults(), func(f *fault.Fault) bool { return f.OneTopic || f.AtCall }) == nil
}
