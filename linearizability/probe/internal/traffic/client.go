package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

const (
	// A client doubles its pause between two failed attempts within these bounds.
	minBackoff, maxBackoff = 10 * time.Millisecond, 200 * time.Millisecond
	// One in eagerShare clients of the workload pauses only for eagerPause during the first
	// eagerPeriod of an outage, so that its reads reach a new leader that has not yet caught up.
	eagerShare              = 2
	eagerPause, eagerPeriod = time.Millisecond, time.Second
)

// RetryPause returns the pause before the next attempt to reach a broker that is starting. It adds at most a
// quarter to the time waited.
func RetryPause(waited time.Duration) time.Duration {
	return min(max(waited/4, 2*time.Millisecond), maxBackoff/2)
}

// client is one sequential client of the broker. The history records it as one process.
type client struct {
	*Traffic
	id          int
	conn        adapter.Client // nil after an error
	connections int
	// connectedAfter and calledAfter count the re-creations that had ended when conn was opened, and when the latest
	// request was sent. overlapped is recreations.done as of that request's end.
	connectedAfter, calledAfter int
	overlapped                  chan struct{}
	// healthyAfter is the number of faults before the latest fault-free period in which conn got an answer.
	healthyAfter int
	// patient is set during a request that gets more than Options.Timeout.
	patient bool
	// failed is the latest request that got an error in place of a reply.
	failed *operation.Op
	// held are the deliveries that the client acknowledges next, and parked those that it
	// keeps for a later step of Settle.
	held, parked []delivery
	// stored holds the messages of the latest read of the log.
	stored []operation.Record
	// unconfirmed are the acks and naks that await a later reply; see Profile.SilentAcks.
	unconfirmed []operation.Op
}

func (c *client) run(ctx, stop context.Context) {
	for c.pacer.wait(stop) && c.Err() == nil {
		eager := c.options.Replicas > 1 && c.id%eagerShare == 1
		if c.conn == nil && c.retry(ctx, stop, eager, func() error { return c.inspect(ctx, false) }) != nil {
			return
		}
		o := c.generator.next()
		if o.Removes() && c.generator.races && len(c.clients) > 1 && c.generator.chance(2) {
			c.awaitAppend(stop)
		}
		if c.do(ctx, &o) == nil && len(c.held) > 0 {
			keep := c.generator.maxHeld
			if c.generator.chance(c.generator.flushShare) {
				keep = 0
			}
			c.generator.shuffle(c.held)
			// The history records any error.
			_ = c.acknowledge(ctx, keep, c.profile.Has(operation.FeatureNaks) && !c.profile.VolatileNaks)
		}
	}
}

// retry connects and calls f, with backoff, until both succeed or the context stop is done. If
// eager is set, the attempts during the first eagerPeriod follow each other quickly.
func (c *client) retry(ctx, stop context.Context, eager bool, f func() error) error {
	var last error
	for begin, pause := time.Now(), minBackoff; ; pause = min(2*pause, maxBackoff) {
		err := c.connect(ctx)
		if err == nil {
			err = f()
		}
		if ctx.Err() == nil {
			last = err
			c.noteAttempt(err)
		}
		if err == nil {
			return nil
		}
		if eager && time.Since(begin) < eagerPeriod {
			pause = eagerPause
		}
		if c.Err() != nil || !Sleep(stop, pause) {
			return cmp.Or(last, err)
		}
	}
}

func (c *client) connect(ctx context.Context) error {
	if c.conn != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.options.Timeout)
	defer cancel()
	for c.connections++; c.isAtStoppedNode(); {
		c.connections++
	}
	c.connectedAfter = c.recreations.count()
	conn, err := c.broker.Connect(ctx, c.id+c.connections)
	if err == nil {
		c.conn, c.healthyAfter = conn, 0
	}
	return err
}

// isAtStoppedNode reports whether the client's latest connection names a node that a script has stopped.
func (c *client) isAtStoppedNode() bool {
	return len(c.down) > 0 && slices.Contains(c.down, (c.id+c.connections)%c.options.Replicas)
}

func (c *client) disconnect() {
	if c.conn != nil {
		c.abandonDeliveries()
		c.conn.Close()
		c.conn = nil
	}
}

// do runs and records one operation. After an error the client is disconnected.
func (c *client) do(ctx context.Context, o *operation.Op) (err error) {
	o.Process = c.id
	pull := o.F == operation.Poll && o.Ask.Strategy == op.Next
	if pull && c.profile.Has(adapter.Channels) {
		o.Ask.Key = fmt.Sprintf("channel-%d.%d", c.id, c.connections)
	}
	o.Ask.Gradual = c.profile.GradualKeep && o.F == operation.Purge && o.Ask.Subject == "" && o.Ask.Keep != nil && *o.Ask.Keep > 0
	if placed, ok := c.conn.(adapter.Placed); ok && o.F == operation.Poll && c.profile.SegmentAge > 0 {
		o.Ask.Wire = &operation.Wire{Replica: placed.Replica()}
	}
	if err := c.enter(ctx, o); err != nil {
		return fmt.Errorf("%s: %w", o.F, err)
	}
	limited, cancel := c.limit(ctx)
	defer cancel()
	begin := time.Now()
	c.announce(o, begin)
	if o.F == operation.Append {
		c.announceAppend()
		c.noteNames(o.Ask.Payloads)
	}
	var answer operation.Answer
	err = adapter.Guard(func() (err error) {
		if o.F == operation.RecreateTopic {
			answer, err = c.sendRecreation(ctx, o)
		} else {
			answer, err = c.send(limited, o)
		}
		return err
	})
	err = adapter.Redact(err, c.options.Redact)
	c.redactUnsent(answer.Records)
	c.noteResult(err)
	c.noteLatency(time.Since(begin), err)
	o.Answer = answer
	overlapped := c.leave(o, err)
	if err != nil {
		c.disconnect()
		if v, ok := errors.AsType[*adapter.Violation](err); ok {
			v.Reason += fmt.Sprintf(" (line %d)", o.Line)
			c.Stop(err)
		} else if _, internal := errors.AsType[*adapter.InternalError](err); internal || errors.Is(err, adapter.ErrProtocol) {
			c.Stop(err)
		} else if o.F == operation.RecreateTopic {
			c.Stop(fmt.Errorf("%w; the last error: %w", errNotRecreated, err))
		} else if errors.Is(limited.Err(), context.DeadlineExceeded) && !IsTimeout(err) && !adapter.IsReply(err) {
			err = fmt.Errorf("%w: %w", context.DeadlineExceeded, err) // a client may end its wait by closing the connection
		}
		if ctx.Err() == nil {
			c.failed = &operation.Op{F: o.F, Ask: o.Ask}
		}
		return c.describe(o.F, err)
	}
	if o.F != operation.Count { // a counter is read beside the queue's log
		c.confirmAcks()
	}
	if o.Writes() && o.Answer.Code == op.OK {
		c.latency[c.aimOf(o)].Store(int64(time.Since(begin)))
	}
	if o.F == operation.Append && o.Answer.Code == op.OK {
		c.written.Add(1)
	}
	if overlapped {
		return nil
	}
	if pull && (c.profile.Has(operation.FeatureAcks) || c.profile.Has(adapter.Channels)) {
		for _, r := range o.Answer.Records {
			if d := (delivery{o.Ask.Key, r.Payload}); c.profile.AckWait == 0 || !slices.Contains(c.held, d) {
				c.held = append(c.held, d)
			}
		}
	}
	c.trackDeliveries(o, pull)
	c.learn(o, c.recorder.lineCount())
	return nil
}
