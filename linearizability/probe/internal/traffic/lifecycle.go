package traffic

import (
	"context"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

const (
	// One in moveShare requests deletes or seeks a consumer, and one in createShare re-creates a
	// deleted consumer.
	moveShare, createShare = 25, 12
	// One in recreateShare requests re-creates the topic, but only after recreateAfter requests to the
	// current topic, and with a settle between any two re-creations.
	recreateShare, recreateAfter = 20, 60
	// Producer timestamps rise by timeStep per message, plus a skew of up to timeSkew.
	timeStep, timeSkew = 10, 300
	// ackWaitMargin is how late the timer of a redelivery may be.
	ackWaitMargin = 200 * time.Millisecond
)

// lifecycle tracks which consumers the generated requests have deleted, and whether they have
// re-created the topic.
type lifecycle struct {
	deleted []string
	// recreated is set from a re-creation until the next settle. topicSince is the request count at
	// the latest re-creation.
	recreated  bool
	topicSince int
}

// lifecycleRequest sometimes returns a request that creates, deletes or seeks a consumer, or that
// re-creates the topic.
func (g *generator) lifecycleRequest() (o operation.Op, ok bool) {
	has := g.profile.Has
	if has(operation.FeatureRecreateTopic) && !g.recreated && g.requests-g.topicSince > recreateAfter && g.rand.IntN(recreateShare) == 0 {
		g.recreated, g.topicSince = true, g.requests
		return operation.Op{F: operation.RecreateTopic}, true
	}
	if len(g.deleted) > 0 && g.rand.IntN(createShare) == 0 {
		o.F, o.Ask.Key, g.deleted = operation.CreateConsumer, g.deleted[0], g.deleted[1:]
		if way := g.rand.IntN(4); way == 0 {
			o.Ask.At = g.anyPosition()
		} else if way == 1 && has(operation.FeatureCreateAtEnd) {
			o.Ask.Which = op.LatestOffset
		}
		return o, true
	}
	if !has(operation.FeatureDeleteConsumer) && !has(operation.FeatureSeekConsumer) || g.rand.IntN(moveShare) > 0 {
		return o, false
	}
	if o.Ask.Key = adapter.Keys[g.rand.IntN(len(adapter.Keys))]; slices.Contains(g.deleted, o.Ask.Key) {
		return o, false
	}
	if g.rand.IntN(2) == 0 {
		o.F, o.Ask.At = operation.SeekConsumer, g.anyPosition()
		return o, has(operation.FeatureSeekConsumer)
	}
	if o.F = operation.DeleteConsumer; has(operation.FeatureDeleteConsumer) {
		g.deleted = append(g.deleted, o.Ask.Key)
	}
	return o, has(operation.FeatureDeleteConsumer)
}

// anyPosition returns a random position between a little below the log's start and the log's end.
func (g *generator) anyPosition() *operation.Position {
	const below = 3
	return operation.At(max(g.end-g.rand.Int64N(max(g.end-g.start, 0)+below+1), 1))
}

// wasted reports whether to skip a request. It skips most polls by a deleted consumer, because each
// one fails and forces a reconnect.
func (g *generator) wasted(o *operation.Op) bool {
	return o.F == operation.Poll && slices.Contains(g.deleted, o.Ask.Key) && g.rand.IntN(4) > 0
}

// label sets the message key and the timestamp of an append, if the broker supports them.
func (g *generator) label(ask *operation.Ask) {
	if g.profile.Has(adapter.MessageKeys) {
		if ask.Subject = g.subject(); g.rand.IntN(4) == 0 {
			ask.Subject = adapter.CompactionKeys[g.rand.IntN(len(adapter.CompactionKeys))]
		}
	}
	if g.profile.Has(operation.FeatureProducerTime) {
		ask.Timestamp = new(op.Timestamp(timeStep*g.payloads + g.rand.IntN(timeSkew)))
	}
}

// settled clears the request generator's list of deleted consumers, which all exist again by now, and
// allows it to re-create the topic once more. It is called before a client reads back the whole log
// and all consumer offsets.
func (g *generator) settled() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.deleted, g.recreated = nil, false
}

// restore prepares the broker for a read of its whole state. It creates the consumers that the
// workload deleted, and waits until every unacknowledged message is due for redelivery.
func (s *settling) restore(ctx context.Context, w *wait) error {
	for _, key := range adapter.Keys {
		if !s.profile.Has(operation.FeatureCreateConsumer) {
			break
		}
		// Creating a consumer that exists may rewrite its files, which is slow while their calls can be held.
		_, deleted := s.deletedConsumers.Load(key)
		if last := s.Health().LastError; s.holds && !deleted && (last == nil || IsTimeout(last)) {
			continue
		}
		if err := s.do(ctx, &operation.Op{F: operation.CreateConsumer, Ask: operation.Ask{Key: key}}); err != nil {
			return err
		}
	}
	s.generator.settled()
	if s.profile.AckWait > 0 {
		Sleep(ctx, s.profile.AckWait+ackWaitMargin)
		w.deadline = w.deadline.Add(s.profile.AckWait + ackWaitMargin)
	}
	return nil
}

// awaitRedelivery waits until the ack timeout has passed and the broker has caught up, and then reads
// everything again. The broker must redeliver the messages that the client left unacknowledged.
func (s *settling) awaitRedelivery(ctx context.Context) error {
	s.parked = nil
	_, err := s.catchUp(ctx)
	if err == nil {
		err = s.readEverything(ctx, s.generator.maxParked)
	}
	if err == nil {
		err = s.readSurvivors(ctx)
	}
	return err
}

// readSurvivors reads the log after the consumers have polled, if the broker has an ack timeout.
// The read shows the checker which messages still exist and should have been redelivered.
func (s *settling) readSurvivors(ctx context.Context) (err error) {
	if s.profile.AckWait > 0 {
		_, err = s.readLog(ctx, true)
	}
	return err
}
