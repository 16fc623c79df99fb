package play

import (
	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors/driver/inject"
)

// This file goes through the disks that a crash at one call can leave. In a log with concurrent calls, the unsynced
// changes at that call differ from run to run, and so do the number and the order of those disks.

// maxRunsPerLoss bounds the runs at one call, relative to the number of its disks. Only a log whose lost changes seldom
// recur reaches it, such as one that gives its files random names.
const maxRunsPerLoss = 3

// A lossSearch holds the progress of the runs that crash at one call.
type lossSearch struct {
	tried map[inject.LossID]bool
	// atWrite is set if the call is a write. Within a series of writes, only the latest is torn.
	atWrite bool
}

// nextLoss returns the first disk from Plan.Loss onwards, and then from the start, that still needs a run.
func (c *caseRunner) nextLoss(p Plan) (inject.LossChoice, bool) {
	states := c.statesAfter(p)
	if states == nil {
		return inject.LossChoice{}, len(p.search.tried) == 0
	}
	for n := range states {
		i := (p.Loss.Index + n) % len(states)
		switch state := states[i]; {
		case p.search.tried[state.id], p.Long != "" && p.Fault.Power && !state.tornAtPage, p.search.atWrite && state.tornEarlier:
		case c.seen[c.recoveryKey(p, state.digest, state.acknowledged)]:
			p.search.tried[state.id] = true
			c.injected[p.Fault]++
		default:
			return inject.LossChoice{Index: i, Id: state.id, Candidate: state.candidate, Digest: state.digest}, true
		}
	}
	return inject.LossChoice{}, false
}

// noteFrozen takes note of the disk at the run's crash. If the log has concurrent calls, a run of a search chooses its
// loss again, from that disk. The search thus ends only when it has tried all the losses of one run's disk.
func (r *run) noteFrozen(disk *powerfs.Snapshot) {
	at, varies := r.siteOf(r.plan), r.plan.search != nil && r.injector.Concurrent()
	if r.frozen[at] == nil || varies {
		r.frozen[at] = &frozenDisk{disk: disk, acknowledged: r.acknowledged, surveyed: r.plan.surveys}
	}
	if varies && r.plan.Loss.Index > 0 { // every disk has a harshest loss
		r.plan.Loss, _ = r.nextLoss(r.plan)
	}
}
