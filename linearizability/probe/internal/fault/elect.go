package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/play/traffic"
)

// Elect is the value of Event.Fault for a transfer of leadership to the node that a fault has hit.
const Elect = "elect"

const (
	// electTimeout bounds the attempts to move leadership, and transferTimeout those after a Snapshot.
	electTimeout, transferTimeout = 15 * time.Second, 45 * time.Second
	// The pause between two attempts doubles within these bounds, and attemptTimeout bounds each.
	minElectPause, maxElectPause, attemptTimeout = 200 * time.Millisecond, time.Second, 5 * time.Second
)

// ErrNotElected is the error for a node that was to lead after a Snapshot, and does not.
var ErrNotElected = errors.New("the node that had to catch up did not become the leader")

// Elect moves the leadership of the topic and of its consumers to the node that the latest fault hit, so that clients
// see that node's data, and records the attempt as an event. If the broker has no request to transfer leadership,
// Elect restarts the current leader until the node wins an election. The event is marked as having
// had no effect if the node does not lead in time. That is an error only after a Snapshot.
func (n *Nemesis) Elect(ctx context.Context) error {
	if n.transfer == nil {
		_, err := n.elect(ctx, electTimeout)
		return err
	}
	e, err := n.elect(ctx, transferTimeout)
	if err == nil && !e.Effect {
		return fmt.Errorf("%w: %s", ErrNotElected, cmp.Or(e.Detail, "no leader was found"))
	}
	return err
}

func (n *Nemesis) elect(ctx context.Context, timeout time.Duration) (e Event, err error) {
	if _, ok := adapter.AsReplicated(n.Broker); !ok || len(n.victims) != 1 || len(n.Cluster.Nodes) == 1 {
		return e, nil
	}
	node := n.victims[0]
	e = Event{Fault: Elect, Nodes: nodeNames(n.victims)}
	e.From = n.Recorder.Fault(Elect, e.victims())
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	electing, asks := adapter.AsElecting(n.Broker)
	for pause := minElectPause; err == nil && !e.Effect && traffic.Sleep(ctx, pause); pause = min(2*pause, maxElectPause) {
		leaders := n.leaders(ctx)
		switch other := slices.IndexFunc(leaders, func(leader int) bool { return leader != node }); {
		case leaders == nil:
		case other < 0:
			e.Effect, e.Detail = true, ""
		case asks:
			attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
			if refusal := electing.Elect(attempt, node); refusal != nil && ctx.Err() == nil {
				e.Detail = refusal.Error() // the node may not have caught up yet
			}
			cancel()
		case n.erased:
			cancel() // stopping the leader after a wipe would leave two nodes unavailable
		default:
			n.Cluster.Stop(ctx.Done(), leaders[other:other+1], syscall.SIGTERM)
			err, pause = n.Cluster.StartAll(), maxElectPause
		}
	}
	e.To = n.now()
	n.Record(e)
	return e, err
}

// leaders returns the leaders of the topic and of its consumers, or nil if one is unknown.
func (n *Nemesis) leaders(ctx context.Context) []int {
	if b, ok := n.Broker.(adapter.ConsumerLeading); ok {
		ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
		defer cancel()
		if nodes, err := b.Leaders(ctx); err == nil {
			return nodes
		}
	} else if node, ok := n.leader(ctx); ok {
		return []int{node}
	}
	return nil
}
