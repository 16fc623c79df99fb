package nats

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// maxReplies bounds the buffered replies of a client. It exceeds the largest batch of a pull.
const maxReplies = 4096

var errNoLeader = errors.New("the stream has no leader")

type client struct {
	broker       *broker
	stream       string
	conn         *connection
	subscription *nats.Subscription // of the inbox
	inbox        string
	replies      chan *nats.Msg
	sent         int
	acks         map[delivery]string // the reply subject of each unsettled delivery
}

type delivery struct {
	key     string
	payload op.Payload
}

// response holds the fields that the probe reads from any API response.
type response struct {
	Error   *apiError `json:"error"`
	Seq     int64     `json:"seq"`
	Purged  uint32    `json:"purged"`
	Message struct {
		Seq  int64     `json:"seq"`
		Data []byte    `json:"data"`
		Time time.Time `json:"time"`
	} `json:"message"`
	State struct {
		First    int64             `json:"first_seq"`
		Last     int64             `json:"last_seq"`
		Messages uint32            `json:"messages"`
		Subjects map[string]uint32 `json:"subjects"`

		Bytes        int64     `json:"bytes"`
		Holes        int64     `json:"num_deleted"`
		Deleted      []int64   `json:"deleted"`
		SubjectCount int64     `json:"num_subjects"`
		FirstTime    time.Time `json:"first_ts"`
		LastTime     time.Time `json:"last_ts"`
	} `json:"state"`
	Config struct {
		DuplicateWindow int64 `json:"duplicate_window"`
	} `json:"config"`
	Cluster *groupInfo `json:"cluster"`
	// Total is the length of a list of names.
	Total int `json:"total"`
	// Fields of a response about a consumer.
	Name        string       `json:"name"`
	Pending     int          `json:"num_pending"`
	Delivered   sequencePair `json:"delivered"`
	AckFloor    sequencePair `json:"ack_floor"`
	Unacked     int64        `json:"num_ack_pending"`
	Redelivered int64        `json:"num_redelivered"`
}

// sequencePair is the position of a message, and the number of its delivery to a consumer.
type sequencePair struct {
	Seq      int64 `json:"stream_seq"`
	Delivery int64 `json:"consumer_seq"`
}

func (c *client) Close() {
	if c.broker.shared == nil {
		c.conn.Close()
	} else {
		_ = c.subscription.Unsubscribe() // fails only if the connection is closed
	}
}

// subject returns the NATS subject for the workload's subject s, or a wildcard for all the stream's
// subjects if s is empty.
func (c *client) subject(s string) string { return c.stream + "." + cmp.Or(s, ">") }

func (c *client) Do(ctx context.Context, o *operation.Op) (operation.Answer, error) {
	switch ask := &o.Ask; {
	case o.F == operation.Append:
		if err := c.restoreLimit(ctx); err != nil {
			return operation.Answer{}, adapter.NoEffect(err)
		}
		if err := c.broker.checkWindow(ctx, ask.DedupID); err != nil {
			return operation.Answer{}, err
		}
		r, err := c.call(ctx, &nats.Msg{Subject: c.subject(ask.Subject), Data: []byte(ask.Payloads[0]), Header: c.broker.header(ask)})
		return operation.Answer{Position: operation.At(r.Seq)}, err
	case o.Repositions():
		return c.manage(ctx, o)
	case o.F == operation.RecreateTopic:
		return operation.Answer{}, c.broker.recreate(ctx)
	case o.F == operation.CreateTopic:
		r := c.broker.createAgain()
		_, err := c.api(ctx, r.api, r.config)
		return operation.Answer{}, err
	case o.DeletesMessage():
		return c.deleteMessage(ctx, o)
	case o.F == operation.Count:
		return c.count(ctx, ask)
	case c.broker.lowersLimit(o):
		return operation.Answer{}, c.lowerLimit(ctx, *ask.Keep)
	case o.F == operation.Purge:
		return c.purge(ctx, ask)
	case o.F == operation.ListOffsets:
		return c.bound(ctx, ask.Which)
	case o.F == operation.Settle:
		return operation.Answer{}, c.acknowledge(ctx, ask, "+ACK")
	case o.F == operation.Return:
		return operation.Answer{}, c.acknowledge(ctx, ask, "-NAK")
	case ask.Strategy == op.Next && c.broker.window() > 0:
		return c.pullThroughWindow(ctx, ask)
	case ask.Strategy == op.Next:
		return c.pull(ctx, ask, 0)
	case c.broker.needsConsumer(ask):
		return c.readAsNewConsumer(ctx, ask)
	default:
		return c.get(ctx, ask)
	}
}

func (c *client) purgeRequest(ask *operation.Ask) map[string]any {
	request := map[string]any{}
	if ask.Subject != "" {
		request["filter"] = c.subject(ask.Subject)
	}
	if ask.At != nil && ask.Subject != "" {
		request["seq"] = widened(ask.At.Offset, shortscript.LargestPosition)
	} else if ask.At != nil { // this may become the next sequence
		request["seq"] = ask.At.Offset
	}
	if ask.Keep != nil {
		request["keep"] = widened(int64(*ask.Keep), shortscript.LargestKeep)
	}
	return request
}

func (c *client) purge(ctx context.Context, ask *operation.Ask) (operation.Answer, error) {
	r, err := c.api(ctx, "STREAM.PURGE."+c.stream, c.purgeRequest(ask))
	return operation.Answer{Count: &r.Purged}, err
}

func (c *client) bound(ctx context.Context, which op.Which) (operation.Answer, error) {
	r, err := c.info(ctx, "STREAM.INFO."+c.stream, nil)
	switch {
	case err != nil:
		return operation.Answer{}, err
	case which == op.EarliestOffset:
		return operation.Answer{Position: operation.At(r.State.First)}, nil
	}
	return operation.Answer{Position: operation.At(r.State.Last + 1)}, nil
}

func (c *client) getRequest(ask *operation.Ask) map[string]any {
	request := map[string]any{}
	switch ask.Strategy {
	case op.First:
		request["seq"], request["next_by_subj"] = 1, c.subject(ask.Subject)
	case op.AtTimestamp:
		request["start_time"], request["next_by_subj"] = startTime(ask), c.subject(ask.Subject)
	case op.Last:
		request["last_by_subj"] = c.subject(ask.Subject)
	default:
		if request["seq"] = ask.At.Offset; ask.Subject != "" {
			request["next_by_subj"] = c.subject(ask.Subject)
		}
	}
	return request
}

// get reads one message from the stream leader.
func (c *client) get(ctx context.Context, ask *operation.Ask) (operation.Answer, error) {
	r, err := c.api(ctx, "STREAM.MSG.GET."+c.stream, c.getRequest(ask))
	if hasCode(err, noMessageFound) {
		return operation.Answer{Records: []operation.Record{}}, nil
	}
	m := &r.Message
	return operation.Answer{Records: []operation.Record{{At: operation.At(m.Seq), Payload: op.Payload(m.Data), Timestamp: new(op.Timestamp(m.Time.UnixNano()))}}}, err
}

// CaughtUp implements adapter.Lagging. It reports whether every consumer has seen all appends and
// purges: its count of pending messages, on which a no-wait pull relies, must equal the number of
// messages that the stream's leader holds beyond the consumer's position.
func (c *client) CaughtUp(ctx context.Context) (bool, error) {
	for _, key := range adapter.Keys {
		info, err := c.info(ctx, "CONSUMER.INFO."+c.stream+"."+key, nil)
		if err != nil {
			return false, err
		}
		stored, err := c.countAfter(ctx, info.Delivered.Seq, c.broker.subjects().Filters[key])
		if err != nil || stored != info.Pending {
			return false, err
		}
	}
	return true, nil
}

// countAfter counts the messages of a subject above a sequence.
func (c *client) countAfter(ctx context.Context, seq int64, subject string) (n int, err error) {
	for ; ; n++ {
		r, err := c.api(ctx, "STREAM.MSG.GET."+c.stream, map[string]any{"seq": seq + 1, "next_by_subj": c.subject(subject)})
		if hasCode(err, noMessageFound) {
			return n, nil
		}
		if err != nil {
			return n, err
		}
		seq = r.Message.Seq
	}
}

// acknowledge sends an ack or a nak, and waits for the server's confirmation.
func (c *client) acknowledge(ctx context.Context, ask *operation.Ask, body string) error {
	_, err := c.request(ctx, &nats.Msg{Subject: c.acks[delivery{ask.Key, ask.Payloads[0]}], Data: []byte(body)})
	return err
}

// info is like api, but fails without a leader, because any replica then answers from its own state.
func (c *client) info(ctx context.Context, path string, request map[string]any) (response, error) {
	r, err := c.api(ctx, path, request)
	if err == nil && r.Cluster != nil && r.Cluster.Name != "" && r.Cluster.Leader == "" {
		err = errNoLeader
	}
	return r, err
}

// api calls the JetStream API. An empty request has no body.
func (c *client) api(ctx context.Context, path string, request map[string]any) (r response, err error) {
	var body []byte
	if len(request) > 0 {
		if body, err = json.Marshal(request); err != nil {
			return r, adapter.NoEffect(err)
		}
	}
	return c.call(ctx, &nats.Msg{Subject: "$JS.API." + path, Data: body})
}

// call sends a request and decodes its JSON response. An error response leaves the outcome unknown,
// because the API does not promise that the request had no effect.
func (c *client) call(ctx context.Context, request *nats.Msg) (r response, err error) {
	m, err := c.request(ctx, request)
	if err == nil {
		err = jsonv2.Unmarshal(m.Data, &r, jsontext.AllowDuplicateNames(true)) // the check for them is slow
	}
	if err == nil && r.Error != nil {
		err = r.Error
	}
	return r, err
}

func (c *client) request(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	inbox, err := c.send(m)
	if err != nil {
		return nil, err
	}
	return c.receive(ctx, inbox, "")
}

// send publishes a request and returns the subject of its replies.
func (c *client) send(m *nats.Msg) (inbox string, err error) {
	for len(c.replies) > 0 {
		c.discard(<-c.replies)
	}
	c.sent++
	inbox = c.inbox + "." + strconv.Itoa(c.sent)
	m.Reply = inbox
	if err = c.conn.PublishMsg(m); errors.Is(err, nats.ErrConnectionClosed) {
		err = adapter.NoEffect(err)
	} else if errors.Is(err, nats.ErrMaxPayload) {
		err = adapter.Limit(adapter.NoEffect(err))
	}
	return inbox, err
}

// receive returns the next reply to the request with the given inbox. If that request is a pull, the
// consumer is its key, and otherwise "". The status 503 means that no subscriber got the request.
func (c *client) receive(ctx context.Context, inbox, consumer string) (*nats.Msg, error) {
	for {
		select {
		case m := <-c.replies:
			switch {
			case !answers(m, inbox, consumer):
				c.discard(m)
				continue
			case m.Header.Get("Status") == "503":
				return nil, adapter.NoEffect(nats.ErrNoResponders)
			}
			return m, nil
		case <-c.conn.closed:
			return nil, nats.ErrConnectionClosed
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
