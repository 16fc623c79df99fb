package traffic

import (
	"context"
	"errors"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// trialMessages is the number of messages that Try appends before it sends its other requests.
const trialMessages = 5

// Sample is an example request that exercises one feature of a broker.
type Sample struct {
	Feature operation.Feature
	operation.Op
}

// Samples returns an example request for each feature that the broker supports according to p. The
// requests follow the order of operation.Kinds, in which reads precede purges. The at argument is the
// log position for requests that take one. There are no examples that create or delete something.
func Samples(p *adapter.Profile, at *operation.Position) (samples []Sample) {
	add := func(f operation.Feature, k *operation.Kind, option operation.Fields) {
		if o := example(p, k, k.Required|option, at); p.Has(f) && k.F != operation.Append && !k.ReplicaOnly && !k.NamesFault && p.Supports(&o) == nil {
			samples = append(samples, Sample{f, o})
		}
	}
	for i := range operation.Kinds {
		k := &operation.Kinds[i]
		for _, option := range k.Options {
			if option.Omittable {
				add(option.Feature, k, option.Field)
			}
		}
		add(k.Feature, k, 0)
	}
	return samples
}

// example returns a request of kind k that has the given arguments.
func example(p *adapter.Profile, k *operation.Kind, arguments operation.Fields, at *operation.Position) operation.Op {
	key := adapter.Keys[0]
	if arguments.Has(operation.FieldAutoCommit) {
		key = adapter.Keys[1] // leaves the messages of the first consumer to the other examples
	}
	if k.F == operation.Poll && k.Strategy != op.Next && arguments.Has(operation.FieldKey) {
		key = operation.NewConsumer
	}
	o := operation.Op{F: k.F}
	switch a := &o.Ask; {
	case k.F == operation.Poll:
		o = pollRequest(p, k.Strategy, key, at, 2)
		o.Ask.AutoCommit = arguments.Has(operation.FieldAutoCommit)
		return o
	case k.ByTime:
		a.Which, a.Timestamp = op.OffsetForTimestamp, new(op.Timestamp(0))
	case k.F == operation.ListOffsets:
		a.Which = op.LatestOffset
	}
	for field := range arguments.All() {
		switch a := &o.Ask; field {
		case operation.FieldPayloads:
			a.Payloads = []op.Payload{"m1"}
		case operation.FieldKey:
			a.Key = key
		case operation.FieldAt:
			a.At = at
		case operation.FieldSubject:
			a.Subject = p.Subjects().Names[0]
		case operation.FieldKeep:
			a.Keep = new(uint32(trialMessages - 2))
		}
	}
	return o
}

// Try appends a few messages, sends one request for each feature and reads the log, all with one
// client, so that a faulty adapter program is noticed before the workload starts. It calls
// unanswered for each request that got no reply. It must not be called during Run.
func (t *Traffic) Try(ctx context.Context, unanswered func(feature operation.Feature, err error)) error {
	c := t.clients[0]
	// try resends a request if the adapter program exits. Only a few exits are tolerated.
	try := func(feature operation.Feature, send func() error) error {
		return c.retry(ctx, ctx, false, func() error {
			err := send()
			if err == nil || errors.Is(err, adapter.ErrExited) || t.Err() != nil {
				return err
			}
			unanswered(feature, err)
			return nil
		})
	}
	var second *operation.Position
	for n := range trialMessages {
		err := try(operation.Append, func() error {
			o := c.generator.single(t.profile.Subjects().Names[0])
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
		at = operation.At(1)
	}
	for _, s := range Samples(t.profile, at) {
		if s.Ask.At != nil && second == nil && t.profile.Contract().HasOpaquePositions() {
			continue
		}
		if err := try(s.Feature, func() error { return c.sendSample(ctx, s.Op) }); err != nil {
			return err
		}
	}
	return t.Inspect(ctx)
}

// sendSample sends o, an example request that tries out one feature of the broker. If o is an ack or
// a nak, it is applied to the client's oldest unacknowledged message, or skipped if there is none.
func (c *client) sendSample(ctx context.Context, o operation.Op) error {
	if o.F != operation.Settle && o.F != operation.Return {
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
