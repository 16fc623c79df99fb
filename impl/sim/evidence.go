package sim

import (
	"cmp"
	"fmt"
	"slices"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// A new incarnation begins when a majority of the machines report an intact log of their own. A wrong report loses
// acknowledged writes only if further faults hit the other machines, which few runs arrange. This file therefore
// compares each report with what the machine has applied, and with what the faults have done to its disk:
//
//   - A log that counts as intact holds every op that the machine has applied as a voter. A power loss excuses
//     only the ops after the last one whose policy requires an fsync.
//   - A log counts as intact unless a fault has damaged the disk since the machine began to write that log.
//   - A member that has stopped on corruption, or that an operator has rebuilt, does not run again.
//
// The report of every sealed replica is checked, and so are those of trialseal.go.

// ledger is the simulator's own record of one machine's log in one incarnation.
type ledger struct {
	incarnation op.Incarnation
	base        op.Number // the last op of the earlier incarnations; 0 until the machine has copied them
	member      uint64
	voter       bool

	// The log must reach op owed, and after a power loss op synced.
	owed, synced op.Number
	persisted    []op.Number // committed ops above owed that require an fsync

	// These are values of storage.damages: when the latest member began, and when the latest voter did.
	memberDamages, voterDamages int
}

// evidence is the state of these checks for one replica.
type evidence struct {
	ledgers     []ledger       // by ascending incarnation
	sealChecked bool           // since the last boot
	due         observe.Action // the event after which a trial seal is due, or ""
}

func (e *evidence) current() *ledger { return &e.ledgers[len(e.ledgers)-1] }

// beginBoot is called before a replica of incarnation i is opened.
func (e *evidence) beginBoot(i op.Incarnation, damages int) {
	e.sealChecked = false
	if len(e.ledgers) == 0 || e.current().incarnation != i {
		e.ledgers = append(e.ledgers, ledger{incarnation: i, memberDamages: damages, voterDamages: damages})
	}
	e.current().persisted = nil
}

// follow records the member as which a replica runs.
func (l *ledger) follow(v *replica.View, damages int) {
	if v.Sealed {
		return
	}
	if l.member != 0 && l.member != v.Member {
		l.memberDamages = damages
	}
	l.member, l.voter, l.base = v.Member, !v.Joining && !v.Copying, max(l.base, v.Base)
	if l.voter {
		l.voterDamages = l.memberDamages
	}
}

// losePower releases a machine from the ops that it did not have to fsync.
func (e *evidence) losePower() {
	for i := range e.ledgers {
		e.ledgers[i].owed = e.ledgers[i].synced
	}
}

// followEvidence updates a replica's ledger with one of its events, and asks for trial seals.
func (c *Cluster) followEvidence(e *observe.Event) {
	x := &c.machines[e.Replica].members[e.Partition].evidence
	switch e.Action {
	case "Commit":
		if l := x.current(); l.voter && c.requiresSync(e.Asks) {
			l.persisted = append(l.persisted, e.Op)
		}
	case "Materialize", "PurgeComplete":
		if l := x.current(); l.voter {
			l.applied(e.Applied)
		}
	case "Rejoin":
		x.current().voter = false
	case "Boot", "CommitInstall", "Joined", "ChangeMembers":
		x.due = cmp.Or(x.due, e.Action)
	}
}

func (l *ledger) applied(n op.Number) {
	l.owed = max(l.owed, n)
	for len(l.persisted) > 0 && l.persisted[0] <= n {
		l.synced = max(l.synced, l.persisted[0])
		l.persisted = l.persisted[1:]
	}
}

// requiresSync reports whether the policy promises that a request of the given kind survives a power loss.
func (c *Cluster) requiresSync(kind op.Kind) bool {
	messages, bookmarks := c.o.Policy.Messages == replica.Persisted, c.o.Policy.Bookmarks == replica.Persisted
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
func (c *Cluster) checkRenounced(m *machine, h int, damage error) {
	s := &m.members[h]
	if v := s.Replica.View(); !v.Sealed && !v.Copying && v.Member == s.evidence.current().member {
		err := fmt.Errorf("it still runs as member %x, although it was told that this member's data is damaged (%v)", v.Member, damage)
		c.reportAndContinue(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: damagedMemberRuns, action: "Boot"})
	}
}

// checkSeal checks the report of a sealed replica, once after each boot.
func (c *Cluster) checkSeal(m *machine, h int) {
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
	if failed, err := s.evidence.check(report, m.damages); err != nil {
		c.reportAndContinue(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: failed})
	}
}

// check returns the check that applies to a report, and an error if it fails.
func (e *evidence) check(report replica.Standing, damages int) (check, error) {
	if report.Evidence.Intact && !report.Copied {
		return shortLogCounts, e.checkCounted(report)
	}
	return intactLogDiscounted, e.checkDiscounted(report, damages)
}

// checkCounted returns an error if a log that counts as intact lacks an op that the machine owes.
func (e *evidence) checkCounted(report replica.Standing) error {
	of := cmp.Or(report.Of, e.current().incarnation)
	for _, l := range e.ledgers {
		switch last := l.base - 1 + report.Evidence.Last; {
		case l.owed <= l.base: // the machine has applied no op of this incarnation
		case l.incarnation > of:
			return fmt.Errorf("its log of incarnation %d counts as intact, but it had applied op %d as a voter of incarnation %d", of, l.owed, l.incarnation)
		case l.incarnation == of && last < l.owed:
			return fmt.Errorf("its log counts as intact and ends at op %d, but it had applied op %d as a voter", last, l.owed)
		}
	}
	return nil
}

// checkDiscounted returns an error unless a fault explains why a machine's log does not count as intact.
func (e *evidence) checkDiscounted(report replica.Standing, damages int) error {
	for _, l := range slices.Backward(e.ledgers) {
		if l.voterDamages != damages {
			return nil
		}
		if l.base > 0 {
			return fmt.Errorf("no fault has damaged its log of incarnation %d, but that log does not count towards a majority (readable: %t, copied: %t)",
				l.incarnation, report.Evidence.Intact, report.Copied)
		}
	}
	return nil // the machine has never had a log
}
