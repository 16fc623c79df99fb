package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"purgelab/impl/meta"
	"purgelab/impl/observe"
	"purgelab/impl/storage/corrupt"
	"purgelab/model/op"
)

// With Options.Repairs, an operator uses the server's repair commands on running partitions:
//
//	seal     ends an incarnation; the next one begins without loss when all replicas have reported
//	force    follows a seal, and begins the next incarnation from the reports so far
//	rebuild  replaces one replica with a new member

// operator is the state of a simulated operator, who stops (seals) partitions, forces new
// incarnations and rebuilds replicas.
type operator struct {
	rand    *rand.Rand
	repairs int // so far
	seals   int // of Options.RecoverySeals so far
}

const (
	// maxRepairPause is the longest time between two repairs.
	maxRepairPause = Second
	// maxSealDelay is the longest time from a step of a recovery to the seal that follows it.
	maxSealDelay = 40 * Millisecond
	// forceAttempts bounds the force commands after a seal. They are sent forcePause apart,
	// until a replica has reported.
	forceAttempts = 100
	forcePause    = 2 * Millisecond
)

var errRebuild = fmt.Errorf("%w: an operator asked to rebuild the replica", corrupt.ErrCorrupt)

func (c *Cluster) scheduleRepair() {
	o := &c.operator
	if o.repairs == c.o.Repairs || c.patient {
		return
	}
	c.After(o.rand.Int64N(maxRepairPause), func() {
		if live := c.Live(); len(live) > 0 && !c.patient && c.repair(live[o.rand.IntN(len(live))]) {
			o.repairs++
		}
		c.scheduleRepair()
	})
}

// repair has the simulated operator start a random recovery action on partition h: rebuild one
// replica, or restart the partition as a new incarnation. It reports whether it started one. It
// does nothing if the partition might then need a second such action to become available.
func (c *Cluster) repair(h int) bool {
	rand := c.operator.rand
	m := &c.machines[1+rand.IntN(c.o.Replicas)]
	if c.settling(h) || c.o.Replicas == 1 && m.mayBeCorrupt() {
		return false
	}
	n, l := rand.IntN(3), &c.lines[h]
	if n == 0 {
		return c.rebuild(m, h)
	}
	l.sealed = c.shards[h].incarnation
	if n == 1 && l.Ended < l.sealed { // the history must know of the possible loss when the incarnation ends
		l.forced = l.sealed
		c.sendAsAdmin(&meta.Request{Kind: meta.Register})
		c.force(h, forceAttempts)
	}
	c.sendAsAdmin(&meta.Request{Kind: meta.SealPartition, Partition: c.planeID(h), Incarnation: l.sealed})
	return true
}

// sealAfterRecovery may end an incarnation soon after one of its replicas has replaced its log. The reports for the
// next incarnation then include a log that is new, incomplete or set aside.
func (c *Cluster) sealAfterRecovery(e *observe.Event) {
	o, h := &c.operator, int(e.Partition)
	recovers := e.Action == "Rejoin" || e.Action == "Joined" || e.Action == "CommitInstall"
	if !recovers || c.o.Repairs == 0 || c.o.Replicas == 1 || o.seals == c.o.RecoverySeals || o.rand.IntN(2) == 0 {
		return
	}
	o.seals++
	c.After(o.rand.Int64N(maxSealDelay), func() {
		l, i := &c.lines[h], c.shards[h].incarnation
		if !c.patient && l.sealed < i && max(l.First, l.Begun) == i && slices.Contains(c.Live(), h) {
			l.sealed = i
			c.sendAsAdmin(&meta.Request{Kind: meta.SealPartition, Partition: c.planeID(h), Incarnation: i})
		}
	})
}

// force simulates an operator who forces the unavailable partition h to restart as a new incarnation.
// Normally the metadata plane waits for enough replicas to report what logs they hold. force polls, up to
// the given number of attempts, for just one report, and then orders the restart.
func (c *Cluster) force(h, attempts int) {
	c.After(forcePause, func() {
		s, ending := c.Plane(), c.lines[h].forced
		if c.patient || attempts == 0 || c.shards[h].incarnation != ending {
			return
		}
		if s != nil {
			if p := c.planned(s, c.shards[h].partition); p.Sealed && len(p.Standings) > 0 {
				c.sendAsAdmin(c.admin.numbered(meta.Request{Kind: meta.ForceIncarnation, Partition: c.planeID(h), Incarnation: ending}))
				return
			}
		}
		c.force(h, attempts-1)
	})
}

// rebuild discards machine m's replica of partition h, so that it is restored from the other
// replicas, and reports whether it did. It refuses if the machines with lost or corrupt data would
// no longer be a minority.
func (c *Cluster) rebuild(m *machine, h int) bool {
	s := &m.members[h]
	if c.o.Replicas == 1 || s.Replica == nil || !c.healthy() || !c.mayCorrupt(m, h) {
		return false
	}
	c.o.Audit.Rebuilt()
	m.rotten, m.of = true, op.Partition(h)
	s.Stop()
	c.trace.of[m.ID][h].Observe(observe.Event{Action: "ProcessCrash"})
	s.damaged = errRebuild
	m.current[c.shards[h].partition] = noShard
	c.followPlane(m)
	return true
}
