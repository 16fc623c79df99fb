package node

import (
	"sync"

	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
)

// Limits of the messages that wait in a node's inbox. Further messages are dropped, as a network
// might drop them. An empty inbox accepts a message of any size.
const (
	inboxMessages = 1 << 14
	inboxBytes    = 64 << 20
)

// inbox holds the inputs that the replica has not taken yet.
type inbox struct {
	mu   sync.Mutex
	got  inputs
	wake chan struct{} // holds one token if there is something to do
}

// inputs holds a node's waiting inputs, in arrival order within each kind.
type inputs struct {
	calls        []*Call
	messages     []*replica.Message
	messageBytes int
	intents      []replica.Intent
	seal, elect  bool
	stored       []*engine.Call // store calls that have run
}

// put calls change to modify the waiting inputs, and wakes the node.
func (b *inbox) put(change func(*inputs)) {
	b.mu.Lock()
	change(&b.got)
	b.mu.Unlock()
	b.signal()
}

func (b *inbox) signal() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// take empties the inbox and stores its waiting inputs in *into. To avoid allocations, the inbox
// reuses the slices that *into held before.
func (b *inbox) take(into *inputs) {
	clear(into.calls)
	clear(into.messages)
	empty := inputs{calls: into.calls[:0], messages: into.messages[:0]}
	b.mu.Lock()
	*into, b.got = b.got, empty
	b.mu.Unlock()
}

// Deliver queues a message from another replica; size is the length of its encoding. The
// node keeps m. It never blocks.
func (n *Node) Deliver(m *replica.Message, size int) {
	n.in.put(func(in *inputs) {
		if len(in.messages) < inboxMessages && in.messageBytes < inboxBytes {
			in.messages = append(in.messages, m)
			in.messageBytes += size
		}
	})
}

// Learn gives the replica purge requests that the metadata plane has committed, in ascending order
// of generation.
func (n *Node) Learn(intents []replica.Intent) {
	n.in.put(func(in *inputs) { in.intents = append(in.intents, intents...) })
}

// Seal stops the replica for good, because the metadata plane has ended its incarnation of the
// partition.
func (n *Node) Seal() { n.in.put(func(in *inputs) { in.seal = true }) }

// Elect makes one attempt to transfer the partition's leadership to this replica.
func (n *Node) Elect() { n.in.put(func(in *inputs) { in.elect = true }) }
