package fault

import (
	"context"
	"errors"
	"syscall"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/operation"
)

// missedPurges is the number of acknowledged purges that a lagging node misses.
const missedPurges = 3

const startAgain = "Start {} again on the same data"

var kill = Fault{
	Verb: "kill", Roles: anyRole, Stops: true, Crashes: true, begin: stopWith(syscall.SIGKILL),
	Report: Report{"Kill {} with SIGKILL.", startAgain, adapter.Kill},
}

// The faults that end processes with a signal.
var (
	Kill         = kill.variant("kill", schedule{oneOf: []*Fault{KillOne, KillLeader, KillAll, KillPurge}})
	KillOne      = kill.variant("kill-one", schedule{roles: []Role{Leader, Follower, Follower}, aims: anyWrite, hold: holdIfServing})
	KillLeader   = kill.variant("kill-leader", schedule{roles: []Role{Leader}, aims: anyWrite, hold: holdIfServing})
	KillAll      = kill.variant("kill-all", schedule{roles: []Role{All}, aims: anyWrite})
	KillPurge    = killAt("kill-purge", traffic.AtPurge, "")
	KillBookmark = killAt("kill-bookmark", traffic.AtBookmark, operation.FeatureBookmarks)

	// Lag keeps a follower down for some purges and a snapshot, and then makes it the leader.
	Lag = func() *Fault {
		f := kill.variant("lag", lagging)
		f.Needs = Cluster
		return f
	}()

	Restart = &Fault{
		Name: "restart", Verb: "restart", Roles: anyRole, Stops: true, Resembles: Kill, begin: stopWith(syscall.SIGTERM),
		Report: Report{"Stop {} with SIGTERM.", startAgain, adapter.Terminate},
		random: schedule{roles: []Role{All, Leader}},
	}
)

var lagging = schedule{roles: []Role{Follower}, aims: anyWrite, hold: holdForPurges, lags: true}

func killAt(name string, aim traffic.Aim, feature operation.Feature) *Fault {
	f := kill.variant(name, schedule{roles: []Role{All, Leader}, aims: []traffic.Aim{aim}, hold: holdIfServing})
	f.Feature, f.OneTopic = feature, true
	return f
}

func stopWith(signal syscall.Signal) func(context.Context, *Nemesis, *active) error {
	return func(ctx context.Context, n *Nemesis, a *active) error {
		if err := errors.Join(n.Cluster.Exited()...); err != nil && !a.replaces {
			return err // the restart would hide that exit
		}
		running, err := n.Cluster.Stop(ctx.Done(), a.nodes, signal)
		a.Effect = running > 0
		return err
	}
}

// holdIfServing lets the clients run only if they can still reach a node.
func holdIfServing(stop context.Context, n *Nemesis) {
	if len(n.active.nodes) < len(n.Cluster.Nodes) {
		holdForInterval(stop, n)
	}
}

func holdForPurges(stop context.Context, n *Nemesis) {
	before := n.Recorder.Counts().Purges
	for n.Recorder.Counts().Purges < before+missedPurges && traffic.Sleep(stop, 5*time.Millisecond) {
	}
	n.active.note("%d purges missed", n.Recorder.Counts().Purges-before)
}
