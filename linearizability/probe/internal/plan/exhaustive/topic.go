package exhaustive

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Topic is a configuration of the topics on which scripts run.
type Topic struct {
	// Settings and Without are those of a script.
	Settings map[string]string
	Without  []string
	// Profile describes such a topic, with the features that Profile.Select has left.
	Profile adapter.Profile
	// Server is equal for topics that one broker can serve.
	Server string
	// Faultless is set if the settings rule out the plan's faults.
	Faultless bool
	// Positionless is set if the reply to an append has no position.
	Positionless bool

	shape int // its place among the shapes, from 1, or 0 if it is none
}

const (
	// consumerWeight is how many topics without consumers load a broker as much as one with consumers.
	consumerWeight = 3
	// bytesPerWeight is the size of a script's messages that loads a broker as much as one more topic.
	bytesPerWeight = 128 << 10
)

// Weight returns the load of a script on the topic.
func (t *Topic) Weight(c *Case) int {
	weight := 1
	if t.hasConsumers() {
		weight = consumerWeight
	}
	return weight + c.Messages()*t.payloadBytes()/bytesPerWeight
}

func (t *Topic) payloadBytes() int {
	return adapter.Settings(t.Settings).Int(adapter.PayloadBytes.Name)
}

// Large reports whether one of the topic's messages loads a broker as much as another topic.
func (t *Topic) Large() bool { return t.payloadBytes() >= bytesPerWeight }

var consumerFeatures = []operation.Feature{operation.FeaturePollNext, operation.FeatureBookmarks}

func (t *Topic) hasConsumers() bool { return slices.ContainsFunc(consumerFeatures, t.uses) }

func (t *Topic) uses(f operation.Feature) bool {
	return t.Profile.Has(f) && !slices.Contains(t.Without, string(f))
}

// onlyForConsumers reports whether the topic has a setting that only its consumers notice.
func (t *Topic) onlyForConsumers() bool {
	return t.Profile.Limits.Unacked > 0 || t.uses(adapter.CumulativeAcks)
}

// withoutConsumers returns a topic whose consumers are not read, unless only they show what a purge did.
func (t Topic) withoutConsumers() Topic {
	readable := t.uses(operation.FeaturePollOffset) || t.uses(operation.FeaturePollFirst)
	if !readable || t.Profile.Contract().SequentialRules().Cursors {
		return t
	}
	for _, f := range consumerFeatures {
		if t.uses(f) {
			t.Without = append(slices.Clip(t.Without), string(f))
		}
	}
	return t
}

// space returns the requests of a theme on a topic. Topics with equal features share one space.
func (p *Plan) space(theme shortscript.Theme, t *Topic) *shortscript.Space {
	profile := &t.Profile
	b := shortscript.Broker{
		Contract: profile.Contract(), Features: profile.Features,
		Batches: profile.MaxAppend != 1, Channels: profile.Has(adapter.Channels), KeepsNewest: profile.KeepsNewest,
	}
	b.Features = slices.DeleteFunc(slices.Clone(b.Features), func(f operation.Feature) bool { return slices.Contains(adapter.CompactionFeatures, f) })
	if profile.Has(operation.FeatureSubjects) || profile.Has(adapter.MessageKeys) {
		b.Subjects = profile.Subjects().Names[:2]
	}
	if profile.Has(adapter.Recreate) {
		b.Features = append(slices.Clip(b.Features), operation.FeatureRecreateTopic)
	}
	if profile.Expires() || profile.Limits.Unacked > 0 { // the space knows no limits, and so not which messages a pull gets
		b.Features = slices.DeleteFunc(slices.Clone(b.Features), func(f operation.Feature) bool {
			return theme != shortscript.Storage && (f == operation.FeatureAcks || f == operation.FeatureNaks)
		})
	}
	key := fmt.Sprint(theme, profile.Semantics, b.Subjects, b.Channels, b.FeaturesOf(theme), b.Batches, b.KeepsNewest)
	if p.spaces[key] == nil {
		p.spaces[key] = shortscript.New(theme, b)
	}
	return p.spaces[key]
}

// steps returns the steps of a script that send one request. The second argument holds the requests
// that follow it.
func (t *Topic) steps(request shortscript.Step, later []shortscript.Step) (steps []script.Step) {
	step := script.Step{Verb: request.F, Ask: request.Ask}
	if request.Near != "" && !t.Positionless {
		step.Ask.At, step.At = nil, script.Reference{Message: request.Near, Offset: request.Distance}
	}
	switch limit := t.Profile.MaxPull; {
	case request.F == shortscript.Close:
		return []script.Step{{Verb: script.Close}}
	case request.F == operation.Append && t.Profile.Has(operation.FeatureProducerTime):
		step.Ask.Timestamp = new(unorderedTime(step.Ask.Payloads[0]))
	case request.F == operation.Poll:
		if t.Profile.Contract().AllowsLateReads() && slices.ContainsFunc(later, needsDelivery) {
			steps = append(steps, script.Step{Verb: script.CatchUp})
		}
		for missing := request.Delivered - limit; limit > 0 && missing > 0; missing -= limit {
			steps = append(steps, step)
		}
	}
	return append(steps, step)
}

// readsOf returns the polls that read the messages of an append, if it has only a few. They tell the probe the
// timestamps that it looks up after a removal, and fill the caches that a removal must clear.
func (t *Topic) readsOf(request shortscript.Step) (polls []script.Step) {
	const few = 2
	if !t.uses(operation.FeaturePollOffset) || t.Positionless || t.Large() || len(request.Ask.Payloads) > few {
		return nil
	}
	for _, m := range request.Ask.Payloads {
		polls = append(polls, script.Step{Verb: operation.Poll, Ask: operation.Ask{Strategy: op.AtOffset, Max: new(uint32(1))}, At: script.Reference{Message: m}})
	}
	return polls
}

// forEachConsumer repeats a consumer's pulls, acks and naks for the other consumers, if those have other
// filters. A broker has separate code for each kind of filter. earlier holds the script's previous requests.
func (t *Topic) forEachConsumer(steps []script.Step, earlier []shortscript.Step) (all []script.Step) {
	// Otherwise the probe drains one of the others to see whether the broker has caught up.
	c := t.Profile.Contract()
	undrained := !c.AllowsLateReads() || t.Profile.ReportsLag && !c.AllowsStaleReads() && !c.AllowsShortPolls()
	for _, step := range steps {
		all = append(all, step)
		if !undrained || !t.uses(operation.FeatureSubjects) || step.Ask.Key == "" || step.Verb == operation.Purge {
			continue
		}
		for _, step.Ask.Key = range adapter.Keys[1:] {
			filter := t.Profile.Subjects().Filters[step.Ask.Key]
			filteredOut := filter != "" && len(step.Ask.Payloads) > 0 && slices.ContainsFunc(earlier, func(s shortscript.Step) bool {
				return s.F == operation.Append && !broker.Matches(filter, s.Ask.Subject) && slices.Contains(s.Ask.Payloads, step.Ask.Payloads[0])
			})
			if !filteredOut {
				all = append(all, step)
			}
		}
	}
	return all
}

// unorderedTime returns the timestamp of message mN. The timestamps fall and rise in turn.
func unorderedTime(message op.Payload) op.Timestamp {
	n, _ := strconv.Atoi(strings.TrimPrefix(string(message), "m")) // shortscript names every message so
	return op.Timestamp(100*n + 400*(n%2))
}
