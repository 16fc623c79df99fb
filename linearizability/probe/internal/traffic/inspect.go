package traffic

import (
	"context"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

const (
	// readSize is the number of messages that one poll of an inspection asks for.
	readSize = 1000
	// briefReads bounds the polls of an inspection that need not read everything.
	briefReads = 16
)

// inspect reads the log's start and end offsets, its messages and the consumer offsets, and changes
// nothing. It reads the log to its end if all is set, and otherwise polls at most briefReads times.
func (c *client) inspect(ctx context.Context, all bool) error {
	_, err := c.readLog(ctx, all)
	if err == nil && c.ledger.hasTransactions() {
		err = c.readCommitted(ctx)
	}
	for _, key := range adapter.Keys {
		if err == nil && c.profile.Has(operation.FeatureBookmarks) {
			err = c.do(ctx, &operation.Op{F: operation.GetBookmark, Ask: operation.Ask{Key: key}})
		}
	}
	return err
}

// maxPolls limits the number of polls for reading the whole log, so that the read ends even if the
// broker invents messages or offsets.
func (c *client) maxPolls() int { return 2*c.generator.appended() + briefReads }

// readLog reads the log from its start, and returns the payloads.
func (c *client) readLog(ctx context.Context, all bool) (read []op.Payload, err error) {
	c.stored = nil
	next, end, err := c.readBounds(ctx)
	if err != nil {
		return nil, err
	}
	polls, strategy := briefReads, op.AtOffset
	if all {
		polls = c.maxPolls()
	}
	if c.profile.Contract().HasOpaquePositions() {
		return c.readOpaqueLog(ctx, polls)
	}
	if c.profile.Has(operation.FeaturePollFirst) {
		strategy = op.First
	}
	for ; polls > 0 && (strategy == op.First || c.profile.Has(operation.FeaturePollOffset)); polls-- {
		o := pollRequest(c.profile, strategy, "", operation.At(next), readSize)
		if err := c.do(ctx, &o); err != nil {
			return nil, err
		}
		for _, r := range o.Answer.Records {
			read, c.stored = append(read, r.Payload), append(c.stored, r)
		}
		switch at := lastPosition(&o); {
		case at != nil && (at.Offset >= next || strategy == op.First):
			next = at.Offset + 1
		case len(o.Answer.Records) == 0 && c.profile.Has(operation.FeatureSubjects) && next < end:
			next++ // a purge by subject leaves gaps
		default:
			return read, nil
		}
		strategy = op.AtOffset
	}
	return read, nil
}

// readBounds asks the broker for the log's start and end offsets. If the broker has no such
// request, it returns the offsets that the clients saw last.
func (c *client) readBounds(ctx context.Context) (start, end int64, err error) {
	bounds := c.generator.bounds()
	for which := range bounds {
		if !c.profile.Has(operation.FeatureListOffsets) {
			break
		}
		o := operation.Op{F: operation.ListOffsets, Ask: operation.Ask{Which: op.Which(which)}}
		if err := c.do(ctx, &o); err != nil {
			return 0, 0, err
		}
		if o.Answer.Position != nil {
			bounds[which] = o.Answer.Position.Offset
		}
	}
	return bounds[op.EarliestOffset], bounds[op.LatestOffset], nil
}

// boundPolls returns the polls that complete a read of the whole log, so that both sides of each bound are read.
func (c *client) boundPolls() (polls []operation.Op) {
	bounds := c.generator.bounds()
	start, end := bounds[op.EarliestOffset], bounds[op.LatestOffset]
	for _, at := range slices.Compact([]int64{start - 1, end - 1, end + 1}) {
		if at >= 0 && !c.profile.Contract().HasOpaquePositions() {
			polls = append(polls, pollRequest(c.profile, op.AtOffset, "", operation.At(at), 1))
		}
	}
	return polls
}

// lastPosition returns the position of the last message of a poll, or nil.
func lastPosition(poll *operation.Op) *operation.Position {
	records := poll.Answer.Records
	n := int64(len(records))
	switch {
	case n == 0:
		return nil
	case records[n-1].At != nil:
		return records[n-1].At
	case poll.Answer.Position != nil:
		return operation.At(poll.Answer.Position.Offset + n - 1)
	case poll.Ask.At != nil:
		return operation.At(poll.Ask.At.Offset + n - 1)
	}
	return nil
}

// drain polls as the given consumer until no new message arrives, and returns the messages received.
// It acknowledges or commits them. The keep argument is how many of the newest deliveries it leaves
// unacknowledged in c.held.
func (c *client) drain(ctx context.Context, key string, keep int) (got map[op.Payload]bool, err error) {
	got = map[op.Payload]bool{}
	for polls := c.maxPolls(); polls > 0 && c.profile.Has(operation.FeaturePollNext); polls-- {
		o := pollRequest(c.profile, op.Next, key, nil, readSize)
		o.Ask.AutoCommit = c.profile.Has(operation.FeatureAutoCommit) && !c.profile.Has(operation.FeatureBookmarks)
		if err := c.do(ctx, &o); err != nil {
			return nil, err
		}
		before := len(got)
		for _, r := range o.Answer.Records {
			got[r.Payload] = true
		}
		if err = c.acknowledge(ctx, keep, false); err == nil {
			err = c.storeBookmark(ctx, key, lastPosition(&o))
		}
		if err != nil || len(got) == before {
			break
		}
	}
	return got, err
}

// storeBookmark stores a bookmark if the broker has bookmarks and the position is known.
func (c *client) storeBookmark(ctx context.Context, key string, at *operation.Position) error {
	if at == nil || !c.profile.Has(operation.FeatureBookmarks) {
		return nil
	}
	return c.do(ctx, &operation.Op{F: operation.StoreBookmark, Ask: operation.Ask{Key: key, At: operation.At(at.Offset)}})
}
