package sim

import (
	"fmt"
	"slices"

	"purgelab/impl/observe"
	"purgelab/impl/storage/journal"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// This file decides whether a partition can recover by itself. It asks the ledgers of evidence.go, the disks and the injected
// faults. A replica's own word can only take an excuse away. Faults do not spare a partition that is recovering, so there are three cases:
//
//	a majority of the logs counts    The partition must make progress without an operator.
//	a majority of them is missing    The partition must wait. The operator forces a new incarnation, and the run is counted.
//	neither                          It may do either, because a replica need not notice damage to bytes that it never reads.
//
// The simulated operator does not help a partition whose replicas have stopped on corruption, or whose voters all lack ops; see Lost.

// worth is what the simulator knows about the log of one machine.
type worth uint8

const (
	// missing: a fault has hit the log, and no journal on the disk has every op that the machine owes.
	missing worth = iota
	// doubtful: there is a reason against the log, which damage.go lists, or the machine has never had one.
	doubtful
	// counts: the machine must report its log as intact.
	counts
)

// worth judges the log of machine id. Only a fault makes a log worth less, whatever the replica has done to it.
func (e *evidence) worth(id int, disk *crashfs.Disk, scars []uint64) worth {
	l := e.lastWithLog()
	switch {
	case l == nil:
		return doubtful
	case !e.mayDiscount(id, disk, scars):
		return counts
	case l.owed <= l.base:
		return doubtful
	case anyJournal(id, l.shard, disk, func(jr *journal.Journal) bool { return jr.Gap() == "" && l.base-1+jr.Last() >= l.owed }):
		return doubtful
	}
	return missing
}

// machinesWith returns the number of machines whose slot for partition h passes a test.
func (f *fleet) machinesWith(h int, test func(*machine, *slot) bool) (n int) {
	for id := 1; id <= f.o.Replicas; id++ {
		if m := &f.machines[id]; test(m, &m.members[h]) {
			n++
		}
	}
	return n
}

func (f *fleet) isMajority(machines int) bool { return 2*machines > f.o.Replicas }

// mustRecover reports whether a majority of partition h's logs counts.
func (f *fleet) mustRecover(h int) bool {
	return f.isMajority(f.machinesWith(h, func(m *machine, s *slot) bool { return s.evidence.worth(m.ID, m.Disk, m.scars) == counts }))
}

// noteEnding is called whenever machine m's replica of partition h may be about to read its log for a final report.
func (k *inspector) noteEnding(m *machine, h int) {
	x := &m.members[h].evidence
	if i := x.current().incarnation; i <= k.shards.lines[h].Ended && x.worth(m.ID, m.Disk, m.scars) != missing {
		x.sealedWithLog = i
	}
}

// checkWaited fails the run if the incarnation that e reports has begun without an operator, although the logs of a
// majority were missing whenever their machines reported on its predecessor.
func (k *inspector) checkWaited(h int, e *observe.Event) {
	ended := op.Incarnation(e.Count) - 1
	if n := k.machinesWith(h, func(_ *machine, s *slot) bool { return s.evidence.sealedWithLog >= ended }); !k.isMajority(n) {
		err := fmt.Errorf("incarnation %d has begun without an operator, although only %d of %d machines had a log that could count", e.Count, n, k.o.Replicas)
		k.reportAndContinue(Refusal{Replica: e.Replica, Partition: op.Partition(h), Err: err, check: beganWithoutMajority, action: e.Action})
	}
}

// Lost reports whether so many replicas of partition p have stopped on injected corruption that no quorum remains, or
// whether a fault has hit the last log that had every op.
func (f *fleet) Lost(p int) bool {
	return !f.isMajority(f.machinesWith(p, func(m *machine, _ *slot) bool { return !f.Missing(m.ID, p) })) || f.votersLackOps(p)
}

// votersLackOps reports whether some machine has lost its vote, and every voter has given up ops on a full disk. No voter can
// then supply the snapshot that all need. A replica's own word only narrows this: one that needs no snapshot must go on.
func (f *fleet) votersLackOps(h int) bool {
	voters := f.machinesWith(h, func(_ *machine, s *slot) bool { return f.votes(s, h) })
	if !f.isMajority(voters) || voters == f.o.Replicas || f.shards.lines[h].sealed >= f.shards.list[h].incarnation {
		return false // a seal follows, or no fault is to blame
	}
	return voters == f.machinesWith(h, func(_ *machine, s *slot) bool {
		if !f.votes(s, h) || !s.evidence.discarded || s.Replica == nil {
			return false
		}
		v := s.Replica.View()
		return v.Skips || v.Stranded
	})
}

// recovering reports whether partition h is between two incarnations, or has a machine that is not a voter.
func (f *fleet) recovering(h int) bool {
	return f.machinesWith(h, func(_ *machine, s *slot) bool { return f.votes(s, h) }) < f.o.Replicas
}

// AwaitsReports reports whether the incarnation of some partition has ended, and a machine is still in it. The next one
// needs the report of every machine.
func (f *fleet) AwaitsReports() bool {
	for _, h := range f.machines[1].current {
		ended := func(_ *machine, s *slot) bool { return s.exists && s.Incarnation <= f.shards.lines[h].Ended }
		if h != noShard && f.machinesWith(h, ended) > 0 {
			return true
		}
	}
	return false
}

// votes reports whether the replica in slot s is a voter of partition h's running incarnation. Under reset-record, every replica is.
func (f *fleet) votes(s *slot, h int) bool {
	return !f.o.Design.Agrees() || s.evidence.voter && s.Incarnation > f.shards.lines[h].Ended
}

// Healthy reports whether every machine runs every partition, and none of those is recovering. No replica then needs
// room for a second log.
func (f *fleet) Healthy() bool {
	for id := 1; id <= f.o.Replicas; id++ {
		m := &f.machines[id]
		if !m.up || !m.meta.trusted() || !slices.Equal(m.current, f.machines[1].current) {
			return false
		}
		for h := range m.members {
			s, running := &m.members[h], m.current[f.shards.list[h].partition]
			if s.exists && (running == noShard || running == h && (s.Replica == nil || f.recovering(h))) {
				return false
			}
		}
	}
	return true
}
