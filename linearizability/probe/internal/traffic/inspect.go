package traffic

import (
	"context"
	"math"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/probe/internal/target"
	"purgelab/model/op"
)

const (
	// readSize is the number of messages that one poll of an inspection asks for.
	readSize = 1000
	// briefReads bounds the polls of an inspection that need not read everything.
	briefReads = 16
)

// inspect reads the bounds, the messages and the bookmarks. If all is set, it reads the
// log to its end and drains the consumers.
func (c *client) inspect(ctx context.Context, all bool) error {
	reads := briefReads
	if all {
		reads = math.MaxInt
	}
	if err := c.readLog(ctx, reads); err != nil {
		return err
	}
	for _, key := range target.Keys {
		if c.profile.Has(target.Bookmarks) {
			if err := c.do(ctx, &foreign.Op{F: foreign.GetBookmark, Ask: foreign.Ask{Key: key}}); err != nil {
				return err
			}
		}
		if all && c.profile.Has(target.PollNext) {
			if err := c.drain(ctx, key); err != nil {
				return err
			}
		}
	}
	return nil
}

// readLog reads the log from its start, in at most the given number of polls.
func (c *client) readLog(ctx context.Context, reads int) error {
	var bounds [2]int64 // indexed by op.Which; 0 if the broker does not report them
	for which := range bounds {
		if !c.profile.Has(target.ListOffsets) {
			break
		}
		o := foreign.Op{F: foreign.ListOffsets, Ask: foreign.Ask{Which: op.Which(which)}}
		if err := c.do(ctx, &o); err != nil {
			return err
		}
		if o.Answer.Position != nil {
			bounds[which] = o.Answer.Position.Offset
		}
	}
	next, end := bounds[op.EarliestOffset], bounds[op.LatestOffset]
	strategy := op.AtOffset
	if c.profile.Has(target.PollFirst) {
		strategy = op.First
	}
	for ; reads > 0 && (strategy == op.First || c.profile.Has(target.PollOffset)); reads-- {
		o := pollRequest(c.profile, strategy, "", next, readSize)
		if err := c.do(ctx, &o); err != nil {
			return err
		}
		records := o.Answer.Records
		switch n := len(records); {
		case n > 0 && records[n-1].At != nil && records[n-1].At.Offset >= next:
			next = records[n-1].At.Offset + 1
		case n == 0 && c.profile.Has(target.Subjects) && next < end:
			next++ // a purge by subject leaves gaps
		default:
			return nil
		}
		strategy = op.AtOffset
	}
	return nil
}

// drain polls as a consumer until nothing is left to settle.
func (c *client) drain(ctx context.Context, key string) error {
	for {
		if err := c.acknowledge(ctx, 0, false); err != nil {
			return err
		}
		o := pollRequest(c.profile, op.Next, key, 0, readSize)
		if err := c.do(ctx, &o); err != nil || len(c.held) == 0 {
			return err
		}
	}
}
