package sim

import (
	"errors"
	"fmt"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// inspector makes the checks that need the simulator's view of a replica and its disk; report.go lists them. It
// works on copies of disks, and reports what it finds as a Refusal.
type inspector struct {
	*env
	*fleet
	listener Listener // or nil

	prober     prober
	trials     callTrials
	sealsTried map[sealPoint]bool // see trialseal.go
	trialSteps int64              // recoveries and failures on copies of disks so far
}

func newInspector(machines *fleet, listener Listener) *inspector {
	k := &inspector{
		env: machines.env, fleet: machines, listener: listener,
		prober: prober{rand: Split(machines.o.Seed, "probe"), calls: map[vfs.Label]int{}}, sealsTried: map[sealPoint]bool{},
	}
	if machines.o.ProbesFrom > 0 {
		k.trials.calls = map[vfs.Label]int{}
	}
	return k
}

// auditTick checks invariants after each clock tick of machine m's replica of partition h. It shows
// the replica to the run's invariant checker. It also checks the replica's background work, such as
// cleanup or a purge in progress, and fails the run on a violation.
func (k *inspector) auditTick(m *machine, h int, dropped bool) {
	s := &m.members[h]
	if s.Replica == nil {
		return
	}
	k.o.Audit.Ticked(k.now/Millisecond, m.ID, op.Partition(h), s.Replica, s.intents, dropped || s.syncing == s.Replica)
	v := s.Replica.View()
	k.followJournal(m, h, &v)
	for _, x := range [...]struct {
		check check
		err   error
	}{
		{stagedSnapshotRemoved, k.checkStaging(m, h, &v)}, {corruptionNotFound, k.checkVerified(m, h, &v)},
		{sealNotDurable, k.probeSeal(m, h, &v)}, {unreadableDuringPurge, k.checkReadable(m, h, &v)},
	} {
		if x.err != nil {
			k.report(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: x.err, check: x.check})
		}
	}
}

// auditStartup informs the auditor if a replica has concluded at startup that it lost data, although
// no fault has damaged its disk. suspect is the replica's reason, or nil.
func (k *inspector) auditStartup(m *machine, p op.Partition, suspect error) {
	if k.o.Audit != nil && suspect != nil && !m.mayBeCorrupt() {
		k.o.Audit.LostData(k.now/Millisecond, m.ID, p, suspect)
	}
}

// checkLoss fails the run unless the injected faults explain why the new incarnation that e reports lacks an
// acknowledged op. A majority had written the op, so a majority must have lost power or a disk since then. What the
// replicas believe to have lost is no evidence.
func (k *inspector) checkLoss(h int, e *observe.Event, ack acknowledgement) {
	affected := 0
	for id := 1; id <= k.o.Replicas; id++ {
		if m := &k.machines[id]; m.powerLostAt > ack.called || m.rotten {
			affected++
		}
	}
	if 2*affected <= k.o.Replicas {
		err := fmt.Errorf("incarnation %d lacks the acknowledged op %d, although only %d of %d machines have lost power or a disk since it was requested",
			e.Count, ack.op, affected, k.o.Replicas)
		k.report(Refusal{Replica: e.Replica, Partition: op.Partition(h), Err: err, check: lossWithoutFault, action: e.Action})
	}
}

// Suspicion returns the reason why a replica concluded at startup that it may have lost
// acknowledged writes, or nil if there is none. Set mayForget if the durability policy permits such
// a loss in a crash: an unclean shutdown then does not count as a reason.
func Suspicion(m Member, mayForget bool) error {
	reporter, ok := m.(interface{ Report() replica.Report })
	if !ok {
		return nil
	}
	err := reporter.Report().Suspect
	if _, unclean := errors.AsType[*replica.UncleanError](err); unclean && mayForget {
		return nil
	}
	return err
}
