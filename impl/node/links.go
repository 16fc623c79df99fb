package node

import (
	"sync"

	"purgelab/impl/replica"
)

// Links connect the replicas of a partition that run in one process. Messages are encoded and
// decoded as on a network, so sender and receiver never share a message's memory.
type Links struct {
	mu    sync.Mutex
	nodes map[int]*Node
}

func (l *Links) join(n *Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.nodes == nil {
		l.nodes = map[int]*Node{}
	}
	l.nodes[n.id] = n
}

func (l *Links) leave(n *Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.nodes[n.id] == n {
		delete(l.nodes, n.id)
	}
}

// send delivers a message if its receiver runs.
func (l *Links) send(m *replica.Message) {
	l.mu.Lock()
	to := l.nodes[m.To]
	l.mu.Unlock()
	if to == nil {
		return
	}
	b, err := AppendMessage(nil, m)
	if err != nil {
		to.log.Warn("dropped a message that cannot be encoded", "from", m.From, "error", err)
		return
	}
	to.receive(b)
}

// receive delivers an encoded message. One that does not decode is lost, as on a network.
func (n *Node) receive(b []byte) {
	m, err := DecodeMessage(b)
	if err != nil {
		n.log.Warn("dropped a message that cannot be decoded", "error", err)
		return
	}
	n.Deliver(m, len(b))
}
