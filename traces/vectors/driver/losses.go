package driver

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/vfs/powerfs"
)

// This file goes through the disks that a crash at one call can leave. In a log with concurrent calls, the unsynced
// changes at that call differ from run to run, and so do the number and the order of those disks.

// maxRunsPerLoss bounds the runs at one call, relative to the number of its disks. Only a log whose lost changes seldom
// recur reaches it, such as one that gives its files random names.
const maxRunsPerLoss = 3

// A lossChoice selects one of the disks of Snapshot.PowerLosses. The zero value selects the harshest.
type lossChoice struct {
	index int
	id    lossID
}

// A lossID identifies such a disk by what it has lost, however the calls of several threads have interleaved.
type lossID struct {
	changes string
	nth     int // among the disks that have lost such changes, from 1
}

// lossIDs returns the identity of each disk. That of the harshest is zero.
func lossIDs(all []powerfs.Aftermath) []lossID {
	ids, counts := make([]lossID, len(all)), map[string]int{}
	for i := 1; i < len(all); i++ {
		var lost []string
		for _, change := range all[i].Loss.Lost {
			lost = append(lost, fmt.Sprintln(change.Fate, change.Kind, filePattern(change.Path)))
		}
		slices.Sort(lost)
		changes := strings.Join(slices.Compact(lost), "") + all[i].Loss.Assumption
		counts[changes]++
		ids[i] = lossID{changes, counts[changes]}
	}
	return ids
}

// among returns the chosen disk. If none has its identity, as when a step has been left out, its index selects one.
func (l lossChoice) among(all []powerfs.Aftermath) powerfs.Aftermath {
	if l.id != (lossID{}) {
		if i := slices.Index(lossIDs(all), l.id); i >= 0 {
			return all[i]
		}
	}
	return all[min(l.index, len(all)-1)]
}

// A lossSearch holds the progress of the runs that crash at one call.
type lossSearch struct {
	tried map[lossID]bool
	// atWrite is set if the call is a write. Within a series of writes, only the latest is torn.
	atWrite bool
}

// nextLoss returns the first disk from plan.loss onwards, and then from the start, that still needs a run.
func (c *caseRunner) nextLoss(p plan) (lossChoice, bool) {
	states := c.statesAfter(p)
	if states == nil {
		return lossChoice{}, len(p.search.tried) == 0
	}
	for n := range states {
		i := (p.loss.index + n) % len(states)
		switch state := states[i]; {
		case p.search.tried[state.id], p.long != "" && p.fault.power && !state.tornAtPage, p.search.atWrite && state.tornEarlier:
		case c.seen[c.recoveryKey(p, state.digest, state.acknowledged)]:
			p.search.tried[state.id] = true
			c.injected[p.fault]++
		default:
			return lossChoice{i, state.id}, true
		}
	}
	return lossChoice{}, false
}

// noteFrozen takes note of the disk at the run's crash. If the log has concurrent calls, a run of a search chooses its
// loss again, from that disk. The search thus ends only when it has tried all the losses of one run's disk.
func (r *run) noteFrozen(disk *powerfs.Snapshot) {
	at, varies := r.siteOf(r.plan), r.plan.search != nil && r.injector.concurrent()
	if r.frozen[at] == nil || varies {
		r.frozen[at] = &frozenDisk{disk: disk, acknowledged: r.acknowledged}
	}
	if varies && r.plan.loss.index > 0 { // every disk has a harshest loss
		r.plan.loss, _ = r.nextLoss(r.plan)
	}
}
