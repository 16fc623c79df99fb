package server

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/fxamacker/cbor/v2"

	"purgelab/impl/meta"
	"purgelab/impl/node"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// The kinds of message between nodes. The first byte of each message is its kind, and the version
// of the peer protocol applies to all kinds.
const (
	// kindReplica is followed by a message of package node. The metadata plane's raft messages are
	// sent with the partition number meta.OwnPartition.
	kindReplica = 1
	// kindControl is followed by a control message, encoded as CBOR.
	kindControl = 2
)

const (
	// Size limits of control messages, and of raft messages of the plane, whose entries are small.
	maxControlBytes = 64 << 10
	maxPlaneBytes   = 256 << 10
	// maxServing limits the queries of other nodes that are in progress here.
	maxServing = 1024
	// serveTimeout ends such a query. The asking node has given up by then.
	serveTimeout = 2 * maxAttempt
)

// control is a message between nodes that is not replica traffic. Exactly one of Report, Query,
// Result and Snapshot is set. ID pairs a result with its query.
type control struct {
	Report   *meta.Request      `cbor:"1,keyasint,omitempty"`
	ID       uint64             `cbor:"2,keyasint,omitempty"`
	Query    *query             `cbor:"3,keyasint,omitempty"`
	Result   *result            `cbor:"4,keyasint,omitempty"`
	Snapshot *meta.SnapshotPart `cbor:"5,keyasint,omitempty"`
}

// query is a request that a node forwards to a leader. The field Command goes to the leader of the
// metadata plane. The field Purge goes to a partition's leader. It holds either a purge, or a
// request to open the client session that deduplicates retries of a purge.
type query struct {
	Command *meta.Request `cbor:"1,keyasint,omitempty"`
	Purge   *op.Request   `cbor:"2,keyasint,omitempty"`
	// Settled asks only for result.Settled. Purge then has no intent, so a release that lacks this field
	// refuses it as malformed.
	Settled bool `cbor:"3,keyasint,omitempty"`
}

// result is the answer to a query, which is a request that a node forwards to a leader.
type result struct {
	Command meta.Reply `cbor:"1,keyasint"`
	Purge   op.Reply   `cbor:"2,keyasint"`
	Op      op.Number  `cbor:"3,keyasint,omitempty"`
	// Refused means that the query had no effect, and Unknown that it may have had one.
	Refused bool `cbor:"4,keyasint,omitempty"`
	Unknown bool `cbor:"5,keyasint,omitempty"`
	// Settled is the highest intent that the partition has decided.
	Settled op.Generation `cbor:"6,keyasint,omitempty"`
}

// remoteCalls tracks the queries between this node and others.
type remoteCalls struct {
	serving chan struct{} // one token per query in progress here

	mu sync.Mutex
	// last is the latest query ID. It starts at random, so that a result meant for an earlier
	// process matches no query.
	last    uint64
	waiting map[uint64]chan result
}

func (r *remoteCalls) init() {
	r.serving, r.last, r.waiting = make(chan struct{}, maxServing), rand.Uint64(), map[uint64]chan result{}
}

// replicaSender returns the function through which a replica sends messages to other nodes
// (node.Options.Send). Each returned function has its own encoding buffer.
func (b *Broker) replicaSender() func(*replica.Message) {
	buf := make([]byte, 0, 16<<10)
	return func(m *replica.Message) { b.sendReplicaMessage(buf, m) }
}

func (b *Broker) sendReplicaMessage(buf []byte, m *replica.Message) {
	payload, err := node.AppendMessage(append(buf, kindReplica), m)
	if err != nil {
		b.log.Error("dropped a message that cannot be encoded", "to", m.To, "error", err)
		return
	}
	b.peers.Send(m.To, payload)
}

func (b *Broker) sendPlaneMessage(m *meta.Message) {
	if m.Report != nil || m.Snapshot != nil {
		b.sendControl(m.To, &control{Report: m.Report, Snapshot: m.Snapshot})
		return
	}
	b.sendReplicaMessage(nil, &replica.Message{From: m.From, To: m.To, Partition: meta.OwnPartition, Raft: m.Raft, Join: m.Join})
}

// sendControl queues a control message for another node. It returns false if the message was
// dropped and will never arrive.
func (b *Broker) sendControl(to int, c *control) bool {
	body, err := cbor.Marshal(c)
	return err == nil && b.peers.Send(to, append([]byte{kindControl}, body...))
}

// decodePeerMessage decodes either a replica's message or a control message. from and to are the
// IDs of the nodes at the two ends of the connection.
func decodePeerMessage(from, to int, payload []byte) (*replica.Message, *control, error) {
	switch {
	case len(payload) > 0 && payload[0] == kindReplica:
		m, err := node.DecodeMessage(payload[1:])
		if err != nil {
			return nil, nil, err
		}
		if m.From != from || m.To != to {
			return nil, nil, fmt.Errorf("a message from node %d to node %d arrived from node %d at node %d", m.From, m.To, from, to)
		}
		if m.Partition == meta.OwnPartition && len(payload) > maxPlaneBytes {
			return nil, nil, fmt.Errorf("a message of the metadata plane has %d bytes; the limit is %d", len(payload), maxPlaneBytes)
		}
		return m, nil, nil
	case len(payload) > 0 && payload[0] == kindControl && len(payload) <= maxControlBytes:
		c := new(control)
		if err := cbor.Unmarshal(payload[1:], c); err != nil {
			return nil, nil, fmt.Errorf("decode a control message: %w", err)
		}
		if q := c.Query; q != nil && (q.Command == nil) == (q.Purge == nil || q.Purge.Kind != op.Purge && q.Purge.Kind != op.Register) {
			return nil, nil, errors.New("a query must be a command, a purge or a registration")
		}
		return nil, c, nil
	}
	return nil, nil, fmt.Errorf("a message of %d bytes is of no known kind", len(payload))
}

// receive handles a message from another node, without blocking.
func (b *Broker) receive(from int, payload []byte) error {
	m, c, err := decodePeerMessage(from, b.cfg.ID, payload)
	switch {
	case err != nil:
		return err
	case m != nil && m.Partition == meta.OwnPartition:
		b.plane.offer(planeInput{message: &meta.Message{From: from, To: m.To, Raft: m.Raft, Join: m.Join}})
	case m != nil:
		if n := b.catalog.Load().numbered(m.Partition).running(); n != nil {
			n.Deliver(m, len(payload))
		}
	case c.Report != nil || c.Snapshot != nil:
		b.plane.offer(planeInput{message: &meta.Message{From: from, To: b.cfg.ID, Report: c.Report, Snapshot: c.Snapshot}})
	case c.Query != nil:
		b.serveRemote(from, c.ID, c.Query)
	case c.Result != nil:
		b.remote.mu.Lock()
		if waiter := b.remote.waiting[c.ID]; waiter != nil {
			delete(b.remote.waiting, c.ID)
			waiter <- *c.Result
		}
		b.remote.mu.Unlock()
	}
	return nil
}

func (b *Broker) serveRemote(from int, id uint64, q *query) {
	select {
	case b.remote.serving <- struct{}{}:
	default:
		b.sendControl(from, &control{ID: id, Result: &result{Refused: true}})
		return
	}
	b.running.Go(func() {
		defer func() { <-b.remote.serving }()
		ctx, cancel := context.WithTimeout(b.ctx, serveTimeout)
		defer cancel()
		r := b.serve(ctx, q)
		b.sendControl(from, &control{ID: id, Result: &r})
	})
}

// serve executes the request q on this node, which the sender takes to be the leader. It passes q to
// the local replica of either the metadata plane or the partition that q names.
func (b *Broker) serve(ctx context.Context, q *query) result {
	if q.Command != nil {
		a, err := b.plane.call(ctx, q.Command)
		return result{Command: a.Reply, Op: a.Op, Refused: a.Reply.Code.Retriable(), Unknown: err != nil}
	}
	n := b.catalog.Load().numbered(q.Purge.Partition).running()
	if n == nil {
		return result{Refused: true}
	}
	if q.Settled {
		return b.reportSettled(ctx, n)
	}
	a, err := n.Do(ctx, q.Purge)
	return result{Purge: a.Reply, Op: a.Op, Refused: a.Reply.Code.Retriable(), Unknown: err != nil}
}

// ask sends the request q once to a node, which may be this one, and waits for the result until the
// timeout. The parameter to is that node's ID; 0 stands for no node.
func (b *Broker) ask(ctx context.Context, to int, q *query, timeout time.Duration) result {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if to == b.cfg.ID {
		return b.serve(ctx, q)
	}
	r, waiter := &b.remote, make(chan result, 1)
	r.mu.Lock()
	r.last++
	id := r.last
	r.waiting[id] = waiter
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		delete(r.waiting, id)
		r.mu.Unlock()
	}()
	if !b.sendControl(to, &control{ID: id, Query: q}) {
		return result{Refused: true}
	}
	answer, err := await(ctx, b, waiter)
	answer.Unknown = answer.Unknown || err != nil
	return answer
}
