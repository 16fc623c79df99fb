package traffic

import (
	"context"
	"errors"
	"slices"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/probe/internal/target"
	"purgelab/model/op"
)

// trialMessages is the number of messages that Try appends before it sends its other requests.
const trialMessages = 5

// Sample is an example request that exercises one feature of a broker.
type Sample struct {
	Feature target.Feature
	foreign.Op
}

// Samples returns an example request for each feature that the broker supports according to p, with
// the reads first. The at argument is the log position for requests that take one.
func Samples(p *target.Profile, at *foreign.Position) []Sample {
	key, acked := target.Keys[0], []op.Payload{"m1"}
	request := func(f string, ask foreign.Ask) foreign.Op { return foreign.Op{F: f, Ask: ask} }
	committing := pollRequest(p, op.Next, target.Keys[1], nil, 2)
	committing.Ask.AutoCommit = true
	return slices.DeleteFunc([]Sample{
		{target.PollFirst, pollRequest(p, op.First, "", nil, 2)},
		{target.PollLast, pollRequest(p, op.Last, "", nil, 2)},
		{target.PollOffset, pollRequest(p, op.AtOffset, "", at, 2)},
		{target.PollNext, pollRequest(p, op.Next, key, nil, 2)},
		{target.Acks, request(foreign.Settle, foreign.Ask{Key: key, Payloads: acked})},
		{target.Naks, request(foreign.Return, foreign.Ask{Key: key, Payloads: acked})},
		{target.AutoCommit, committing},
		{target.Bookmarks, request(foreign.StoreBookmark, foreign.Ask{Key: key, At: at})},
		{target.Bookmarks, request(foreign.GetBookmark, foreign.Ask{Key: key})},
		{target.DeleteBookmark, request(foreign.DeleteBookmark, foreign.Ask{Key: key})},
		{target.ListOffsets, request(foreign.ListOffsets, foreign.Ask{Which: op.LatestOffset})},
		{target.Timestamps, request(foreign.ListOffsets, foreign.Ask{Which: op.OffsetForTimestamp, Timestamp: new(op.Timestamp(0))})},
		{target.DeleteRecords, request(foreign.DeleteRecords, foreign.Ask{At: at})},
		{target.PurgeBelow, request(foreign.Purge, foreign.Ask{At: at})},
		{target.PurgeKeep, request(foreign.Purge, foreign.Ask{Keep: new(uint32(trialMessages - 2))})},
		{target.PurgeSubject, request(foreign.Purge, foreign.Ask{Subject: target.AllSubjects[0]})},
		{target.PurgeKey, request(foreign.Purge, foreign.Ask{Key: key})},
		{target.Purge, request(foreign.Purge, foreign.Ask{})},
	}, func(s Sample) bool { return !p.Has(s.Feature) || p.Supports(&s.Op) != nil })
}

// Try appends a few messages, sends one request for each feature and reads the log, all with one
// client, so that a faulty adapter program is noticed before the workload starts. It calls
// unanswered for each request that got no reply. It must not be called during Run.
func (t *Traffic) Try(ctx context.Context, unanswered func(feature target.Feature, err error)) error {
	c := t.clients[0]
	// try resends a request if the adapter program exits. Only a few exits are tolerated.
	try := func(feature target.Feature, send func() error) error {
		return c.retry(ctx, ctx, false, func() error {
			err := send()
			if err == nil || errors.Is(err, target.ErrExited) || t.Err() != nil {
				return err
			}
			unanswered(feature, err)
			return nil
		})
	}
	var second *foreign.Position
	for n := range trialMessages {
		err := try(foreign.Append, func() error {
			o := c.generator.single(target.AllSubjects[0])
			err := c.do(ctx, &o)
			if at := o.Answer.Position; n == 1 && at != nil {
				second = plain(at)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	at := second
	if at == nil {
		at = foreign.At(1)
	}
	for _, s := range Samples(t.profile, at) {
		if s.Ask.At != nil && second == nil && t.profile.Opaque() {
			continue
		}
		if err := try(s.Feature, func() error { return c.sendSample(ctx, s.Op) }); err != nil {
			return err
		}
	}
	return t.ReadAll(ctx)
}

// sendSample sends o, an example request that tries out one feature of the broker. If o is an ack or
// a nak, it is applied to the client's oldest unacknowledged message, or skipped if there is none.
func (c *client) sendSample(ctx context.Context, o foreign.Op) error {
	if o.F != foreign.Settle && o.F != foreign.Return {
		return c.do(ctx, &o)
	}
	if len(c.held) == 0 {
		return nil
	}
	err := c.sendAck(ctx, c.held[0].request(o.F))
	if err == nil {
		c.held = c.held[1:]
	}
	return err
}
