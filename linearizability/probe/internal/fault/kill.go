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
	Kill = kill.variant("kill", "It is a random one of `kill-one`, `kill-leader`, `kill-all` and `kill-purge`.",
		schedule{oneOf: []*Fault{KillOne, KillLeader, KillAll, KillPurge}})
	KillOne = kill.variant("kill-one", "One node gets SIGKILL while a write is in flight.",
		schedule{roles: []Role{Leader, Follower, Follower}, aims: anyWrite, hold: holdIfServing})
	KillLeader = kill.variant("kill-leader", "The leader gets SIGKILL while a write is in flight.",
		schedule{roles: []Role{Leader}, aims: anyWrite, hold: holdIfServing})
	KillAll = kill.variant("kill-all", "All nodes get SIGKILL while a write is in flight.",
		schedule{roles: []Role{All}, aims: anyWrite})
	KillPurge    = killAt("kill-purge", "a purge", traffic.AtPurge, "")
	KillBookmark = killAt("kill-bookmark", "a change of a bookmark", traffic.AtBookmark, operation.FeatureBookmarks)

	Lag = func() *Fault {
		f := kill.variant("lag", "A follower is down while the others take some purges and a snapshot. It is then made the leader.", lagging)
		f.Needs = Cluster
		return f
	}()

	Restart = &Fault{
		Name: "restart", Verb: "restart", Roles: anyRole, Stops: true, Resembles: Kill, begin: stopWith(syscall.SIGTERM),
		Says: "The leader or all nodes get SIGTERM. A node fails the probe if it aborts, or if it hangs for 30 s before any peer stops. " +
			"The exit code 1 gets a warning.",
		Report: Report{"Stop {} with SIGTERM.", startAgain, adapter.Terminate},
		random: schedule{roles: []Role{All, Leader}},
	}
)

var lagging = schedule{roles: []Role{Follower}, aims: anyWrite, hold: holdForPurges, lags: true}

func killAt(name, request string, aim traffic.Aim, feature operation.Feature) *Fault {
	says := "The leader or all nodes get SIGKILL while " + request + " is in flight."
	f := kill.variant(name, says, schedule{roles: []Role{All, Leader}, aims: []traffic.Aim{aim}, hold: holdIfServing})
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
