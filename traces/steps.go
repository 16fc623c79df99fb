package traces

import (
	"cmp"
	"slices"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// A step is a trace event, with the extra data that TLC needs to check it against the specification.
// Most steps come from the trace file. Others are deduced, such as a disk write that a replica did
// not report before it crashed.
type step struct {
	Line
	// inferred marks a step that has no event in the file. For example, a crash can fall between
	// a durable step and its event; the next Boot then shows the step's effect.
	inferred bool
	// moved marks a Commit whose reported state does not belong to this point of the piece: it
	// commits an op inherited from the previous incarnation, or was moved before its leader's crash.
	moved bool
	// ended marks an event of an incarnation that has ended. The specification always rejects it.
	ended bool
	// requested is the generation that the op of a PurgeDuplicate asked for.
	requested op.Generation
	// session is the number that stands for the session in the Reply to a registration.
	session int
	// common is the position up to which a NewIncarnation claims to match its predecessor.
	common op.Position
	// keys are the bookmark keys in the snapshot of a reset-record StageManifest.
	keys []string
	// does is the op of a Journal step, as a TLA+ record.
	does string
	// elects reports whether the piece has BecomeLeader events. Without any, the rules about
	// leaders do not apply. Only rejection messages use it.
	elects bool
	// absent is the offset of a lookup that found nothing. Only rejection messages use it.
	absent int
	// reads lists the fields of the step's record that the trace module reads.
	reads []string
}

// inferredAt turns e into a step for TLC to validate, and marks it as deduced from other events instead of
// read from the trace file. The step borrows its line number, time and replica from the given line.
func inferredAt(at Line, e observe.Event) step {
	e.Time, e.Replica, e.Partition = at.Time, at.Replica, at.Partition
	e.Incarnation = cmp.Or(e.Incarnation, at.Incarnation)
	return step{Line: Line{Number: at.Number, Event: e}, inferred: true}
}

// A builder turns the trace events of one replica, or of one replica group, into the steps that TLC
// validates. A replica can crash after a disk write but before it reports the write. The builder adds
// such missing events, by comparing what the replica reported with the state in which it restarts. It
// never decides whether a step is allowed.
type builder struct {
	design   *design
	header   Header
	inPlace  bool // the variant of ordered
	piece    Piece
	log      *partitionLog
	replicas []replicaState // by ID, from 1
	steps    []step

	local localState // used at the local level only
	group groupState // used at the group level only
}

// replicaState is what the trace events read so far show of one replica.
type replicaState struct {
	running    bool
	hasState   bool // it has booted, or copied a snapshot
	crash      int  // the index of the step that stopped it; noCrash while it runs and before its first Boot
	shutDown   bool // that step is a Shutdown, after which a power loss loses nothing
	installing bool // its next Boot is part of a snapshot install
	dataDir    string
	generation op.Generation
	begun      op.Number // the op of its unfinished purge in place, at the group level
	applied    op.Number
	start, end op.Offset
}

const noCrash = -1

// buildSteps prepares p, the trace events of one replica or replica group, for TLC. It returns the
// sequence to validate: the recorded events, plus deduced ones such as writes that a crash left
// unreported.
func buildSteps(d *design, p Piece, h Header, log *partitionLog) []step {
	b := &builder{design: d, header: h, inPlace: listsVariant(h.Variant, inPlace), piece: p, log: log, replicas: make([]replicaState, p.Replicas+1)}
	b.forgetReplicas()
	if p.Level == Local {
		b.addLocalEvents()
	} else {
		b.addGroupEvents()
	}
	for i := range b.steps {
		if s := &b.steps[i]; s.reads == nil {
			r, _ := d.rule(s.Action)
			s.reads = r.fields(p.Level)
		}
	}
	return b.steps
}

// emptyReplica is the state of a replica with an empty disk.
var emptyReplica = replicaState{crash: noCrash, applied: firstOp}

func (b *builder) forgetReplicas() {
	for id := range b.replicas {
		b.replicas[id] = emptyReplica
	}
}

func (b *builder) add(steps ...step) { b.steps = append(b.steps, steps...) }

// isCrash reports whether an action is a process crash or a power loss. The replica's host emits
// these events, not the replica itself, so they name no incarnation.
func isCrash(a observe.Action) bool { return a == ProcessCrash || a == PowerLoss }

// addCrash appends a replica's crash or shutdown event l to the steps that TLC will validate. A crash
// of a replica that is already down is not appended. But if a power loss follows a process crash, the
// crash already in the list is changed to a power loss, because the unsynced writes are now lost.
func (b *builder) addCrash(r *replicaState, l Line) {
	switch {
	case r.running || l.Action == Shutdown:
		r.running, r.crash, r.shutDown = false, len(b.steps), l.Action == Shutdown
		b.add(step{Line: l})
	case l.Action == PowerLoss && r.crash != noCrash && !r.shutDown:
		b.steps[r.crash].Action = PowerLoss
	}
}

// booted updates the replica's tracked state from its Boot event. Call it only after deducing which events
// the preceding crash left unreported, because that compares the old state with the Boot event.
func (r *replicaState) booted(boot Line) {
	r.running, r.hasState, r.crash = true, true, noCrash
	r.dataDir, r.generation = boot.Key, boot.Generation
}

// switchedDir reports whether the replica restarted in a different data directory than it had when it
// crashed. Only a snapshot install switches directories. A true result thus means that the replica
// completed an install, but crashed before it wrote the trace event.
func (r *replicaState) switchedDir(boot Line) bool {
	return r.crash != noCrash && boot.Key != r.dataDir
}

// bootsFromCopy reports whether a replica first starts with ops already applied, although the trace
// does not show where it got them. It must then have copied another replica's snapshot, and the event
// for that is missing. This is possible only in incarnations after the first.
func (r *replicaState) bootsFromCopy(boot Line, i op.Incarnation) bool {
	return i > 0 && !r.hasState && r.crash == noCrash && boot.Applied > firstOp
}

// insertBeforeCrash inserts s into the steps that TLC will validate, just before the latest crash of
// replica r. It is for things that r did before the crash but had no time to report. r must be down.
func (b *builder) insertBeforeCrash(r *replicaState, s step) {
	at := r.crash
	b.steps = slices.Insert(b.steps, at, s)
	for id := range b.replicas {
		if other := &b.replicas[id]; other.crash >= at {
			other.crash++
		}
	}
}

// inferBeforeCrash adds event e, which replica r performed but did not report before it crashed, to
// the steps that TLC will validate. It places e just before that crash, and marks it as deduced.
func (b *builder) inferBeforeCrash(r *replicaState, e observe.Event) {
	b.insertBeforeCrash(r, inferredAt(b.steps[r.crash].Line, e))
}

// snapshotEvent builds a trace event of type a about a snapshot, such as its install. The snapshot's
// last op, generation and offsets are copied from the replica state in trace line l.
func snapshotEvent(a observe.Action, l Line) observe.Event {
	return observe.Event{Action: a, Op: l.Applied, Generation: l.Generation, Applied: l.Applied, Start: l.Start, End: l.End}
}
