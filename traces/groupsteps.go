package traces

import (
	"purgelab/impl/observe"
	"purgelab/model/op"
	"purgelab/traces/behaviours"
)

// This file builds the steps of a group piece. The group modules take a purge, a boot and a
// snapshot install as one step each, so only those are inferred from a Boot. A purge in place is
// two steps.

// Propose is the TLA+ action that appends ops to the specification's log. Traces do not record it.
// When a new incarnation starts, the validator inserts one Propose step for the ops that the
// incarnation adds to the log.
const Propose observe.Action = behaviours.Propose

// RequestPurge is the TLA+ action in which the metadata plane commits a purge request. In the design
// reset-record a replica may purge only after it. A trace before RequestVersion does not record it, so the
// validator inserts one RequestPurge at the start of a replica group's trace. That step requests the
// highest generation in the trace, which permits all of the trace's purges.
const RequestPurge observe.Action = observe.RequestPurge

// groupPurgeBegin lists the fields that the group level reads of a PurgeBegin. Only the variant
// in-place has that step there, so the design's rules do not list it.
var groupPurgeBegin = words("r op g")

// groupState is what the trace events read so far show of the replica group as a whole.
type groupState struct {
	incarnation int                // an index into partitionLog.incarnations
	recommitted map[op.Number]bool // the inherited ops that this incarnation has committed
	leader      int
}

func (b *builder) addGroupEvents() {
	b.group.leader = 1
	if b.design.resets && b.header.Version < RequestVersion {
		b.inferRequestPurge()
	}
	for _, l := range b.piece.Lines {
		if b.design.resets || isCrash(l.Action) || b.enterIncarnation(l) {
			b.addGroup(&b.replicas[l.Replica], l)
		}
	}
}

func (b *builder) inferRequestPurge() {
	e := observe.Event{Action: RequestPurge, Replica: 1, Partition: b.piece.Partition}
	for _, l := range b.piece.Lines {
		if l.Action == ResetRecord || l.Action == Boot {
			e.Generation = max(e.Generation, l.Generation)
		}
	}
	if e.Generation > 0 {
		b.add(step{Line: Line{Number: b.piece.Lines[0].Number, Event: e}, inferred: true, reads: words("r g")})
	}
}

// addGroup converts one trace event into zero or more steps, and appends them to b.steps. TLC later
// checks those steps against the specification of the whole replica group.
func (b *builder) addGroup(r *replicaState, l Line) {
	s, log := step{Line: l}, &b.log.incarnations[b.group.incarnation]
	switch l.Action {
	case ProcessCrash, PowerLoss, Shutdown:
		b.addCrash(r, l)
		return
	case Boot:
		if r.installing { // the specification's install includes the boot
			r.installing = false
			return
		}
		b.inferGroupSteps(r, l, log.incarnation)
		r.booted(l)
	case Rejoin:
		*r = emptyReplica
	case StageManifest:
		if !r.running && !b.design.resets { // the event is part of a CopyState
			return
		}
	case CommitInstall:
		r.applied, r.generation, r.dataDir, r.installing, r.begun = l.Op, l.Generation, l.Key, true, 0
	case CopyState:
		r.generation, r.hasState = l.Generation, true
	case PurgeBegin:
		r.begun, s.reads = l.Op, groupPurgeBegin
	case PurgeComplete, ResetRecord:
		r.generation, r.begun = l.Generation, 0
	case PurgeDuplicate:
		s.requested = log.commits[l.Op].Generation
	case Materialize, Filtered, MaterializeFails:
		if b.design.resets && l.Op <= r.applied { // ResetRecordGroup's Boot includes the replay
			return
		}
		if l.Action != MaterializeFails {
			r.applied = l.Op
		}
	case Reply:
		if l.Kind == observe.Register {
			s.session = log.names.of(bySession, l.Request.Session)
		}
	case BecomeLeader:
		b.group.leader = l.Replica
	case Commit:
		// A follower can report an op after the leader that committed it has crashed, but
		// ResetRecordGroup commits only while the leader runs.
		if leader := &b.replicas[b.group.leader]; b.design.resets && leader.crash != noCrash {
			s.moved = true
			b.insertBeforeCrash(leader, s)
			return
		}
		if b.group.incarnation > 0 && log.reported < l.Op && l.Op <= log.base && !b.group.recommitted[l.Op] {
			s.moved, b.group.recommitted[l.Op] = true, true
		}
	case NewIncarnation:
		s.common = commonPosition(l.Event)
		s.Last = op.Number(b.log.predecessor(l.Event, s.common.Incarnation))
	}
	b.add(s)
}

// inferGroupSteps handles a replica whose state at restart shows a snapshot copy, snapshot install
// or purge that the trace did not record. It adds the missing step to those that TLC will validate.
func (b *builder) inferGroupSteps(r *replicaState, boot Line, i op.Incarnation) {
	switch {
	case r.bootsFromCopy(boot, i):
		b.add(inferredAt(boot, snapshotEvent(CopyState, boot)))
	case r.crash == noCrash:
	case r.switchedDir(boot):
		b.inferBeforeCrash(r, snapshotEvent(CommitInstall, boot))
		r.applied, r.begun = boot.Applied, 0
	case b.design.resets && boot.Generation > r.generation:
		b.inferBeforeCrash(r, observe.Event{Action: ResetRecord, Op: boot.Op, Generation: boot.Generation, Applied: r.applied})
	case b.inPlace && boot.Kind == "begun":
		b.inferPurgeBegin(r, boot)
	case !b.design.resets && boot.Kind == "complete" && (boot.Generation != r.generation || r.begun == boot.Op):
		if b.inPlace {
			b.inferPurgeBegin(r, boot)
		}
		b.inferBeforeCrash(r, observe.Event{Action: PurgeComplete, Op: boot.Op, Generation: boot.Generation, Applied: boot.Op})
		r.begun = 0
	}
}

// inferPurgeBegin handles a boot that finds the marker of a purge in place. If the replica did not
// report that the purge began, it inserts that step before the crash.
func (b *builder) inferPurgeBegin(r *replicaState, boot Line) {
	if r.begun != boot.Op {
		g := b.log.incarnations[b.group.incarnation].commits[boot.Op].Generation
		s := inferredAt(b.steps[r.crash].Line, observe.Event{Action: PurgeBegin, Op: boot.Op, Generation: g})
		r.begun, s.reads = boot.Op, groupPurgeBegin
		b.insertBeforeCrash(r, s)
	}
}

// enterIncarnation reports whether a trace event should be validated normally, given its
// incarnation. If the event is the first of a newer incarnation, it adds the steps that start that
// incarnation. If the event's incarnation has ended or never started, addEnded decides whether the
// event is legal, and enterIncarnation returns false.
func (b *builder) enterIncarnation(l Line) bool {
	i := b.log.index(l.Incarnation)
	if i < b.group.incarnation {
		b.addEnded(l, i < 0, i >= 0 && b.log.incarnations[i+1].mayBeForced())
		return false
	}
	for b.group.incarnation < i {
		b.startIncarnation(l)
	}
	return true
}

// startIncarnation inserts two steps into the trace to begin the partition's next incarnation. The
// first step, NewIncarnation, gives all replicas empty disks. The second, Propose, appends all of the
// incarnation's ops to the specification's log. The ops must be there before the trace commits them.
func (b *builder) startIncarnation(at Line) {
	b.group.incarnation++
	b.group.recommitted = map[op.Number]bool{}
	b.forgetReplicas()

	log := &b.log.incarnations[b.group.incarnation]
	start := inferredAt(at, observe.Event{Action: NewIncarnation, Incarnation: log.incarnation,
		Kind: log.start.Kind, Op: log.base, Last: log.kept, Count: int(log.incarnation)})
	propose := start
	propose.Action, propose.reads = Propose, words("r op l")
	start.common = commonPosition(log.start)
	b.add(start, propose)
}

// addEnded handles a trace event from an incarnation that has already ended. It ignores most events,
// because a replica that has not learned of the end may still boot and replay its log. For these
// illegal events, it adds a step that makes TLC reject the trace:
//
//   - The replica becomes a voter.
//   - It becomes leader or commits an op. This is legal if the incarnation was abandoned before any
//     replica reported its start, because replaying the inherited log involves both.
//   - It answers a read. This is legal if an operator forced the end, because the old leader may
//     already have confirmed the read.
func (b *builder) addEnded(l Line, abandoned, forced bool) {
	read := !forced && l.Action == Answer && (l.Kind == "poll" || l.Kind == "get-bookmark" || l.Kind == "list-offsets")
	if read || l.Action == Joined || !abandoned && (l.Action == BecomeLeader || l.Action == Commit) {
		b.add(step{Line: l, ended: true})
	}
}

// commonPosition returns the log position up to which a new incarnation's log matches that of its
// predecessor. It parses the position from the Key of the NewIncarnation event e. If the event has
// no position, the result has offset -1.
func commonPosition(e observe.Event) op.Position {
	at, err := op.ParsePosition(e.Key)
	if err != nil {
		return op.Position{Offset: -1}
	}
	return at
}
