package fault

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/traffic"
)

// leaderTimeout bounds a leader lookup.
const leaderTimeout = 2 * time.Second

// silenceTimeout bounds the requests to a broker that should be down.
const silenceTimeout = 3 * time.Second

// unknownLeader is the Detail of a fault whose node may not have had its role.
const unknownLeader = "the leader was not found, so the node may have had another role"

// active is a fault that has begun and is not healed.
type active struct {
	Event
	nodes []int
	heal  func(context.Context) error
	// replaces is set if the fault has taken the place of one at a call, so that its nodes may be down already.
	replaces bool
	// A fault at a call has a watch for each node until strike has completed it.
	watches []*powerfs.Watch
	strike  func(context.Context) error
	// ended is closed when the request whose calls are watched has ended.
	ended chan struct{}
}

// Choose returns the nodes that have the given role now. If no leader is known, it treats a random
// node as the leader, and the fault's event says so.
func (n *Nemesis) Choose(ctx context.Context, role Role) (nodes []int) {
	if n.Cluster == nil || role == "" {
		return nil
	}
	size := len(n.Cluster.Nodes)
	if role == All || size == 1 {
		for i := range size {
			nodes = append(nodes, i)
		}
		return nodes
	}
	node, ok := n.leader(ctx)
	if n.guessed = !ok; n.guessed {
		node = n.Rand.IntN(size)
	}
	if role == Follower {
		node = (node + 1 + n.Rand.IntN(size-1)) % size
	}
	return []int{node}
}

func (n *Nemesis) leader(ctx context.Context) (node int, ok bool) {
	r, ok := adapter.AsReplicated(n.Broker)
	if !ok {
		return 0, false
	}
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	node, err := r.Leader(ctx)
	return node, err == nil && node >= 0 && node < len(n.Cluster.Nodes)
}

// Begin injects a fault into the given nodes until Heal is called. No other fault may be active,
// except one at a call if this one crashes all nodes. The event e names the fault and the nodes' role, and is recorded
// when the fault is healed. When ctx is done, Begin does not wait for a node to shut down.
func (n *Nemesis) Begin(ctx context.Context, nodes []int, e Event) error {
	f, a := Named(e.Fault), &active{Event: e, nodes: nodes}
	replaced := n.active
	if a.replaces = replaced != nil; a.replaces {
		n.collectCalls(replaced)
		replaced.To = n.now()
		n.Record(replaced.Event)
	}
	a.Nodes = nodeNames(nodes)
	if n.guessed && (e.Role == Leader || e.Role == Follower) {
		a.note(unknownLeader)
	}
	a.From = n.Recorder.Fault(a.Fault, a.victims())
	n.active, n.victims, n.erased = a, nodes, n.erased || f.ErasesNode
	a.heal = func(context.Context) error { return n.startAgain(nodes) }
	err := f.begin(ctx, n, a)
	if err == nil && (f.KeepsDown() || f.suspends) {
		err = n.checkSilence(ctx, nodes)
	}
	a.Effect = a.Effect || a.replaces && f.Crashes
	if errors.Is(err, cluster.ErrMissed) {
		heal := a.heal
		a.Effect, a.heal = false, func(ctx context.Context) error {
			_ = heal(ctx) // it would repeat err
			return nil
		}
	}
	return err
}

// checkSilence returns an error if the broker answers although a signal has stopped all its nodes. The Cluster checks
// that at less cost, if it knows their ports.
func (n *Nemesis) checkSilence(ctx context.Context, stopped []int) error {
	if !n.PortsUnknown || len(stopped) < len(n.Cluster.Nodes) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, silenceTimeout)
	defer cancel()
	// The signal may still be on its way to a child process during the first request.
	if n.Traffic.Answers(ctx, 0) && traffic.Sleep(ctx, watchInterval) && n.Traffic.Answers(ctx, 0) {
		return cluster.Missed("the broker still answers while the commands of all nodes are stopped")
	}
	return nil
}

func nodeNames(nodes []int) (names []string) {
	for _, i := range nodes {
		names = append(names, cluster.NodeName(i))
	}
	return names
}

func (e *Event) victims() string { return strings.Join(e.Nodes, " ") }

// Heal ends the active fault, if there is one. It does not wait for the broker to recover.
func (n *Nemesis) Heal(ctx context.Context) error {
	a := n.active
	if a == nil {
		return nil
	}
	n.active = nil
	err := a.heal(ctx)
	a.To, n.purges = n.now(), n.Recorder.Counts().Purges
	n.Record(a.Event)
	return err
}

// Approach does nothing, because a fault of this nemesis waits for no other script.
func (n *Nemesis) Approach(context.Context) error { return nil }

// WriteBack makes everything on the disks durable, as the kernel does in time.
func (n *Nemesis) WriteBack(context.Context) error {
	if n.Cluster == nil {
		return nil
	}
	return n.Cluster.SyncDisks()
}

// Idle waits for d, or until ctx is done.
func (n *Nemesis) Idle(ctx context.Context, d time.Duration) { traffic.Sleep(ctx, d) }

// Active reports whether a fault has begun and is not healed.
func (n *Nemesis) Active() bool { return n.active != nil }

func (e *Event) note(format string, args ...any) {
	if e.Detail != "" {
		e.Detail += "; "
	}
	e.Detail += fmt.Sprintf(format, args...)
}

// startAgain starts the nodes that a fault has stopped.
func (n *Nemesis) startAgain(stopped []int) error {
	if len(stopped) == len(n.Cluster.Nodes) {
		n.Recorder.AllDown()
	}
	return n.Cluster.StartAll()
}
