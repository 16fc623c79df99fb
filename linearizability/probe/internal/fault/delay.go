package fault

import (
	"context"
	"syscall"

	"purgelab/linearizability/probe/internal/adapter"
)

var mostlyLeader = []Role{Leader, Leader, Follower}

// Pause suspends a process.
var Pause = &Fault{
	Name: "pause", Verb: "pause", Roles: anyRole, Delays: true, suspends: true,
	Says:   "One node gets SIGSTOP, and later SIGCONT.",
	Report: Report{"Pause {} with SIGSTOP.", "Resume {} with SIGCONT", adapter.Suspend},
	random: schedule{roles: mostlyLeader, aims: anyWrite, hold: holdLong},
	begin: func(_ context.Context, n *Nemesis, a *active) error {
		running, err := n.Cluster.Suspend(a.nodes)
		a.Effect = running > 0
		a.heal = func(context.Context) error {
			n.Cluster.Signal(a.nodes, syscall.SIGCONT)
			return nil
		}
		return err
	},
}

// Partition holds back a node's traffic with its peers, but not with clients.
var Partition = &Fault{
	Name: "partition", Verb: "partition", Needs: Cluster | Proxy, Roles: []Role{Leader, Follower}, Delays: true,
	Remedy: "the nodes must reach each other through the probe, at the addresses in {peers}",
	Says:   "A proxy holds back one node's traffic with its peers, but not with clients.",
	Report: Report{"Hold back the traffic between {} and the other nodes.", "Let that traffic pass again", adapter.Manual},
	random: schedule{roles: mostlyLeader, aims: anyWrite, hold: holdLong},
	begin: func(_ context.Context, n *Nemesis, a *active) error {
		n.Cluster.Network.Isolate(a.nodes[0])
		a.heal = func(context.Context) error {
			held := n.Cluster.Network.Heal()
			a.Effect = held > 0
			a.note("%d streams blocked", held)
			return nil
		}
		return nil
	},
}

func holdLong(stop context.Context, n *Nemesis) { n.hold(stop, n.LongestHold()) }
