package fault

import (
	"context"

	"purgelab/linearizability/probe/internal/adapter"
)

// Wipe is like Lag, but the follower also loses its data.
var Wipe = &Fault{
	Name: "wipe", Verb: "wipe", Needs: Cluster | DataDirectory, Roles: []Role{Follower},
	Stops: true, ErasesNode: true, OneTopic: true, Simpler: Kill, random: lagging,
	Says:   "It is like `lag`, but the follower also loses its data, once. Add no other fault, because a cluster need not survive both.",
	Report: Report{"Kill {} with SIGKILL, and delete its copy of the data.", "Start {} again", adapter.Manual},
	begin: func(ctx context.Context, n *Nemesis, a *active) error {
		if err := Kill.begin(ctx, n, a); err != nil {
			return err
		}
		pattern := "*"
		if b, ok := n.Broker.(adapter.Wiping); ok {
			pattern = b.ReplicaFiles()
		}
		return n.Cluster.Wipe(a.nodes[0], pattern)
	},
}
