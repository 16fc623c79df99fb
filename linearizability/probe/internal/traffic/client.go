package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/probe/internal/target"
	"purgelab/model/op"
)

const (
	// A client doubles its pause between two failed attempts within these bounds.
	minBackoff, maxBackoff = 10 * time.Millisecond, 200 * time.Millisecond
	// maxHeld bounds the deliveries that a client leaves unsettled across its requests.
	maxHeld = 2
)

var errClosed = errors.New("the connection closed with this message unsettled")

// client is one process of the history.
type client struct {
	*Traffic
	id          int
	conn        target.Client // nil after an error
	connections int
	held        []delivery
}

// delivery is a message that the client has received and not settled.
type delivery struct {
	key     string
	payload op.Payload
}

func (c *client) run(ctx, stop context.Context) {
	for c.pacer.wait(stop) && c.Err() == nil {
		if c.conn == nil && c.reconnect(ctx, stop, false) != nil {
			return
		}
		o := c.generator.next()
		if c.do(ctx, &o) == nil && len(c.held) > 0 {
			keep := 0
			if c.generator.chance(2) {
				keep = maxHeld
			}
			_ = c.acknowledge(ctx, keep, true) // the history has the error
		}
	}
}

// reconnect connects and reads the broker's state, until both succeed or stop is done.
func (c *client) reconnect(ctx, stop context.Context, all bool) error {
	var last error
	for pause := minBackoff; ; pause = min(2*pause, maxBackoff) {
		err := c.connect(ctx)
		if err == nil {
			err = c.inspect(ctx, all)
		}
		if err == nil {
			return nil
		}
		if ctx.Err() == nil {
			last = err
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
	c.connections++
	conn, err := c.broker.Connect(ctx, c.id+c.connections)
	if err == nil {
		c.conn = conn
	}
	return err
}

// disconnect closes the connection. A broker with channels then requeues what the client
// held, at a time that the client does not learn.
func (c *client) disconnect() {
	if c.conn == nil {
		return
	}
	if c.profile.Has(target.Channels) {
		for _, d := range c.held {
			o := d.request(foreign.Return)
			o.Process = c.id
			c.recorder.invoke(&o)
			c.recorder.complete(&o, errClosed)
		}
	}
	c.conn.Close()
	c.conn, c.held = nil, nil
}

// do runs and records one operation. After an error the client is disconnected.
func (c *client) do(ctx context.Context, o *foreign.Op) (err error) {
	o.Process = c.id
	pull := o.F == foreign.Poll && o.Ask.Strategy == op.Next
	if pull && c.profile.Has(target.Channels) {
		o.Ask.Key = fmt.Sprintf("channel-%d.%d", c.id, c.connections)
	}
	ctx, cancel := context.WithTimeout(ctx, c.options.Timeout)
	defer cancel()
	c.recorder.invoke(o)
	begin := time.Now()
	c.announce(o, begin)
	o.Answer, err = c.conn.Do(ctx, o)
	c.recorder.complete(o, err)
	if err != nil {
		c.disconnect()
		if errors.Is(err, target.ErrProtocol) {
			c.protocolError.CompareAndSwap(nil, &err)
		}
		return fmt.Errorf("%s: %w", o.F, err)
	}
	if mutates(o) && o.Answer.Code == op.OK {
		c.latency[c.aimOf(o)].Store(int64(time.Since(begin)))
	}
	if o.F == foreign.Append {
		c.written.Add(1)
	}
	if pull && c.profile.Has(target.Acks) {
		for _, r := range o.Answer.Records {
			c.held = append(c.held, delivery{o.Ask.Key, r.Payload})
		}
	}
	c.generator.learn(o)
	return nil
}

// acknowledge settles the oldest deliveries until keep are left. If mayReturn is set, it
// returns one in five to the broker instead.
func (c *client) acknowledge(ctx context.Context, keep int, mayReturn bool) error {
	for len(c.held) > keep {
		o := c.held[0].request(foreign.Settle)
		if mayReturn && c.generator.chance(5) {
			o.F = foreign.Return
		}
		if err := c.do(ctx, &o); err != nil {
			return err
		}
		c.held = slices.Delete(c.held, 0, 1)
	}
	return nil
}

func (d delivery) request(f string) foreign.Op {
	return foreign.Op{F: f, Ask: foreign.Ask{Key: d.key, Payloads: []op.Payload{d.payload}}}
}
