package nats

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// pendingHeader, on the status that ends a pull, counts the messages of its batch that were not sent.
const pendingHeader = "Nats-Pending-Messages"

// pull takes the messages that a consumer has ready. The status 404 or 408 ends a batch that is not
// full. In some releases that status overtakes the deliveries of a replicated consumer, so pull waits
// for as many as the status reports as sent. If expiry is not 0, the server ends the batch after that time.
func (c *client) pull(ctx context.Context, ask *operation.Ask, expiry time.Duration) (operation.Answer, error) {
	answer, sent := operation.Answer{Records: []operation.Record{}}, int(*ask.Max)
	request := fmt.Appendf(nil, `{"batch":%d,"no_wait":true}`, *ask.Max)
	if expiry > 0 {
		request = fmt.Appendf(nil, `{"batch":%d,"expires":%d}`, *ask.Max, expiry)
	}
	inbox, err := c.send(&nats.Msg{Subject: "$JS.API.CONSUMER.MSG.NEXT." + c.stream + "." + ask.Key, Data: request})
	for ended := false; err == nil && len(answer.Records) < sent; {
		var m *nats.Msg
		if m, err = c.receive(ctx, inbox, ask.Key); err != nil {
			break
		}
		switch status := m.Header.Get("Status"); status {
		case "":
			if ended {
				c.broker.Warn("the server ended a pull before it had delivered the messages; the history has them in that pull, but a stock client would miss them")
			}
			err = c.take(m, ask.Key, &answer)
		case "404", "408":
			ended, sent = true, 0
			if pending, unknown := strconv.Atoi(m.Header.Get(pendingHeader)); unknown == nil {
				sent = int(*ask.Max) - pending
			}
		default:
			err = pullError(status, m.Header.Get("Description"))
		}
	}
	return answer, err
}

// windowExpiry ends a pull from a consumer that has a window, and redeliveryExpiry one that awaits a redelivery.
const windowExpiry, redeliveryExpiry = 20 * time.Millisecond, 500 * time.Millisecond

// pullThroughWindow is pull for a consumer with max_ack_pending. While its window is full, the server keeps
// even a no-wait pull open, so the pull must expire. It may also expire on a slow server, and is therefore
// repeated for as long as the server reports both pending messages and room for them. The server does not
// report whether a redelivery is due, so a pull that may have missed one is repeated once, with more time.
func (c *client) pullThroughWindow(ctx context.Context, ask *operation.Ask) (operation.Answer, error) {
	answer := operation.Answer{Records: []operation.Record{}}
	for batch, expiry := *ask.Max, windowExpiry; ; {
		part, err := c.pull(ctx, &operation.Ask{Key: ask.Key, Max: &batch}, expiry)
		answer.Records = append(answer.Records, part.Records...)
		batch = *ask.Max - uint32(len(answer.Records))
		var info response
		if err == nil && batch > 0 {
			info, err = c.info(ctx, "CONSUMER.INFO."+c.stream+"."+ask.Key, nil)
		}
		switch {
		case err != nil && len(answer.Records) > 0:
			return answer, fmt.Errorf("%v", err) // drops ErrNoEffect, because messages were delivered
		case err != nil:
			return answer, err
		case info.Pending > 0 && info.Unacked < int64(c.broker.window()):
			expiry = windowExpiry
		case info.Unacked > 0 && len(answer.Records) == 0 && expiry == windowExpiry && c.broker.Settings["ack-wait-ms"] != "":
			batch, expiry = 1, redeliveryExpiry
		case expiry == redeliveryExpiry && len(part.Records) > 0: // further redeliveries may be due
			expiry = windowExpiry
		default:
			return answer, nil
		}
	}
}

// take adds a delivery to the answer of a pull.
func (c *client) take(m *nats.Msg, key string, answer *operation.Answer) error {
	meta, err := m.Metadata()
	if err != nil {
		return err
	}
	c.acks[delivery{key, op.Payload(m.Data)}] = m.Reply
	answer.Records = append(answer.Records, operation.Record{At: operation.At(int64(meta.Sequence.Stream)), Payload: op.Payload(m.Data)})
	return nil
}

// answers reports whether m belongs to the request with the given inbox, which pulls from the given
// consumer or, if that is "", from none. A delivery keeps the subject on which it was published, so
// only its metadata names the consumer.
func answers(m *nats.Msg, inbox, consumer string) bool {
	if m.Reply == "" {
		return m.Subject == inbox
	}
	meta, err := m.Metadata()
	return consumer != "" && (err != nil || meta.Consumer == consumer)
}

// discard drops a message that belongs to an earlier request, as a stock client does.
func (c *client) discard(m *nats.Msg) {
	if meta, err := m.Metadata(); err == nil {
		c.broker.Warn("the server delivered sequence %d to %s after its pull had ended; the history lacks that delivery", meta.Sequence.Stream, meta.Consumer)
	}
}
