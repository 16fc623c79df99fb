package exhaustive

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/script"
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

	backlogs bool // the topic gets the scripts of Space.Backlogs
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

func (t *Topic) large() bool { return t.payloadBytes() >= bytesPerWeight }

var consumerFeatures = []operation.Feature{operation.FeaturePollNext, operation.FeatureBookmarks}

func (t *Topic) hasConsumers() bool { return slices.ContainsFunc(consumerFeatures, t.uses) }

func (t *Topic) uses(f operation.Feature) bool {
	return t.Profile.Has(f) && !slices.Contains(t.Without, string(f))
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
	if profile.Has(operation.FeatureSubjects) || profile.Has(adapter.MessageKeys) {
		b.Subjects = adapter.AllSubjects
	}
	if profile.Has(adapter.Recreate) {
		b.Features = append(slices.Clip(b.Features), operation.FeatureRecreateTopic)
	}
	key := fmt.Sprint(theme, profile.Semantics, b.Features, b.Batches, b.KeepsNewest)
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

// unorderedTime returns the timestamp of message mN. The timestamps fall and rise in turn.
func unorderedTime(message op.Payload) op.Timestamp {
	n, _ := strconv.Atoi(strings.TrimPrefix(string(message), "m")) // shortscript names every message so
	return op.Timestamp(100*n + 400*(n%2))
}
