package traffic

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

var (
	errClosed      = errors.New("the connection closed with this message unsettled")
	errUnconfirmed = errors.New("the connection closed before a later reply confirmed this")
)

// delivery is a message that the client has received and has not yet answered with an ack or a nak.
type delivery struct {
	key     string
	payload op.Payload
}

// acknowledge acks the oldest received messages until only keep remain unacknowledged. If mayReturn
// is set, it naks one in five instead.
func (c *client) acknowledge(ctx context.Context, keep int, mayReturn bool) error {
	for len(c.held) > keep && c.profile.Has(operation.FeatureAcks) {
		o := c.held[0].request(operation.Settle)
		if mayReturn && c.generator.chance(5) {
			o.F = operation.Return
		}
		if err := c.sendAck(ctx, o); err != nil {
			return err
		}
		c.held = slices.Delete(c.held, 0, 1)
		if o.F == operation.Return && c.generator.promptPulls {
			if err := c.do(ctx, new(pollRequest(c.profile, op.Next, o.Ask.Key, nil, 1))); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d delivery) request(f string) operation.Op {
	return operation.Op{F: f, Ask: operation.Ask{Key: d.key, Payloads: []op.Payload{d.payload}}}
}

// sendAck sends an ack or a nak. Some brokers never reply to these. The client then continues, and
// the operation remains pending in the history. It gets a process ID of its own, because a process
// can have only one pending operation.
func (c *client) sendAck(ctx context.Context, o operation.Op) error {
	if o.F == operation.Settle {
		c.addCovered(&o.Ask)
	}
	if !c.profile.SilentAcks {
		return c.do(ctx, &o)
	}
	ctx, cancel := context.WithTimeout(ctx, c.options.Timeout)
	defer cancel()
	o.Process = c.id + (1+len(c.unconfirmed))*c.options.Clients
	c.recorder.invoke(&o)
	if _, err := c.send(ctx, &o); err != nil {
		c.recorder.complete(&o, err)
		c.disconnect()
		return fmt.Errorf("%s: %w", o.F, err)
	}
	c.unconfirmed = append(c.unconfirmed, o)
	return nil
}

// confirmAcks records the client's pending acks and naks as successful. Some brokers never reply to
// those, so a reply to a later request serves as their confirmation.
func (c *client) confirmAcks() {
	for i := range c.unconfirmed {
		c.recorder.complete(&c.unconfirmed[i], nil)
	}
	c.unconfirmed = nil
}

// abandonDeliveries records the effects of closing the connection. Unconfirmed acks and naks get an
// unknown outcome. A broker with AMQP-style channels also requeues the client's unacknowledged
// messages at an unknown time, so each of those is recorded as a nak of unknown outcome.
func (c *client) abandonDeliveries() {
	unsettled := slices.Concat(c.parked, c.held)
	for _, o := range c.unconfirmed {
		c.recorder.complete(&o, errUnconfirmed)
		if o.F == operation.Settle {
			unsettled = append(unsettled, delivery{o.Ask.Key, o.Ask.Payloads[0]})
		}
	}
	c.held, c.parked, c.unconfirmed = nil, nil, nil
	if !c.profile.Has(adapter.Channels) {
		return
	}
	for _, d := range unsettled {
		o := d.request(operation.Return)
		o.Process = c.id
		c.recorder.invoke(&o)
		c.recorder.complete(&o, errClosed)
	}
}
