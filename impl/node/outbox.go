package node

import (
	"sync"

	"purgelab/impl/consensus"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// State is the replica's state as the node published it after its last round of work. Reading it
// never waits for the disk.
type State struct {
	View     replica.View
	Standing replica.Standing
}

// outputs are what the replica has produced and the node has not handed out yet.
type outputs struct {
	messages []replica.Message
	answers  []replica.Answer
	// orphaned, if not 0, is the last token that the replica had taken when it stopped leading.
	orphaned uint64
	ticked   bool // a tick has passed
}

// outbox queues the replica's outputs, so that they are delivered in order without holding the
// replica's lock.
type outbox struct {
	sending   sync.Mutex // held while outputs are sent; guards the next two fields
	spare     outputs
	coalescer coalescer

	mu      sync.Mutex
	queued  outputs
	state   State
	changed chan struct{} // nil if nobody watches
}

// State returns a copy of the replica's status as of the node's last round of work. It is at least
// as recent as every reply that the node has sent to a client.
func (n *Node) State() State {
	n.out.mu.Lock()
	defer n.out.mu.Unlock()
	return n.out.state
}

// Watch is like State, but also returns a channel that is closed when the start or end offset, the
// generation, the leader or the term changes. To learn that the node has stopped, use Done.
func (n *Node) Watch() (State, <-chan struct{}) {
	o := &n.out
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.changed == nil {
		o.changed = make(chan struct{})
	}
	return o.state, o.changed
}

// EndOf is replica.Replica.EndOf. Unlike State, it waits for the node's current round of work.
func (n *Node) EndOf(i op.Incarnation) (op.Offset, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ended || n.failed != nil {
		return 0, false
	}
	return n.machine.EndOf(i)
}

// publish moves the replica's latest state and outputs to the outbox. n.mu must be held.
func (n *Node) publish() {
	now := State{n.machine.View(), n.machine.Standing()}
	o := &n.out
	o.mu.Lock()
	defer o.mu.Unlock()
	was, is := &o.state.View, &now.View
	if was.Role == consensus.Leader && (is.Role != consensus.Leader || is.Term != was.Term) {
		o.queued.orphaned = n.lastToken
	}
	moved := was.Facts.Start != is.Facts.Start || was.Facts.End != is.Facts.End || was.Facts.Generation != is.Facts.Generation
	if o.changed != nil && (moved || was.Leader != is.Leader || was.Term != is.Term) {
		close(o.changed)
		o.changed = nil
	}
	o.state = now
	o.queued.messages = append(o.queued.messages, n.produced.messages...)
	o.queued.answers = append(o.queued.answers, n.produced.answers...)
	o.queued.ticked = o.queued.ticked || n.produced.ticked
	n.produced.reset()
}

// flush delivers the outputs that are in the outbox. n.mu must not be held.
func (n *Node) flush() {
	o := &n.out
	o.sending.Lock()
	defer o.sending.Unlock()
	o.mu.Lock()
	o.queued, o.spare = o.spare, o.queued
	o.mu.Unlock()
	if n.send != nil {
		for i := range o.spare.messages {
			o.coalescer.add(&o.spare.messages[i], n.send)
		}
		o.coalescer.flush(o.spare.ticked, n.send)
	}
	for _, a := range o.spare.answers {
		n.calls.resolve(a.Token, a, nil)
	}
	if o.spare.orphaned != 0 {
		n.calls.failUpTo(o.spare.orphaned, ErrLeadershipLost)
	}
	o.spare.reset()
}

func (o *outputs) reset() {
	clear(o.messages)
	clear(o.answers)
	*o = outputs{messages: o.messages[:0], answers: o.answers[:0]}
}
