package fault

import (
	"cmp"
	"context"
	"sync"
	"syscall"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/traffic"
)

// sharedFailovers bounds the leaders that a Group stops for one election. Each of its topics may have a leader of
// its own, so that there is nearly always one left which another node leads.
const sharedFailovers = 4

// failover replaces an election on a broker that has no request for one. It stops the leader until another node has
// taken over, and repeats that until the wanted node leads. The topics of a Group share one failover.
type failover struct {
	// rounds, if not 0, bounds the leaders that are stopped.
	rounds int

	mu sync.Mutex
	// led holds, for each node that is in the way, the topics that it leads.
	led map[int][]*Nemesis
	// over is set if the latest round was the last.
	over bool
}

// failOver tries to make a node the leader for some time, and notes the result in e.
func (n *Nemesis) failOver(ctx context.Context, f *failover, once together, node int, timeout time.Duration, e *Event) error {
	for round, begin := 0, time.Now(); ; round++ {
		rival, found := n.rival(ctx, node, round)
		if e.Effect = found && rival == node; found && rival != node {
			f.add(rival, n)
		}
		err := once(ctx, func() (err error) {
			leader, topic := f.take(len(n.Cluster.Nodes))
			// After a wipe, stopping the leader would leave two nodes unavailable.
			if f.over = topic == nil || n.erased || time.Since(begin) > timeout || round > 0 && round == f.rounds; !f.over {
				var replaced bool
				replaced, err = topic.stopLeader(ctx, leader)
				f.over = !replaced
			}
			return err
		})
		if err != nil || f.over {
			if !e.Effect {
				e.note("the broker has no request for an election, and the node was not seen to lead after %d failovers", round)
			}
			return err
		}
	}
}

// rival returns the leader. If the broker cannot name it, each round returns another of the nodes other than node.
func (n *Nemesis) rival(ctx context.Context, node, round int) (leader int, found bool) {
	size := len(n.Cluster.Nodes)
	if _, named := adapter.AsReplicated(n.Broker); !named {
		return (node + 1 + round) % size, round < size-1 && size > 2
	}
	for pause := minElectPause; ; pause *= 2 {
		if leader, found = n.leader(ctx); found || pause > maxElectPause || !traffic.Sleep(ctx, pause) {
			return leader, found
		}
	}
}

// stopLeader keeps a node down until the others serve the topic, and reports whether they did so in time.
func (n *Nemesis) stopLeader(ctx context.Context, node int) (replaced bool, err error) {
	_, err = n.Cluster.Stop(ctx.Done(), []int{node}, syscall.SIGTERM)
	waiting, cancel := context.WithTimeout(ctx, electTimeout)
	defer cancel()
	size := len(n.Cluster.Nodes)
	replaced = size == 2 // the other node has no majority until this one is back
	for err == nil && !replaced && traffic.Sleep(waiting, minElectPause) {
		if _, named := adapter.AsReplicated(n.Broker); named {
			leader, found := n.leader(waiting)
			replaced = found && leader != node
		} else {
			replaced = n.Traffic.Answers(waiting, (node+1)%size)
		}
	}
	if err = cmp.Or(err, n.Cluster.StartAll()); err == nil {
		traffic.Sleep(ctx, maxElectPause)
	}
	return replaced, err
}

func (f *failover) add(leader int, topic *Nemesis) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.led == nil {
		f.led = map[int][]*Nemesis{}
	}
	f.led[leader] = append(f.led[leader], topic)
}

// take ends a round. It returns the node that leads most topics with one of those, or nil if none was added.
func (f *failover) take(nodes int) (leader int, topic *Nemesis) {
	f.mu.Lock()
	defer f.mu.Unlock()
	most := 0
	for node := range nodes {
		if topics := f.led[node]; len(topics) > most {
			leader, topic, most = node, topics[0], len(topics)
		}
	}
	f.led = nil
	return leader, topic
}
