package fault

import (
	"context"
	"errors"
	"syscall"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault/powerfs"
	"purgelab/linearizability/probe/internal/traffic"
)

var oftenPurge = []traffic.Aim{traffic.AtPurge, traffic.AnyWrite}

// Power kills nodes, whose disks then lose the changes that were not fsynced.
var Power = &Fault{
	Name: "power", Verb: "power", Needs: DataDirectory | Disk, Roles: anyRole, Stops: true, Crashes: true, NamesState: true, Simpler: Kill,
	Report: Report{"Cut the power of {}.", startAgain, adapter.Manual},
	random: schedule{roles: []Role{All}, aims: oftenPurge},
	begin: func(ctx context.Context, n *Nemesis, a *active) error {
		running, err := n.Cluster.CutPower(a.nodes)
		n.Cluster.Stop(ctx.Done(), a.nodes, syscall.SIGKILL)
		a.Effect = running > 0
		return errors.Join(err, losePower(n, a))
	},
}

// PowerOne cuts the power of one node.
var PowerOne = Power.variant("power-one", schedule{roles: mostlyLeader, aims: oftenPurge, hold: holdIfServing})

// FsyncError fails every fsync, and ends with a power loss that drops the writes concerned. A node may
// have stopped by itself before, which is a correct response to the error.
var FsyncError = &Fault{
	Name: "fsync-error", Verb: "fsync-error", Needs: DataDirectory | Disk | FUSE, Roles: anyRole, Stops: true, OneTopic: true, Simpler: Power,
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
	if a.SetLoss(loss); loss != nil {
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

// ExcusesNode reports whether a correct node may refuse to run after the event. That is so if a call has failed,
// a write was torn, the node's data was erased, or the user's command has run. A plain power loss is no excuse.
func (e *Event) ExcusesNode() bool {
	f := Named(e.Fault)
	switch {
	case f == nil:
		return false
	case e.Loss != nil && e.Loss.Torn:
		return true
	}
	return f.ErasesNode || f.Needs&UserCommand != 0 || e.Effect && (f.FailsCall || f == FsyncError)
}
