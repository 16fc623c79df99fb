package replica

import (
	"iter"
	"math/bits"
	"strings"
)

// A replica is in exactly one mode. While it runs, it may also be in several stages of catching up: a joining member can
// be recovering and have a full disk. stateTable says what each state allows, and the limits of all current states apply.
// A new state therefore cannot be added without deciding each ability, and no combination is left open.

// state is a mode, or a stage of catching up.
type state uint8

// The modes.
const (
	// copying: the replica copies the log that its incarnation inherits. It has no journal, engine or Raft node yet.
	copying state = iota
	// running: the replica is a member of its Raft group.
	running
	// sealed: the incarnation has ended, and the replica only reports its log.
	sealed

	// The stages of a running replica.

	// joining: the machine has lost data, and its new member is not a voter yet.
	joining
	// recovering: the replica has not applied every op whose effect is on its disk, or has a purge to finish.
	recovering
	// inheriting: it has not applied the whole log that it has copied.
	inheriting
	// discarded: it has freed messages on a full disk, and has not applied the op that removes them; see discard.go.
	discarded
	// awaitingRoom: its next op does not fit on its disk.
	awaitingRoom
	// stranded: an op in its journal looks up discarded messages by time, so that only a snapshot gets it past that op.
	stranded
	// skipped: its journal has a gap, which only a snapshot fills; see skip.go.
	skipped
	// stuck: committed ops have waited for stuckTimeouts election timeouts, or its store has failed for that long.
	stuck
	// stuckForRoom: the same, but a full disk is the cause, which the other replicas may have too.
	stuckForRoom
	// givingWay: it has led, and no majority had room for its next op; see giveway.go.
	givingWay

	stateCount
)

// ability is something that a state may limit.
type ability uint8

const (
	serve         ability = iota // take a client's request, as the leader
	takeAppends                  // take a leader's entries with messages, if they fit
	offerSnapshot                // send its checkpoint to another replica
	vote                         // answer a candidate
	lead                         // campaign, and keep its leadership
	countAsLog                   // report its log to the metadata plane as intact

	abilityCount
)

// limits is a cell of stateTable, or the union of several. It is 0 only in a cell that nobody has decided.
type limits uint16

const (
	yes limits = 1 << iota
	no
	// removalsOnly serves only a removal, and only if the replica may need one; see member.needsRemoval.
	removalsOnly
	// unlessSkippable refuses the appends up to the last safe op. The journal of such a replica cannot be freed, so it takes
	// only those that it could not skip.
	unlessSkippable
	// asLeader offers a snapshot only as the leader, which holds every committed op, or for a base.
	asLeader
	// forBase offers a snapshot only for a base, or as a leader that merely has to replay what its store holds.
	forBase
	// byTurns abstains for one period in three. Only a leader can commit the removal that all replicas may need.
	byTurns
	// keptLog reports the log of the machine's previous member, if there is one.
	keptLog
	// withRemoval reports the log as intact only if it has the op that removes the discarded messages.
	withRemoval
	// asOnDisk reports the best log that the disk held at the seal.
	asOnDisk
)

func (l limits) has(limit limits) bool { return l&limit != 0 }

// stateRow describes one state.
type stateRow struct {
	name string
	may  [abilityCount]limits
	// within is the state of which a stage is a part, and next lists the modes that may follow a mode.
	within, next states
}

// stateTable has a row for each state. ARCHITECTURE.md shows it, and TestArchitectureShowsTheStates keeps the two equal.
var stateTable = [stateCount]stateRow{
	// The cells are in this order: serve, takeAppends, offerSnapshot, vote, lead, countAsLog.
	copying: {name: "copying", may: cells(no, no, no, no, no, keptLog), next: setOf(running, sealed)},
	running: {name: "running", may: cells(yes, yes, yes, yes, yes, yes), next: setOf(copying, running, sealed)},
	sealed:  {name: "sealed", may: cells(no, no, no, no, no, asOnDisk)},

	joining:      {name: "joining", may: cells(yes, yes, asLeader, yes, yes, keptLog), within: setOf(running)},
	recovering:   {name: "recovering", may: cells(removalsOnly, yes, forBase, yes, yes, yes), within: setOf(running)},
	inheriting:   {name: "inheriting", may: cells(no, yes, forBase, yes, yes, yes), within: setOf(recovering)},
	discarded:    {name: "discarded", may: cells(removalsOnly, yes, no, yes, yes, withRemoval), within: setOf(recovering)},
	awaitingRoom: {name: "awaiting room", may: cells(yes, yes, yes, yes, yes, yes), within: setOf(running)},
	stranded:     {name: "stranded", may: cells(removalsOnly, unlessSkippable, yes, yes, yes, no), within: setOf(running)},
	skipped:      {name: "skipped", may: cells(removalsOnly, unlessSkippable, no, yes, yes, no), within: setOf(running)},
	stuck:        {name: "stuck", may: cells(removalsOnly, yes, yes, yes, no, yes), within: setOf(running)},
	stuckForRoom: {name: "stuck for room", may: cells(removalsOnly, yes, yes, yes, byTurns, yes), within: setOf(running)},
	givingWay:    {name: "giving way", may: cells(yes, yes, yes, yes, no, yes), within: setOf(running)},
}

func cells(serve, takeAppends, offerSnapshot, vote, lead, countAsLog limits) [abilityCount]limits {
	return [...]limits{serve, takeAppends, offerSnapshot, vote, lead, countAsLog}
}

// states is a set of states, such as those that a replica is in.
type states uint16

func setOf(list ...state) (s states) {
	for _, x := range list {
		s |= 1 << x
	}
	return s
}

func (s states) has(x state) bool { return s&(1<<x) != 0 }

// add adds x to the set if the replica is in that state.
func (s *states) add(x state, holds bool) {
	if holds {
		*s |= 1 << x
	}
}

func (s states) all() iter.Seq[state] {
	return func(yield func(state) bool) {
		for s != 0 && yield(state(bits.TrailingZeros16(uint16(s)))) {
			s &= s - 1
		}
	}
}

// mayBecome reports whether the mode of next may follow that of s.
func (s states) mayBecome(next states) bool {
	for x := range s.all() {
		if stateTable[x].next&next != 0 {
			return true
		}
	}
	return false
}

// limitsOn returns every limit that one of the states sets on an ability. It returns yes if there is none.
func (s states) limitsOn(a ability) (l limits) {
	for x := range s.all() {
		l |= stateTable[x].may[a]
	}
	return l
}

// States is a set of the states of a replica, for those who observe it.
type States states

// AllStates has every state of the table.
const AllStates States = 1<<stateCount - 1

// States returns the states that the replica is in.
func (r *Replica) States() States { return States(r.mode.states()) }

// Names returns the name of each state, with hyphens for its spaces. A mode precedes its stages.
func (s States) Names() (names []string) {
	for x := range states(s).all() {
		names = append(names, strings.ReplaceAll(stateTable[x].name, " ", "-"))
	}
	return names
}

// states returns the states that a running replica is in.
func (m *member) states() states {
	s, ops := setOf(running), &m.ops
	s.add(joining, m.dir.Member.Joining)
	s.add(recovering, !m.serving)
	s.add(inheriting, ops.applied < ops.baseLast())
	s.add(discarded, m.discards.Record() != nil)
	s.add(awaitingRoom, ops.awaitsRoom())
	s.add(stranded, ops.unanswerable > ops.applied)
	s.add(skipped, ops.hasGap())
	s.add(givingWay, m.followers.givingWay.left > 0)
	if m.sched.stalledTicks >= stuckTimeouts*m.cfg.ElectionTicks {
		lacksRoom := s&setOf(awaitingRoom, stranded, skipped) != 0
		s.add(stuck, !lacksRoom)
		s.add(stuckForRoom, lacksRoom)
	}
	return s
}
