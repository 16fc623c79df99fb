package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/traffic"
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
// Elect stops the leader instead; see failover. The event is marked as having had no effect if the node does not lead
// in time. That is an error only after a Snapshot, and only if the broker can name its leader.
func (n *Nemesis) Elect(ctx context.Context) error {
	if _, named := adapter.AsReplicated(n.Broker); !named || n.transfer == nil {
		_, err := n.elect(ctx, electTimeout, &failover{}, alone)
		return err
	}
	e, err := n.elect(ctx, transferTimeout, &failover{}, alone)
	if err == nil && !e.Effect {
		return fmt.Errorf("%w: %s", ErrNotElected, cmp.Or(e.Detail, "no leader was found"))
	}
	return err
}

// Elect is like Nemesis.Elect. If it has to stop the leader, it waits for the other members, and it is no error if
// the broker then prefers another node.
func (m *Member) Elect(ctx context.Context) (err error) {
	if _, asks := adapter.AsElecting(m.own.Broker); asks {
		m.pause(func() { err = m.own.Elect(ctx) })
	} else {
		_, err = m.own.elect(ctx, transferTimeout, &m.group.failover, m.meet)
	}
	return err
}

func (n *Nemesis) elect(ctx context.Context, timeout time.Duration, f *failover, once together) (e Event, err error) {
	if len(n.victims) != 1 || len(n.Cluster.Nodes) == 1 {
		return e, nil
	}
	e = Event{Fault: Elect, Nodes: nodeNames(n.victims)}
	e.From = n.Recorder.Fault(Elect, e.victims())
	if b, asks := adapter.AsElecting(n.Broker); asks {
		n.requestElection(ctx, b, n.victims[0], timeout, &e)
	} else {
		err = n.failOver(ctx, f, once, n.victims[0], timeout, &e)
	}
	e.To = n.now()
	n.Record(e)
	return e, err
}

// requestElection asks the broker for some time to make a node the leader, and notes the result in e.
func (n *Nemesis) requestElection(ctx context.Context, b adapter.Electing, node int, timeout time.Duration, e *Event) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for pause := minElectPause; !e.Effect && traffic.Sleep(ctx, pause); pause = min(2*pause, maxElectPause) {
		switch leaders := n.leaders(ctx); {
		case leaders == nil:
		case !slices.ContainsFunc(leaders, func(leader int) bool { return leader != node }):
			e.Effect, e.Detail = true, ""
		default:
			attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
			if refusal := b.Elect(attempt, node); refusal != nil && ctx.Err() == nil {
				e.Detail = refusal.Error() // the node may not have caught up yet
			}
			cancel()
		}
	}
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
