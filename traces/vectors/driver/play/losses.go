package play

import (
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors/driver/inject"
)

// This file goes through the disks that a crash at one call can leave. In a log with concurrent calls, the unsynced
// changes at that call differ from run to run, and so do the number and the order of those disks.

// requestLosses identifies the power losses that the runs at each call of a request would try, the harshest first. Its keys
// are the numbers of the calls, and AfterReply.
//
// They differ between calls that look alike. A write can be torn only if it crosses a sector, or holds a message, and a
// change of an earlier step may still be unsynced.
type requestLosses map[int][]possibleLoss

// A possibleLoss describes one of the disks that a power loss can leave.
type possibleLoss struct {
	id      inject.LossID
	changes []string // see inject.LostChanges
}

func sameLosses(a, b []possibleLoss) bool {
	return slices.EqualFunc(a, b, func(x, y possibleLoss) bool { return x.id == y.id })
}

// lossesIn lists those of a request that has copied its disks.
func (c *caseRunner) lossesIn(seen inject.Observation) requestLosses {
	losses := requestLosses{inject.AfterReply: c.lossesOf(seen.After, false)}
	for call, disk := range seen.Before {
		losses[call] = c.lossesOf(disk, seen.Calls[call].Kind == powerfs.Write)
	}
	return losses
}

// lossesOf identifies the power losses of a disk. See lossSearch for atWrite.
func (c *caseRunner) lossesOf(disk *powerfs.Snapshot, atWrite bool) (losses []possibleLoss) {
	all, latest, counter := disk.Losses(c.variant.posix, c.messages), 0, inject.LossCounter{}
	for _, loss := range all {
		latest = max(latest, latestLost(loss))
	}
	for i, loss := range all {
		if i == 0 || !atWrite || !tornBefore(loss, latest) {
			losses = append(losses, possibleLoss{counter.Next(loss), inject.LostChanges(loss)})
		}
	}
	return losses
}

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
