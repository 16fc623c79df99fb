package pulsar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"google.golang.org/protobuf/encoding/protowire"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// These are the idle timeouts of a poll. A poll ends when no message has arrived for the time
// quiet, or for the longer time patient if it still expects a particular message.
const quiet, patient = 50 * time.Millisecond, 3 * time.Second

var errBusy = errors.New("the subscription has another consumer")

type client struct {
	*broker
	http     *adapter.HTTP
	producer *websocket.Conn
	// newest is the message that every poll should reach, or "". A subscription delivers it in
	// every poll until it acknowledges the message, which acked records.
	newest op.Payload
	acked  map[string]bool
	ids    map[op.Payload][]byte // IDs of the messages that subscriptions have delivered
}

// Expect implements adapter.Streaming. It tells the client which message is the newest in the log,
// so that a poll that has not yet received it waits longer before giving up.
func (c *client) Expect(newest op.Payload) { c.newest, c.acked = newest, map[string]bool{} }

// frame is a message of the WebSocket API: a publish result or a delivery.
type frame struct {
	Result      string
	ErrorMsg    string
	MessageID   []byte
	Payload     []byte
	PublishTime time.Time
}

func (c *client) Close() {
	if c.producer != nil {
		_ = c.producer.CloseNow() // the connection may be broken already
	}
	c.http.Close()
}

func (c *client) admin(ctx context.Context, method, path string, request any) error {
	return c.http.Call(ctx, method, "/admin/v2/"+c.path+path, c.Login.Token, request, nil)
}

func (c *client) socket(ctx context.Context, path string) (*websocket.Conn, error) {
	header := http.Header{}
	if c.Login.Token != "" {
		header.Set("Authorization", "Bearer "+c.Login.Token)
	}
	// The library follows redirects by default, but this HTTP client has its own redirect policy.
	conn, resp, err := websocket.Dial(ctx, c.http.Base+"/ws/v2/"+path, &websocket.DialOptions{HTTPClient: c.http.Client, HTTPHeader: header})
	if err != nil && resp != nil && resp.StatusCode == http.StatusConflict {
		return nil, errBusy
	}
	if err != nil && resp != nil && resp.StatusCode == http.StatusServiceUnavailable { // AbstractWebSocketHandler.getErrorCode
		return nil, fmt.Errorf("%w; Pulsar answers so if a backlog quota is exceeded or the topic is terminated", err)
	}
	if err == nil {
		conn.SetReadLimit(2 * int64(adapter.PayloadBytes.Max)) // payloads are in base64
	}
	return conn, err
}

func (c *client) Do(ctx context.Context, o *operation.Op) (answer operation.Answer, err error) {
	if o.F == operation.Append || o.F == operation.Purge {
		c.newest = ""
	}
	switch ask := &o.Ask; {
	case o.F == operation.Append:
		return c.publish(ctx, ask.Payloads[0])
	case o.F == operation.Purge && ask.Key == "":
		return answer, c.admin(ctx, http.MethodDelete, "/truncate", nil)
	case o.F == operation.Purge:
		return answer, c.admin(ctx, http.MethodPost, "/subscription/"+ask.Key+"/skip_all", nil)
	case o.F == operation.Settle:
		return answer, c.acknowledge(ctx, ask)
	case o.F == operation.Count:
		return c.backlog(ctx, ask.Key)
	case o.F == operation.ListOffsets:
		return c.lookUp(ctx, *cmp.Or(ask.Timestamp, new(op.Timestamp)))
	case ask.Strategy == op.First:
		conn, err := c.socket(ctx, "reader/"+c.path+"?messageId=earliest")
		if err != nil {
			return answer, err
		}
		defer conn.CloseNow()
		return c.receive(ctx, conn, ask)
	default:
		err = c.attached(ctx, ask.Key, func(conn *websocket.Conn) (err error) {
			answer, err = c.receive(ctx, conn, ask)
			return err
		})
		return answer, err
	}
}

func (c *client) publish(ctx context.Context, payload op.Payload) (answer operation.Answer, err error) {
	var reply frame
	if err = wsjson.Write(ctx, c.producer, map[string][]byte{"payload": []byte(payload)}); err == nil {
		err = wsjson.Read(ctx, c.producer, &reply)
	}
	if err != nil {
		return answer, err
	}
	if reply.Result != "ok" {
		return answer, sendError(&reply)
	}
	answer.Position, err = position(reply.MessageID)
	return answer, err
}

// limitPattern matches the texts of a backlog quota, a terminated topic and maxMessageSize. The WebSocket
// API gives all errors of a send one code.
var limitPattern = regexp.MustCompile(`(?i)quota|terminated|exceeds|max.?message.?size`)

func sendError(reply *frame) error {
	err := fmt.Errorf("%s: %s", reply.Result, reply.ErrorMsg)
	if limitPattern.MatchString(reply.ErrorMsg) {
		return adapter.Limit(err)
	}
	return err
}

// attached connects an exclusive consumer to the subscription key, calls f, and disconnects. Each
// request gets a new consumer, so that no message waits in a receiver queue between two polls.
func (c *client) attached(ctx context.Context, key string, f func(*websocket.Conn) error) error {
	select {
	case c.turns[key] <- struct{}{}:
		defer func() { <-c.turns[key] }()
	case <-ctx.Done():
		return adapter.NoEffect(errBusy)
	}
	for {
		conn, err := c.socket(ctx, "consumer/"+c.path+"/"+key+"?subscriptionType=Exclusive")
		if err == nil {
			defer conn.CloseNow()
			return f(conn)
		}
		if !errors.Is(err, errBusy) {
			return err
		}
		time.Sleep(5 * time.Millisecond) // the broker is still detaching the previous consumer
	}
}

// receive takes the messages of a poll from a consumer or a reader.
func (c *client) receive(ctx context.Context, conn *websocket.Conn, ask *operation.Ask) (operation.Answer, error) {
	answer := operation.Answer{Records: []operation.Record{}}
	silence := quiet
	if c.newest != "" && !c.acked[ask.Key] {
		silence = patient
	}
	for len(answer.Records) < int(*ask.Max) {
		var m frame
		wait, cancel := context.WithTimeout(ctx, silence)
		err := wsjson.Read(wait, conn, &m)
		idle := wait.Err() != nil && ctx.Err() == nil
		cancel()
		if idle {
			break
		}
		if err != nil {
			return answer, err
		}
		at, err := position(m.MessageID)
		if err != nil {
			return answer, err
		}
		answer.Records = append(answer.Records, operation.Record{At: at, Payload: op.Payload(m.Payload), Timestamp: new(op.Timestamp(max(m.PublishTime.UnixMilli(), 0)))})
		if ask.Key != "" && c.Settings[acks.Name] != "" {
			c.ids[op.Payload(m.Payload)] = m.MessageID
		}
		if op.Payload(m.Payload) == c.newest {
			silence = quiet
		}
	}
	return answer, nil
}

// position decodes a message id, a protobuf message that begins with the ledger and entry.
func position(id []byte) (*operation.Position, error) {
	var fields [2]int64
	for i := range fields {
		number, kind, n := protowire.ConsumeTag(id)
		if n < 0 || int(number) != i+1 || kind != protowire.VarintType {
			return nil, errors.New("the message id has no ledger and entry")
		}
		value, size := protowire.ConsumeVarint(id[n:])
		if size < 0 {
			return nil, fmt.Errorf("message id: %w", protowire.ParseError(size))
		}
		fields[i], id = int64(value), id[n+size:]
	}
	return &operation.Position{Ledger: fields[0], Offset: fields[1]}, nil
}
