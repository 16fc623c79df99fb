package sim

import (
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// In the reset-record design, a replica's floor is the end of its journal when it learns of a purge, so under
// load the floors nearly always differ. The history of those generations is then not linearizable. With
// Options.AgreedFloors the simulator picks schedules in which they agree: the leader learns of a purge first, a
// follower learns of it when its journal ends at the leader's floor, and later entries wait until it has purged.
//
// That only delays and shortens messages, as a real network and a real leader may. Floors still differ in some
// runs, as when a follower is elected before it has purged. Without faults, only an election can make them
// differ; see Options.EqualFloors.

// floor is the last op that the purge to a generation discards.
type floor struct {
	generation op.Generation
	op         op.Number
}

// floors holds the floors that a partition's followers should choose.
type floors struct {
	recorded []floor // by ascending generation
	begun    floor   // of a reset that no replica has recorded yet; zero if there is none
	begunBy  int     // the machine that chose begun
}

// gate describes the log entries that the simulator withholds from one replica.
type gate struct {
	floor floor            // they lie above it
	since int64            // when that began
	last  *replica.Message // the last message that lost entries
}

// maxGateWait limits the time for which entries are withheld, because a purge may be waiting for their commit.
const maxGateWait = 500 * Millisecond

// floorKeeper withholds intents and entries so that floors agree.
type floorKeeper struct {
	*env
	*fleet
	links *Links

	byShard []floors
}

// newFloorKeeper returns nil if the run needs none.
func newFloorKeeper(machines *fleet, links *Links) *floorKeeper {
	if o := &machines.o; !o.AgreedFloors || o.Design.Agrees() || o.Replicas == 1 {
		return nil
	}
	machines.o.PlaneCompactOps = math.MaxInt32 // a follower needs every intent, also a superseded one
	return &floorKeeper{machines.env, machines, links, make([]floors, len(machines.shards.list))}
}

func (f *floors) record(x floor) {
	if n := len(f.recorded); x.generation > 0 && (n == 0 || f.recorded[n-1].generation < x.generation) {
		f.recorded = append(f.recorded, x)
	}
}

// next returns the first recorded floor after generation g.
func (f *floors) next(g op.Generation) (floor, bool) {
	if i := slices.IndexFunc(f.recorded, func(x floor) bool { return x.generation > g }); i >= 0 {
		return f.recorded[i], true
	}
	return floor{}, false
}

// follow learns the floors from a replica's events.
func (k *floorKeeper) follow(e *observe.Event) {
	f := &k.byShard[e.Partition]
	switch e.Action {
	case observe.ResetFrontier:
		if _, known := f.next(e.Generation - 1); !known {
			f.begun, f.begunBy = floor{e.Generation, e.Op}, e.Replica
		}
	case observe.BecomeLeader:
		if e.Replica != f.begunBy { // a new leader may begin a reset before it reports its election
			f.begun = floor{}
		}
	case observe.ResetRecord:
		f.record(floor{e.Generation, e.Op})
		if g := &k.machines[e.Replica].members[e.Partition].gate; g.last != nil {
			// The follower rejects this message if it lacks earlier entries, and the leader then resends them.
			k.links.deliverAfter(1, packet{*g.last, int(e.Partition)})
			g.last = nil
		}
	}
}

// lastAgreeable returns the latest generation whose purge machine m's replica may learn of now.
func (k *floorKeeper) lastAgreeable(m *machine, h int) op.Generation {
	s, leader := &m.members[h], k.Leader(h)
	if leader == m.ID || k.machines[leader].delayedIntents > 0 {
		return anyGeneration
	}
	f, v := &k.byShard[h], s.Replica.View()
	reachable := ^op.Number(0)
	if leader != 0 {
		lead := k.Member(leader, h).View()
		f.record(floor{lead.Facts.Generation, lead.Facts.Boundary}) // a crash may have hidden the event
		reachable = lead.Last
	}
	if next, ok := f.next(v.Facts.Generation); ok && v.Last >= min(next.op, reachable) {
		return next.generation
	}
	return v.Facts.Generation
}

// admitEntries removes from a message the log entries above its receiver's next floor. It returns false if
// the message had only such entries.
func (k *floorKeeper) admitEntries(h int, m *replica.Message) bool {
	s, f, entries := &k.machines[m.To].members[h], &k.byShard[h], m.Raft.GetEntries()
	if len(entries) == 0 || s.Replica == nil {
		return true
	}
	generation := s.Replica.View().Facts.Generation
	next, ok := f.next(generation)
	if !ok {
		next = f.begun
	}
	n := slices.IndexFunc(entries, func(e *raftpb.Entry) bool { return op.Number(e.GetIndex()) > next.op })
	if next.generation <= generation || n < 0 {
		return true
	}
	g := &s.gate
	if g.floor != next {
		g.floor, g.since = next, k.now
	}
	if v := s.Replica.View(); k.o.EqualFloors && v.Purging && !v.Idle {
		g.since = k.now // a long purge is not a blocked one
	}
	if k.now-g.since > maxGateWait {
		return true
	}
	g.last = new(*m)
	x := m.Raft
	m.Raft = &raftpb.Message{Type: x.Type, To: x.To, From: x.From, Term: x.Term, LogTerm: x.LogTerm, Index: x.Index, Commit: x.Commit, Entries: entries[:n]}
	return n > 0
}
