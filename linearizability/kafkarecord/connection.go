package kafkarecord

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// maxPipelined limits the requests of a connection that await their replies. Further ones wait in the socket.
	maxPipelined = 1024
	dialTimeout  = 10 * time.Second
	// lingerTime is how long the recorder waits for the replies to a client that has gone.
	lingerTime = time.Second
)

// A completion records the reply to a request, or with nil that there is none.
type completion func(kmsg.Response) error

// A rule sees a request before it is forwarded. The request's bytes are valid only during the call.
type rule func(*connection, kmsg.Request) (completion, error)

// rules has the requests that the recorder decodes. It forwards the others without looking at their bodies.
var rules map[kmsg.Key]rule

func init() {
	rules = map[kmsg.Key]rule{
		kmsg.Produce:                 ruleOf((*connection).produce),
		kmsg.Fetch:                   ruleOf((*connection).fetch),
		kmsg.ListOffsets:             ruleOf((*connection).listOffsets),
		kmsg.DeleteRecords:           ruleOf((*connection).deleteRecords),
		kmsg.Metadata:                ruleOf((*connection).metadata),
		kmsg.CreateTopics:            ruleOf((*connection).createTopics),
		kmsg.DeleteTopics:            ruleOf((*connection).deleteTopics),
		kmsg.AlterConfigs:            (*connection).alterConfigs,
		kmsg.IncrementalAlterConfigs: (*connection).alterConfigs,
		kmsg.JoinGroup:               ruleOf((*connection).joinGroup),
		kmsg.ConsumerGroupHeartbeat:  ruleOf((*connection).consumerGroupHeartbeat),
		kmsg.OffsetCommit:            ruleOf((*connection).offsetCommit),
		kmsg.OffsetFetch:             ruleOf((*connection).offsetFetch),
		kmsg.OffsetDelete:            ruleOf((*connection).offsetDelete),
		kmsg.DeleteGroups:            ruleOf((*connection).deleteGroups),
		kmsg.AddPartitionsToTxn:      ruleOf((*connection).addPartitionsToTxn),
		kmsg.TxnOffsetCommit:         ruleOf((*connection).txnOffsetCommit),
		kmsg.EndTxn:                  ruleOf((*connection).endTxn),
		kmsg.InitProducerID:          ruleOf((*connection).initProducerID),
		kmsg.WriteTxnMarkers:         ruleOf((*connection).writeTxnMarkers),
		kmsg.ElectLeaders:            ruleOf((*connection).electLeaders),
		kmsg.SASLHandshake:           ruleOf((*connection).saslHandshake),
		kmsg.ShareFetch:              ruleOf((*connection).shareFetch),
		kmsg.ShareAcknowledge:        onlyRedirect,
		kmsg.FindCoordinator:         onlyRedirect,
		kmsg.DescribeCluster:         onlyRedirect,
	}
}

// ruleOf adapts a rule that knows the types of its request and reply.
func ruleOf[Req kmsg.Request, Resp kmsg.Response](begin func(*connection, Req) (func(Resp) error, error)) rule {
	return func(c *connection, req kmsg.Request) (completion, error) {
		complete, err := begin(c, req.(Req))
		if complete == nil {
			return nil, err
		}
		return func(resp kmsg.Response) error {
			typed, _ := resp.(Resp)
			return complete(typed)
		}, err
	}
}

func onlyRedirect(*connection, kmsg.Request) (completion, error) { return nil, nil }

// exchange is a request that awaits its reply.
type exchange struct {
	header
	// sent is false in the zero value, and decoded is set if the request has a rule.
	sent, decoded bool
	complete      completion // may be nil
	// token marks a SASL token. Neither it nor its reply has a header.
	token bool
	// undecodable, if not nil, says why the recorder cannot read the request. The broker should close the connection.
	undecodable error
}

// connection joins a client to a broker.
type connection struct {
	*Recorder
	client net.Conn
	// broker is the address to dial, and then the one that it has resolved to.
	broker string
	// own marks a connection of the recorder's own client.
	own bool
	// hangUp stops reading the client's requests.
	hangUp context.CancelFunc
	ended  chan struct{}

	awaited chan exchange
	// tokens counts the SASL tokens that the client has yet to send without a header.
	tokens atomic.Int32
	lanes  map[*partition][]lane
	// number identifies the connection in the history, which has last got one of its writes at wroteAt.
	number  uint32
	wroteAt int64
	// held is the result of hold for the request whose rule is being applied.
	held int64
}

// serve begins to forward the requests of a client.
func (r *Recorder) serve(client net.Conn, broker string, own bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stopped || r.closed && !own {
		client.Close()
		return
	}
	ctx, hangUp := context.WithCancel(context.Background())
	r.accepted++
	c := &connection{
		Recorder: r, client: client, broker: broker, own: own, hangUp: hangUp, ended: make(chan struct{}),
		awaited: make(chan exchange, maxPipelined), lanes: map[*partition][]lane{}, number: r.accepted,
	}
	r.connections[c] = true
	r.running.Go(func() {
		c.run(ctx)
		hangUp()
		client.Close()
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.connections, c)
		close(c.ended)
	})
}

func (c *connection) run(ctx context.Context) {
	named := c.broker
	socket, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", named)
	if err != nil {
		c.noteLoss(ctx, err)
		return
	}
	server := socket.(*net.TCPConn)
	defer server.Close()
	c.broker = server.RemoteAddr().String()
	context.AfterFunc(ctx, func() {
		c.client.Close()
		_ = server.SetDeadline(time.Now().Add(lingerTime)) // fails only if the connection has ended
	})
	go func() {
		defer close(c.awaited)
		c.reportRefusal("a client", c.forwardRequests(ctx, server))
		c.hangUp()
		_ = server.CloseWrite() // likewise
	}()
	err = c.forwardReplies(server)
	c.reportRefusal("the broker "+named, err)
	c.noteLoss(ctx, fmt.Errorf("%s has closed the connection", named))
	c.hangUp()
	server.Close()
	for x := range c.awaited {
		x.abandon()
	}
}

func (x exchange) abandon() {
	if x.complete != nil {
		_ = x.complete(nil) // only a reply can be wrong
	}
}

func (c *connection) reportRefusal(peer string, err error) {
	if errors.As(err, &protocolError{}) {
		c.report(fmt.Errorf("disconnected %s: %w", peer, err))
	}
}

// noteLoss records that the broker has refused or ended the connection, unless the client had gone before.
func (c *connection) noteLoss(ctx context.Context, err error) {
	now := c.lock()
	defer c.mu.Unlock()
	if ctx.Err() == nil {
		c.lastLoss, c.disturbedAt = err, now
	}
}

func (c *connection) forwardRequests(ctx context.Context, server net.Conn) error {
	for in := newFrameReader(c.client); ; {
		frame, err := in.next()
		if err == nil {
			err = c.begin(ctx, frame)
		}
		if err == nil {
			_, err = server.Write(frame)
		}
		if err != nil {
			return err
		}
	}
}

// begin applies the rule for a request, and queues it for its reply. An invalid request is the broker's to refuse.
func (c *connection) begin(ctx context.Context, frame []byte) (err error) {
	if c.tokens.Load() > 0 {
		c.tokens.Add(-1)
		c.awaited <- exchange{token: true}
		return nil
	}
	h, req, undecodable := decodeRequest(frame)
	x := exchange{header: h, sent: true, decoded: req != nil, undecodable: undecodable}
	c.held = c.hold(ctx, h.key, req)
	if req != nil {
		x.complete, err = rules[h.key](c, req)
	}
	if produce, ok := req.(*kmsg.ProduceRequest); err == nil && !(ok && produce.Acks == 0) {
		c.awaited <- x
	}
	return err
}

func (c *connection) forwardReplies(server net.Conn) error {
	for in := newFrameReader(server); ; {
		frame, err := in.next()
		if err != nil {
			return err
		}
		var x exchange
		select {
		case x = <-c.awaited:
		default:
		}
		if frame, err = c.answer(x, frame); err != nil {
			return err
		}
		if _, err := c.client.Write(frame); err != nil {
			c.hangUp() // the remaining replies still belong in the history
		}
	}
}

// answer records a reply, and returns it as the client must get it. The exchange is zero if no request awaits one.
func (c *connection) answer(x exchange, frame []byte) ([]byte, error) {
	const correlationBytes = 4
	switch body := frame[sizeBytes:]; {
	case x.token:
		return frame, nil
	case x.undecodable != nil:
		c.mu.Lock()
		defer c.mu.Unlock()
		c.missWrite(nil, fmt.Errorf("the broker has answered a request that cannot be recorded: %w", x.undecodable))
		return frame, nil
	case !x.sent, len(body) < correlationBytes, int32(binary.BigEndian.Uint32(body)) != x.correlation:
		x.abandon()
		return nil, protocolErrorf("a reply does not belong to the request that was next")
	case x.key == kmsg.ApiVersions:
		return limitVersions(frame, x.header)
	case !x.decoded:
		return frame, nil
	}
	resp, before, err := decodeReply(frame, x.header)
	if err != nil {
		x.abandon()
		return nil, err
	}
	if x.complete != nil {
		if err := x.complete(resp); err != nil {
			c.report(fmt.Errorf("a reply to %s cannot be recorded: %w", x.header, err))
		}
	}
	switch changed, err := c.redirect(resp); {
	case err != nil:
		return nil, protocolError{err}
	case changed:
		return encodeReply(before, resp)
	}
	return frame, nil
}

// saslHandshake prepares for the tokens that follow version 0 of the handshake. Later versions wrap them in requests.
func (c *connection) saslHandshake(req *kmsg.SASLHandshakeRequest) (func(*kmsg.SASLHandshakeResponse) error, error) {
	var tokens int32
	switch {
	case req.Version > 0:
		return nil, nil
	case req.Mechanism == "PLAIN", req.Mechanism == "OAUTHBEARER":
		tokens = 1
	case strings.HasPrefix(req.Mechanism, "SCRAM-"):
		tokens = 2
	default:
		return nil, protocolErrorf("SASLHandshake v0 can be recorded only with PLAIN, SCRAM and OAUTHBEARER")
	}
	return func(resp *kmsg.SASLHandshakeResponse) error {
		if resp != nil && resp.ErrorCode == 0 {
			c.tokens.Store(tokens)
		}
		return nil
	}, nil
}
