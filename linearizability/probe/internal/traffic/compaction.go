package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// BlockedPass is the time that the cleaner gets while a transaction is open. It may then rightly do nothing.
const BlockedPass = 500 * time.Millisecond

// sharedPassShare multiplies the wait for a pass in a batch. One cleaner may work through all topics while every script waits.
const sharedPassShare = 6

// SparesPerPass is the number of messages that Clean appends.
const SparesPerPass = 3

// ErrNoPass is the error of Clean for a cleaner that has not run.
var ErrNoPass = errors.New("the cleaner did not run")

// Clean makes the leader's cleaner pass over all messages so far, and waits for that. It appends two messages with a
// spare key, and closes their segment with a third. The first is gone once the cleaner has seen the second.
func (p *Player) Clean(ctx context.Context) error {
	first, err := p.appendSpares(ctx, SparesPerPass-1)
	if err != nil {
		return err
	}
	p.idle(ctx, p.profile.SegmentAge+time.Millisecond)
	if _, err := p.appendSpares(ctx, 1); err != nil {
		return err
	}
	if p.ledger.oldestOpen() != math.MaxInt64 {
		p.idle(ctx, BlockedPass)
		return ctx.Err()
	}
	w := p.waitOf(p.options.SettleTimeout)
	if p.options.Neighbours != nil {
		w = p.waitOf(sharedPassShare * p.options.SettleTimeout)
	}
	err = p.retry(ctx, func() error {
		return w.until(ctx, func() (bool, error) {
			o := pollRequest(p.profile, op.AtOffset, "", first.at, 1)
			err := p.clients[0].do(ctx, &o)
			return len(o.Answer.Records) > 0 && o.Answer.Records[0].Payload != first.payload, err
		})
	})
	if err == nil && w.expired {
		return fmt.Errorf("%w within %s (--settle-timeout raises that)", ErrNoPass, w.limit)
	}
	return err
}

// appendSpares appends n messages with the spare key, and returns the first. It replaces those of an append that fails.
func (p *Player) appendSpares(ctx context.Context, n int) (first message, _ error) {
	for sent := 0; sent < n; {
		err := p.retry(ctx, func() error {
			o := operation.Op{F: operation.Append, Ask: operation.Ask{Subject: adapter.SpareKey}}
			for range bounded(n-sent, p.profile.MaxAppend) {
				o.Ask.Payloads = append(o.Ask.Payloads, p.generator.single("").Ask.Payloads...)
			}
			failure, unsent := p.SendDelayed(ctx, 0, &o)
			if err := cmp.Or(unsent, failure); err != nil {
				return err
			}
			if sent == 0 {
				first = message{o.Ask.Payloads[0], o.Answer.Position}
			}
			sent += len(o.Ask.Payloads)
			return nil
		})
		if err != nil {
			return first, err
		}
	}
	return first, nil
}

// idle waits for d, and lets another script use the broker meanwhile.
func (p *Player) idle(ctx context.Context, d time.Duration) {
	if p.options.Neighbours != nil {
		defer p.options.Neighbours.Yield()()
	}
	Sleep(ctx, d)
}

// AwaitMarker follows the end of a transaction, and waits until its marker is in the log. The broker may write that
// after its reply, so a fault or another message could otherwise precede it in one run and not in the next.
func (p *Player) AwaitMarker(ctx context.Context) error {
	before, w := p.generator.bounds()[op.LatestOffset], p.newWait(ctx)
	return p.retry(ctx, func() error { return p.period.awaitStable(ctx, w, before+1) })
}

// awaitStable waits until the last stable offset has reached the end of the log. While an open transaction holds it
// back, awaitStable waits until it has reached that transaction, and the log has the given end.
func (s *settling) awaitStable(ctx context.Context, w *wait, wanted int64) error {
	return w.until(ctx, func() (bool, error) {
		var ends [2]int64
		for i, committed := range []bool{true, false} {
			o := operation.Op{F: operation.ListOffsets, Ask: operation.Ask{Which: op.LatestOffset, ReadCommitted: committed}}
			if err := s.do(ctx, &o); err != nil || o.Answer.Position == nil {
				return false, err
			}
			ends[i] = o.Answer.Position.Offset
		}
		stable, end := ends[0], ends[1]
		return stable >= end || stable >= s.ledger.oldestOpen() && end >= wanted, nil
	})
}

// readCommitted asks for the last stable offset, and reads the committed messages.
func (c *client) readCommitted(ctx context.Context) error {
	next := c.generator.bounds()[op.EarliestOffset]
	err := c.do(ctx, &operation.Op{F: operation.ListOffsets, Ask: operation.Ask{Which: op.LatestOffset, ReadCommitted: true}})
	for polls := c.maxPolls(); err == nil && polls > 0; polls-- {
		o := pollRequest(c.profile, op.AtOffset, "", operation.At(next), readSize)
		o.Ask.ReadCommitted = true
		err = c.do(ctx, &o)
		last := lastPosition(&o)
		if last == nil || last.Offset < next {
			break
		}
		next = last.Offset + 1
	}
	return err
}

// ReadKeys replaces ReadBack after a script with tombstones, transactions or passes of the cleaner. Once the markers and a
// new message are in the log, it reads the log with each isolation level, and compares the replicas.
func (p *Player) ReadKeys(ctx context.Context) error {
	return p.retryHealed(ctx, func() (err error) {
		if p.ledger.hasTransactions() {
			err = p.period.awaitStable(ctx, p.newWait(ctx), 0)
		}
		if err == nil {
			p.newest = message{} // the cleaner may remove it
			err = p.catchUp(ctx, true)
		}
		if err == nil {
			err = p.period.inspect(ctx, true)
		}
		if err == nil {
			err = p.period.compareReplicas(ctx)
		}
		return err
	})
}
