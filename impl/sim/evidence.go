package sim

import (
	"cmp"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/journal"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// A new incarnation begins when a majority of the machines report an intact log of their own. A wrong report loses
// acknowledged writes only if further faults hit the other machines, which few runs arrange. This file therefore
// compares each report with what the machine has acknowledged, and with what its disk holds:
//
//   - A reported log is on the disk, and ends where the report says.
//   - A log that counts as intact holds every committed op that the machine has acknowledged or applied as a voter. A
//     power loss excuses only the ops after the last one whose policy requires an fsync.
//   - A log counts as intact unless the disk gives a reason against that; see damage.go.
//   - A member that has stopped on corruption, or that an operator has rebuilt, does not run again.
//
// The report of every sealed replica is checked, and so are those of trialseal.go.

// commits describes the committed ops of a partition's latest incarnation.
type commits struct {
	incarnation op.Incarnation
	last        op.Number
	term        uint64      // of op last
	lastAppend  op.Number   // 0 if there is none
	persisted   []op.Number // the ops that require an fsync, ascending
	termStarts  []entryID   // the first op of each term, ascending
}

// termOf returns the term of op n of an incarnation, or 0 if no replica has been seen to commit that op there.
func (c *commits) termOf(i op.Incarnation, n op.Number) uint64 {
	for _, start := range slices.Backward(c.termStarts) {
		if start.incarnation == i && start.op <= n && n <= c.last {
			return start.term
		}
	}
	return 0
}

// ledger is the simulator's own record of one machine's log in one incarnation.
type ledger struct {
	shard
	base op.Number // the last op of the earlier incarnations; 0 until the machine has copied them
	// The log must reach op owed, and after a power loss op synced.
	owed, synced op.Number
}

// evidence is the state of these checks for one replica.
type evidence struct {
	ledgers []ledger // by ascending incarnation
	member  uint64
	voter   bool
	// acked is the last op that the voter has acknowledged to the leader of ackedTerm, and checkpoint that of its latest checkpoint.
	acked, checkpoint op.Number
	ackedTerm         uint64

	// These are reasons why the log may not count; see damage.go. lostMember is the member whose files were lost.
	lost, misled, discarded bool
	lostMember              uint64
	// While discarded is set, removal is that of the last discard, and lacksRemoval says whether the journal lacked one at its
	// discard, or had a gap at a boot.
	removal      removal
	lacksRemoval bool

	// sealedWithLog is the last incarnation at whose end the log was not missing; see recovery.go.
	sealedWithLog op.Incarnation

	sealChecked bool           // since the last boot
	due         observe.Action // the event after which a trial seal is due, or ""
}

func (e *evidence) current() *ledger { return &e.ledgers[len(e.ledgers)-1] }

// lastWithLog returns the ledger of the latest incarnation whose base the machine has copied, or nil.
func (e *evidence) lastWithLog() *ledger {
	for i := range slices.Backward(e.ledgers) {
		if e.ledgers[i].base > 0 {
			return &e.ledgers[i]
		}
	}
	return nil
}

// beginBoot is called before a replica is opened.
func (e *evidence) beginBoot(at shard) {
	e.sealChecked, e.acked = false, 0
	if len(e.ledgers) == 0 || e.current().incarnation != at.incarnation {
		e.ledgers, e.voter = append(e.ledgers, ledger{shard: at}), false
		e.lostMember = 0 // any voter of this incarnation has files of its own
	}
}

// follow records the member as which a replica runs.
func (e *evidence) follow(v *replica.View) {
	if v.Sealed {
		return
	}
	l := e.current()
	e.member, e.voter, l.base = v.Member, !v.Joining && !v.Copying, max(l.base, v.Base)
	if e.voter {
		e.lost, e.misled = e.lost && e.lostMember == e.member, false
	}
}

// losePower releases a machine from the ops that it did not have to fsync.
func (e *evidence) losePower() {
	e.acked = 0
	for i := range e.ledgers {
		e.ledgers[i].owed = e.ledgers[i].synced
	}
}

// followEvidence updates the ledgers with an event of a replica, and asks for trial seals.
func (k *inspector) followEvidence(e *observe.Event) {
	x := &k.machines[e.Replica].members[e.Partition].evidence
	switch e.Action {
	case observe.Commit:
		k.followCommit(x.current(), e)
	case observe.Materialize, observe.PurgeComplete:
		x.owe(&k.shards.lines[e.Partition].commits, e.Applied)
	case observe.Discard:
		k.followDiscard(e)
	case observe.Rejoin:
		x.voter, x.acked = false, 0
	case observe.Checkpoint:
		x.checkpoint, x.due = e.Op, cmp.Or(x.due, e.Action)
	case observe.Boot, observe.CommitInstall, observe.Joined, observe.ChangeMembers:
		if x.due == "" || x.due == observe.Checkpoint {
			x.due = e.Action
		}
	}
}

// followCommit takes the event of a replica that is about to apply an op to the log of l. If no replica has done so
// before, the op is now owed by each voter that has acknowledged it.
func (k *inspector) followCommit(l *ledger, e *observe.Event) {
	log := &k.shards.lines[e.Partition].commits
	if l.incarnation > log.incarnation {
		*log = commits{incarnation: l.incarnation}
	}
	if l.incarnation < log.incarnation || e.Op <= max(log.last, l.base) || l.base == 0 {
		return
	}
	if e.Term != log.term {
		log.termStarts = append(log.termStarts, entryID{l.incarnation, e.Op, e.Term})
	}
	log.last, log.term = e.Op, e.Term
	if e.Asks == op.Append {
		log.lastAppend = e.Op
	}
	if k.o.requiresSync(e.Asks) {
		log.persisted = append(log.persisted, e.Op)
	}
	for id := 1; id <= k.o.Replicas; id++ {
		k.machines[id].members[e.Partition].evidence.oweAcknowledged(log)
	}
}

// followAcknowledgement takes a Raft message, or nil, that the replica in slot s of partition h sends.
func (k *inspector) followAcknowledgement(s *slot, h int, m *raftpb.Message) {
	if index, ok := host.Acknowledges(m); ok && s.evidence.voter {
		s.evidence.acked, s.evidence.ackedTerm = index+s.Shift, m.GetTerm()
		s.evidence.oweAcknowledged(&k.shards.lines[h].commits)
	}
}

// oweAcknowledged makes a voter owe the committed ops that it has acknowledged. An acknowledgement in another term than
// that of the last committed op may be for other entries.
func (e *evidence) oweAcknowledged(log *commits) {
	if e.ackedTerm == log.term {
		e.owe(log, min(e.acked, log.last))
	}
}

// owe makes a voter owe the ops up to n, which are committed.
func (e *evidence) owe(log *commits, n op.Number) {
	if !e.voter {
		return
	}
	l := e.current()
	l.owed = max(l.owed, n)
	if i, _ := slices.BinarySearch(log.persisted, n+1); i > 0 && l.incarnation == log.incarnation {
		l.synced = max(l.synced, log.persisted[i-1])
	}
}

// requiresSync reports whether the policy promises that a request of the given kind survives a power loss.
func (o *Options) requiresSync(kind op.Kind) bool {
	messages, bookmarks := o.Policy.Messages == replica.Persisted, o.Policy.Bookmarks == replica.Persisted
	switch kind {
	case op.Register, op.Append, op.DeleteRecords:
		return messages
	case op.StoreBookmark, op.DeleteBookmark, op.Poll:
		return bookmarks
	case op.Purge:
		return messages || bookmarks
	}
	return messages && bookmarks
}

// checkRenounced fails the run if a replica that was told of damage at its boot still runs as the damaged member.
func (k *inspector) checkRenounced(m *machine, h int, damage error) {
	s := &m.members[h]
	if v := s.Replica.View(); !v.Sealed && !v.Copying && v.Member == s.evidence.member {
		err := fmt.Errorf("it still runs as member %x, although it was told that this member's data is damaged (%v)", v.Member, damage)
		k.reportAndContinue(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: damagedMemberRuns, action: observe.Boot})
	}
}

// checkSeal checks the report of a sealed replica, once after each boot.
func (k *inspector) checkSeal(m *machine, h int) {
	s := &m.members[h]
	r, ok := s.Replica.(interface{ Standing() replica.Standing })
	if !ok || s.evidence.sealChecked {
		return
	}
	report := r.Standing()
	if !report.Sealed {
		return
	}
	s.evidence.sealChecked = true
	if failed, err := s.evidence.check(m.ID, report, m.Disk, m.scars, false); err != nil {
		k.reportAndContinue(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: failed})
	}
}

// check returns the check that applies to the report of machine id, and an error if it fails. isTrial is set if the report
// comes from correct reads of the disk as it is now.
func (e *evidence) check(id int, report replica.Standing, disk *crashfs.Disk, scars []uint64, isTrial bool) (check, error) {
	damaged := e.mayDiscount(id, disk, scars)
	switch {
	case report.Evidence.Intact && (isTrial || !damaged) && !e.isOnDisk(id, report, disk):
		return logNotOnDisk, fmt.Errorf("it reports a log that ends at index %d of term %d, but its disk has none", report.Evidence.Last, report.Evidence.Term)
	case report.Evidence.Intact && !report.Copied:
		return shortLogCounts, e.checkCounted(report)
	case damaged:
		return intactLogDiscounted, nil
	}
	return intactLogDiscounted, e.checkDiscounted(report)
}

// isOnDisk reports whether machine id has a journal that ends where its report says.
func (e *evidence) isOnDisk(id int, report replica.Standing, disk *crashfs.Disk) bool {
	at := shard{e.current().partition, cmp.Or(report.Of, e.current().incarnation)}
	return anyJournal(id, at, disk, func(jr *journal.Journal) bool {
		term, err := jr.Term(jr.Last())
		return err == nil && term == report.Evidence.Term && jr.Last() == report.Evidence.Last
	})
}

// checkCounted returns an error if a log that counts as intact lacks an op that the machine owes.
func (e *evidence) checkCounted(report replica.Standing) error {
	of := cmp.Or(report.Of, e.current().incarnation)
	for _, l := range e.ledgers {
		switch last := l.base - 1 + report.Evidence.Last; {
		case l.owed <= l.base: // the machine owes no op of this incarnation
		case l.incarnation > of:
			return fmt.Errorf("its log of incarnation %d counts as intact, but it had acknowledged op %d as a voter of incarnation %d", of, l.owed, l.incarnation)
		case l.incarnation == of && last < l.owed:
			return fmt.Errorf("its log counts as intact and ends at op %d, but it had acknowledged op %d as a voter", last, l.owed)
		}
	}
	return nil
}

// checkDiscounted returns an error if an undamaged machine whose log does not count has ever had one.
func (e *evidence) checkDiscounted(report replica.Standing) error {
	if l := e.lastWithLog(); l != nil {
		return fmt.Errorf("its disk holds its log of incarnation %d undamaged, but that log does not count towards a majority (readable: %t, copied: %t)",
			l.incarnation, report.Evidence.Intact, report.Copied)
	}
	return nil
}
