package fault

import (
	"context"
	"errors"
	"slices"
	"syscall"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/op"
	"purgelab/model/operation"
)

var oftenPurge = []traffic.Aim{traffic.AtPurge, traffic.AnyWrite}

// Power kills nodes, whose disks then lose the changes that were not fsynced.
var Power = &Fault{
	Name: "power", Verb: "power", Needs: DataDirectory | Disk, Roles: anyRole, Stops: true, Crashes: true, NamesState: true, Simpler: Kill,
	Says:   "All nodes get SIGKILL, and their disks lose unsynced changes.",
	Report: Report{"Cut the power of {}.", startAgain, adapter.Manual},
	random: schedule{roles: []Role{All}, aims: oftenPurge},
	begin: func(ctx context.Context, n *Nemesis, a *active) error {
		running, err := n.Cluster.CutPower(a.nodes)
		if _, missed := n.Cluster.Stop(ctx.Done(), a.nodes, syscall.SIGKILL); missed != nil {
			return missed
		}
		a.Effect = running > 0
		return errors.Join(err, losePower(n, a))
	},
}

// PowerOne is Power for a single node.
var PowerOne = Power.variant("power-one", "One node gets SIGKILL, and its disk loses unsynced changes.",
	schedule{roles: mostlyLeader, aims: oftenPurge, hold: holdIfServing})

// FsyncError fails every fsync, and ends with a power loss that drops the writes concerned. A node may
// have stopped by itself before, which is a correct response to the error.
var FsyncError = &Fault{
	Name: "fsync-error", Verb: "fsync-error", Needs: DataDirectory | Disk | FUSE, Roles: anyRole, Stops: true, OneTopic: true, Simpler: Power,
	Remedy: "the server must fsync its files in {data}",
	Says:   "Every fsync of one node fails for a while, and then the node loses power.",
	Report: Report{"Make every fsync of {} fail with EIO.", "Cut the power of {}, let fsyncs succeed, start it again on the same data", adapter.Manual},
	random: schedule{roles: mostlyLeader, aims: anyWrite, hold: holdForInterval},
	begin: func(_ context.Context, n *Nemesis, a *active) error {
		n.Cluster.FailFsyncs(a.nodes, true)
		a.heal = func(ctx context.Context) error {
			n.Cluster.Stop(ctx.Done(), a.nodes, syscall.SIGKILL)
			failed := n.Cluster.FailFsyncs(a.nodes, false)
			a.Effect = failed > 0
			a.note("%d fsyncs failed", failed)
			if err := losePower(n, a); err != nil {
				return err
			}
			return n.startAgain(a.nodes)
		}
		return nil
	},
}

// losePower gives the disks of the fault's nodes, which are down, the state that its step names.
func losePower(n *Nemesis, a *active) error {
	state := a.Target.State
	if n.dropsAll && state.Rule == powerfs.Unnamed {
		state.Rule = powerfs.KeepNone
	}
	loss, err := n.Cluster.LosePower(a.nodes, state, n.Rand)
	a.SetLoss(loss)
	if loss != nil {
		a.note("%d unsynced changes dropped", loss.DroppedCount)
	}
	return err
}

// SetLoss records what a power loss has done to the disks.
func (e *Event) SetLoss(loss *powerfs.Loss) {
	if e.Loss = loss; loss != nil {
		e.Dropped = loss.Dropped
	}
}

// Excused reports whether a correct broker of some nodes may refuse to run after the events of a history. That is so
// if a call has failed, a write was torn, a node's data was erased, or the user's command has run. A plain power loss is no excuse.
func Excused(events []Event, history []operation.Op, nodes int) bool {
	return slices.ContainsFunc(events, func(e Event) bool {
		f := Named(e.Fault)
		switch {
		case f == nil:
			return false
		case f.ErasesNode || f.Needs&UserCommand != 0:
			return true
		}
		if slices.Contains(slices.Concat(powerfs.StoreKinds, powerfs.ReadKinds), e.Target.Kind) { // such a failure damages no data
			return false
		}
		damaged := e.Loss != nil && e.Loss.Torn || e.Effect && (f.FailsCall || f == FsyncError)
		return damaged && (nodes > 1 || !e.accepted(history)) // in a cluster, another node may have answered
	})
}

// accepted reports whether the node has vouched for its disk in spite of the event: the request has reported success
// after its call had failed, or the node has started again and acknowledged a write.
func (e *Event) accepted(history []operation.Op) bool {
	succeeded := func(o *operation.Op) bool { return o != nil && o.Writes() && o.HasAnswer() && o.Answer.Code == op.OK }
	if request := e.request(history); e.Target.Failure != "" && succeeded(request) {
		if slices.ContainsFunc(e.Calls, func(c Call) bool { return c.Hit && c.At < request.Return }) {
			return true
		}
	}
	return slices.ContainsFunc(history, func(o operation.Op) bool { return o.Call > e.To && succeeded(&o) })
}
