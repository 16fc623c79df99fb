package node

import (
	"context"
	"errors"
	"sync"

	"purgelab/impl/replica"
	"purgelab/model/op"
)

// Limits of the requests that a node has accepted and not yet answered. It refuses further
// ones with op.Transient. An idle node accepts a request of any size.
const (
	MaxCalls     = 4096
	MaxCallBytes = 64 << 20
)

// ErrLeadershipLost means that the replica stopped leading before it could answer. The
// request may still take effect.
var ErrLeadershipLost = errors.New("node: leadership was lost before the request was answered")

// Call is a client request that was submitted to a node. Its Wait method returns the answer.
type Call struct {
	node    *Node
	request replica.Request
	size    int
	done    chan struct{} // closed when answer or err is set
	answer  replica.Answer
	err     error
}

// callTable holds the client requests that a node has accepted and not yet answered.
type callTable struct {
	answered func(*op.Request, *replica.Answer) // Options.Answered

	mu      sync.Mutex
	byToken map[uint64]*Call
	token   uint64 // the last token assigned
	// count and bytes include a cancelled call until it has left the inbox.
	count, bytes int
	queuedAfter  uint64 // calls with higher tokens are in the inbox
	stopped      error
}

// Do submits a request and waits for its answer. After an error its outcome is unknown.
func (n *Node) Do(ctx context.Context, req *op.Request) (replica.Answer, error) {
	return n.Submit(req).Wait(ctx)
}

// Submit queues a request behind those submitted before, without blocking. The request, and
// what it refers to, must not change afterwards.
func (n *Node) Submit(req *op.Request) *Call {
	c := &Call{node: n, request: replica.Request{Incarnation: req.Incarnation, Op: req}, done: make(chan struct{})}
	for _, p := range req.Payloads {
		c.size += len(p) + 16 // 16 is the size of a string header
	}
	t := &n.calls
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.stopped != nil:
		c.finish(replica.Answer{}, t.stopped)
	case t.count >= MaxCalls || t.count > 0 && t.bytes+c.size > MaxCallBytes:
		c.finish(replica.Answer{Reply: op.Reply{Code: op.Transient}}, nil)
	default:
		t.token++
		c.request.Token, t.byToken[t.token] = t.token, c
		t.count, t.bytes = t.count+1, t.bytes+c.size
		n.in.put(func(in *inputs) { in.calls = append(in.calls, c) })
	}
	return c
}

// Wait returns the answer. After an error the outcome is unknown. If ctx ends first, the node
// forgets the call.
func (c *Call) Wait(ctx context.Context) (replica.Answer, error) {
	select {
	case <-c.done:
	case <-ctx.Done():
		c.node.calls.resolve(c.request.Token, replica.Answer{}, ctx.Err())
		<-c.done
	}
	return c.answer, c.err
}

func (c *Call) finish(a replica.Answer, err error) {
	c.answer, c.err = a, err
	close(c.done)
}

// resolve completes the pending client request whose ID is token with an answer or an error. It does
// nothing if that request is already complete.
func (t *callTable) resolve(token uint64, a replica.Answer, err error) {
	t.mu.Lock()
	c := t.byToken[token]
	delete(t.byToken, token)
	if c != nil && token <= t.queuedAfter {
		t.release(c)
	}
	t.mu.Unlock()
	if c == nil {
		return
	}
	c.answer, c.err = a, err
	if err == nil && t.answered != nil {
		t.answered(c.request.Op, &c.answer)
	}
	close(c.done)
}

func (t *callTable) release(c *Call) { t.count, t.bytes = t.count-1, t.bytes-c.size }

// dequeue records that the node has taken these client requests from its input queue, and returns
// those that their callers have not cancelled.
func (t *callTable) dequeue(calls []*Call) []*Call {
	if len(calls) == 0 {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.queuedAfter = calls[len(calls)-1].request.Token
	live := calls[:0]
	for _, c := range calls {
		if t.byToken[c.request.Token] == c {
			live = append(live, c)
		} else {
			t.release(c)
		}
	}
	return live
}

// failUpTo fails with err the calls whose tokens (sequence numbers) are at most last. Those calls
// must no longer be queued in the inbox, unless the node has stopped.
func (t *callTable) failUpTo(last uint64, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for token, c := range t.byToken {
		if token <= last {
			delete(t.byToken, token)
			t.release(c)
			c.finish(replica.Answer{}, err)
		}
	}
}

// stop fails all pending calls, and every later one, with err.
func (t *callTable) stop(err error) {
	t.mu.Lock()
	t.stopped = err
	last := t.token
	t.mu.Unlock()
	t.failUpTo(last, err)
}
