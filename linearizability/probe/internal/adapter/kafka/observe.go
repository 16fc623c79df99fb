package kafka

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/internal/kafkacase"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

func (b *broker) waivers() []string {
	all := slices.Concat(b.Allow, b.Without)
	for _, d := range b.Waived {
		all = append(all, string(d.Waiver))
	}
	return all
}

func (b *broker) waives(w adapter.Waiver) bool { return kafkacase.Waives(b.waivers(), string(w)) }

// observe notes a violation that the history cannot show, unless the user has waived it.
func (b *broker) observe(v adapter.Violation) {
	if b.waives(v.Waiver) {
		return
	}
	if v.Waiver != "" {
		v.Reason += "; " + v.Waiver.Flag() + " accepts that"
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.ContainsFunc(b.observed, func(other adapter.Violation) bool { return other.Class == v.Class && other.Promise == v.Promise }) {
		v.Reason = string(v.Class) + ": " + v.Reason
		b.observed, b.everObserved = append(b.observed, v), true
	}
}

// Observed implements adapter.Observing.
func (b *broker) Observed() (violations []adapter.Violation) {
	b.mu.Lock()
	defer b.mu.Unlock()
	violations, b.observed = b.observed, nil
	return violations
}

// bound is the start or the end of the log, as one client knows it.
type bound struct {
	name string
	ask  operation.Ask // the ListOffsets that returns it
	// seen is the latest value that the client has been told, other than in passing.
	seen int64
}

// checkReported checks the value that a Fetch or a Produce has reported for a bound. Bounds only rise, so it must
// lie between the one seen before the request, and the one that ListOffsets gives after it. If those two
// contradict each other, the history shows that. Beside other clients most values exceed the one seen, and only lower ones
// are checked.
func (c *client) checkReported(ctx context.Context, api kmsg.Key, known *bound, reported int64) {
	waiver := adapter.Waiver(kafkacase.FetchBounds)
	if api == kmsg.Produce {
		waiver = kafkacase.ProduceLogStart
	}
	switch b := c.broker; {
	case reported == known.seen || !b.Sequential && (reported > known.seen || b.RecreatesTopic()):
		return
	case b.changesLeaders() || c.epoch == anyEpoch && b.Local || b.waives(waiver):
		return // a new leader or a follower may be behind
	}
	before := known.seen
	if answer, err := c.listOffsets(ctx, consumerID, &known.ask); err != nil || answer.Code != op.OK {
		return // the recorded reads meet a lasting error too
	}
	if after := known.seen; reported > after || reported < min(before, after) {
		class := adapter.WrongBounds
		if known == &c.start && reported == -1 { // as in the versions without that field
			class = adapter.MinorDifference
		}
		c.broker.observe(adapter.Violation{
			Class: class, Waiver: waiver,
			Promise: fmt.Sprintf("a %s response reports the partition's %s", api.Name(), known.name),
			Reason:  fmt.Sprintf("%s reported the %s %d, but it was %d before, and ListOffsets gave %d just after", api.Name(), known.name, reported, before, after),
		})
	}
}
