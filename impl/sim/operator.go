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
	*env
	*fleet
	admin   *admin
	faults  *Faults                 // limits the rebuilds
	replace func(m *machine, h int) // restarts a replica as a new member

	rand     *rand.Rand
	amidRand *rand.Rand // chooses the repairs of a partition that is recovering
	repairs  int        // so far
	seals    int        // of Options.RecoverySeals so far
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
	// stallPause is the time between two looks for a stalled partition. It lets replicas amend their reports.
	stallPause = 2 * Second
)

var errRebuild = fmt.Errorf("%w: an operator asked to rebuild the replica", corrupt.ErrCorrupt)

func (o *operator) scheduleRepair() {
	if o.repairs == o.o.Repairs || o.patient {
		return
	}
	o.After(o.rand.Int64N(maxRepairPause), func() {
		if live := o.Live(); len(live) > 0 && !o.patient && o.repair(live[o.rand.IntN(len(live))]) {
			o.repairs++
		}
		o.scheduleRepair()
	})
}

// repair has the simulated operator start a random recovery action on partition h: rebuild one
// replica, or restart the partition as a new incarnation. It reports whether it started one. It
// does nothing while the incarnation that it has asked to seal has no successor.
func (o *operator) repair(h int) bool {
	m, l, rand := &o.machines[1+o.rand.IntN(o.o.Replicas)], &o.shards.lines[h], o.rand
	if l.sealed >= o.shards.list[h].incarnation {
		return false
	}
	amidRecovery := o.recovering(h)
	if amidRecovery {
		rand = o.amidRand
	}
	n := rand.IntN(3)
	if n == 0 {
		return o.rebuild(m, h)
	}
	if amidRecovery {
		o.Effects.AmidRecovery++
	}
	l.sealed = o.shards.list[h].incarnation
	if n == 1 && l.Ended < l.sealed { // the history must know of the possible loss when the incarnation ends
		l.forced = l.sealed
		o.admin.send(&meta.Request{Kind: meta.Register})
		o.force(h, forceAttempts)
	}
	o.admin.send(&meta.Request{Kind: meta.SealPartition, Partition: o.shards.planeID(h), Incarnation: l.sealed})
	return true
}

// sealAfterRecovery may end an incarnation soon after one of its replicas has replaced its log. The reports for the
// next incarnation then include a log that is new, incomplete or set aside.
func (o *operator) sealAfterRecovery(e *observe.Event) {
	h := int(e.Partition)
	recovers := e.Action == observe.Rejoin || e.Action == observe.Joined || e.Action == observe.CommitInstall
	if !recovers || o.o.Repairs == 0 || o.o.Replicas == 1 || o.seals == o.o.RecoverySeals || o.rand.IntN(2) == 0 {
		return
	}
	o.seals++
	o.After(o.rand.Int64N(maxSealDelay), func() {
		o.seal(h)
	})
}

// seal asks to end the running incarnation of partition h, and reports whether it did.
func (o *operator) seal(h int) bool {
	l, i := &o.shards.lines[h], o.shards.list[h].incarnation
	if o.patient || l.sealed >= i || max(l.First, l.Begun) != i || !slices.Contains(o.Live(), h) {
		return false
	}
	l.sealed = i
	o.admin.send(&meta.Request{Kind: meta.SealPartition, Partition: o.shards.planeID(h), Incarnation: i})
	return true
}

// SealPartitions has the operator end the running incarnation of every partition, and reports whether there was one. It does
// nothing in a run whose clients do not expect new incarnations.
func (c *Cluster) SealPartitions() (sealed bool) {
	if !c.o.Design.Agrees() || !c.o.mayIncarnate() {
		return false
	}
	for _, h := range c.Live() {
		sealed = c.operator.seal(h) || sealed
	}
	return sealed
}

// resolveStalls forces the next incarnation of each partition that waits for an operator by right: all its replicas
// have reported, and recovery.go does not require it to go on. It repeats itself until the run ends.
func (o *operator) resolveStalls() {
	o.After(stallPause, func() {
		for _, h := range o.Live() {
			p := o.shards.planned(o.Plane(), o.shards.list[h].partition)
			if p.Sealed && len(p.Standings) == o.o.Replicas && !o.mustRecover(h) {
				o.Effects.Stalled++
				o.shards.notifyForced(h, p.Incarnation)
				o.admin.sendInNewSession(&meta.Request{Kind: meta.ForceIncarnation, Partition: o.shards.planeID(h), Incarnation: p.Incarnation})
			}
		}
		o.resolveStalls()
	})
}

// force simulates an operator who forces the unavailable partition h to restart as a new incarnation.
// Normally the metadata plane waits for enough replicas to report what logs they hold. force polls, up to
// the given number of attempts, for just one report, and then orders the restart.
func (o *operator) force(h, attempts int) {
	o.After(forcePause, func() {
		s, ending := o.Plane(), o.shards.lines[h].forced
		if o.patient || attempts == 0 || o.shards.list[h].incarnation != ending {
			return
		}
		if s != nil {
			if p := o.shards.planned(s, o.shards.list[h].partition); p.Sealed && len(p.Standings) > 0 {
				o.admin.send(o.admin.numbered(meta.Request{Kind: meta.ForceIncarnation, Partition: o.shards.planeID(h), Incarnation: ending}))
				return
			}
		}
		o.force(h, attempts-1)
	})
}

// rebuild discards machine m's replica of partition h, so that it is restored from the other
// replicas, and reports whether it did. It refuses if the machines with lost or corrupt data would
// no longer be a minority.
func (o *operator) rebuild(m *machine, h int) bool {
	s := &m.members[h]
	if o.o.Replicas == 1 || s.Replica == nil || !o.faults.mayCorrupt(m, h) {
		return false
	}
	o.o.Audit.Rebuilt()
	o.faults.noteCorruption(m, op.Partition(h))
	o.replace(m, h)
	return true
}
