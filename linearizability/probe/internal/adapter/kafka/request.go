package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/internal/kafkacase"
	"purgelab/linearizability/probe/internal/adapter"
)

// timeoutMillis returns how long the broker may work on a request. The rest of the time is left for its answer.
func (b *broker) timeoutMillis(ctx context.Context) int32 {
	left := b.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		left = time.Until(deadline)
	}
	return kafkacase.Millis(left - left/5)
}

// socketTimeout returns the client library's own limit, which must not end a request before its context does. A
// request of a batch gets several times the user's timeout.
func socketTimeout(timeout time.Duration) kgo.Opt {
	const standard, highest, factor = 10 * time.Second, 15 * time.Minute, 6
	return kgo.RequestTimeoutOverhead(min(max(factor*timeout, standard), highest))
}

// route is the way to one node or to the cluster. It reports the responses that cannot be parsed.
type route struct {
	broker *broker
	to     kmsg.Requestor
}

func (c *client) node(id int32) route { return route{c.broker, c.kafka.Broker(int(id))} }

func (c *client) cluster() route { return route{c.broker, c.kafka} }

// Request implements kmsg.Requestor.
func (r route) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, err := r.to.Request(ctx, req)
	return resp, r.broker.noteUnparsable(kafkacase.MarkUnparsable(req, err))
}

// unparsable returns the violation of a response that cannot be parsed, or nil if err has another cause.
func unparsable(err error) *adapter.Violation {
	u, ok := errors.AsType[*kafkacase.Unparsable](err)
	if !ok {
		return nil
	}
	v := &adapter.Violation{Class: adapter.Unparsable, Promise: "a " + u.Key.Name() + " response can be parsed", Reason: u.Error()}
	if u.Key == kmsg.CreateTopics {
		v.Waiver = kafkacase.CreationReplies
	}
	return v
}

// noteUnparsable observes that violation, and returns err.
func (b *broker) noteUnparsable(err error) error {
	if v := unparsable(err); v != nil {
		b.observe(*v)
	}
	return err
}
