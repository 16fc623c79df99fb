package traces

import (
	"purgelab/impl/observe"
	"purgelab/model/op"
)

// This file builds the steps of a group piece. The group modules take a purge, a boot and a
// snapshot install as one step each, so only those are inferred from a Boot.

// Propose is a step that validation infers and that no trace contains. It appends the ops of a new
// incarnation to the specification's log.
const Propose observe.Action = "Propose"

// RequestPurge is the specification's action in which the metadata plane commits a purge request.
// Traces omit it. For the design in which each replica purges on its own (reset-record), validation
// of a replica group therefore begins with one inferred RequestPurge, for the highest generation
// that any replica reaches.
const RequestPurge observe.Action = "RequestPurge"

// groupState is what the trace events read so far show of the replica group as a whole.
type groupState struct {
	incarnation int                // an index into partitionLog.incarnations
	recommitted map[op.Number]bool // the inherited ops that this incarnation has committed
	leader      int
}

func (b *builder) addGroupEvents() {
	b.group.leader = 1
	if b.design.resets {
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

// addGroup adds the steps that stand for one event in the validation of the whole replica group.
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
		r.applied, r.generation, r.dataDir, r.installing = l.Op, l.Generation, l.Key, true
	case CopyState:
		r.generation, r.hasState = l.Generation, true
	case PurgeComplete, ResetRecord:
		r.generation = l.Generation
	case PurgeDuplicate:
		s.requested = log.commits[l.Op].Generation
	case Materialize, Filtered, MaterializeFails:
		if b.design.resets && l.Op <= r.applied { // ResetRecordGroup's Boot includes the replay
			return
		}
		if l.Action != MaterializeFails {
			r.applied = l.Op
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

// inferGroupSteps adds the snapshot copy, snapshot install or purge that a Boot event implies and
// that no event reported.
func (b *builder) inferGroupSteps(r *replicaState, boot Line, i op.Incarnation) {
	switch {
	case r.bootsFromCopy(boot, i):
		b.add(inferredAt(boot, snapshotEvent(CopyState, boot)))
	case r.crash == noCrash:
	case r.switchedDir(boot):
		b.inferBeforeCrash(r, snapshotEvent(CommitInstall, boot))
		r.applied = boot.Applied
	case b.design.resets && boot.Generation > r.generation:
		b.inferBeforeCrash(r, observe.Event{Action: ResetRecord, Op: boot.Op, Generation: boot.Generation, Applied: r.applied})
	case !b.design.resets && boot.Kind == "complete" && boot.Generation != r.generation:
		b.inferBeforeCrash(r, observe.Event{Action: PurgeComplete, Op: boot.Op, Generation: boot.Generation, Applied: boot.Op})
	}
}

// enterIncarnation prepares the validation of trace event l: if l belongs to a later incarnation
// than the current one, it adds the specification's steps that start that incarnation. If l belongs
// to an incarnation that has ended or never started, it passes l to addEnded and returns false.
func (b *builder) enterIncarnation(l Line) bool {
	i := b.log.index(l.Incarnation)
	if i < b.group.incarnation {
		b.addEnded(l, i < 0, i >= 0 && b.log.incarnations[i+1].start.Kind == "forced")
		return false
	}
	for b.group.incarnation < i {
		b.startIncarnation(l)
	}
	return true
}

// startIncarnation adds the two inferred steps that begin the next incarnation. NewIncarnation gives
// all replicas empty disks. Propose then appends all of that incarnation's ops to the specification's
// log at once, because validation expects an op to be in the log before the trace reports its commit.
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

// addEnded handles an event of an incarnation that has ended. Most such events are skipped, because a
// machine that has not learned of the end may still boot and replay its log. Joining, leading,
// committing and answering a read become steps that the specification rejects, with two exceptions.
//
// If the incarnation was abandoned (it ended before any replica reported its start), it may still
// elect a leader and commit while it replays the inherited log. If an operator forced the end, the
// old leader may still answer a read that it had already confirmed.
func (b *builder) addEnded(l Line, abandoned, forced bool) {
	read := !forced && l.Action == Answer && (l.Kind == "poll" || l.Kind == "get-bookmark" || l.Kind == "list-offsets")
	if read || l.Action == Joined || !abandoned && (l.Action == BecomeLeader || l.Action == Commit) {
		b.add(step{Line: l, ended: true})
	}
}

// commonPosition returns the position up to which a NewIncarnation event says that the old and new
// logs agree, or offset -1 if the event has none.
func commonPosition(e observe.Event) op.Position {
	at, err := op.ParsePosition(e.Key)
	if err != nil {
		return op.Position{Offset: -1}
	}
	return at
}
