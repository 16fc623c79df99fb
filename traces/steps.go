package traces

import (
	"cmp"
	"slices"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// A step is one trace event, recorded or inferred, in the form in which TLC validates it.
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
	// common is the position up to which a NewIncarnation claims to match its predecessor.
	common op.Position
	// keys are the bookmark keys in the snapshot of a reset-record StageManifest.
	keys []string
	// does is the op of a Journal step, as a TLA+ record.
	does string
	// elects reports whether the piece has BecomeLeader events. Without any, the rules about
	// leaders do not apply. Only rejection messages use it.
	elects bool
	// reads lists the fields of the step's record that the trace module reads.
	reads []string
}

// inferredAt returns an inferred step with the line number, time and replica of another event.
func inferredAt(at Line, e observe.Event) step {
	e.Time, e.Replica, e.Partition = at.Time, at.Replica, at.Partition
	e.Incarnation = cmp.Or(e.Incarnation, at.Incarnation)
	return step{Line: Line{Number: at.Number, Event: e}, inferred: true}
}

// A builder turns the trace events of one replica, or of one replica group, into the steps that TLC
// validates. It tracks what each replica has reported, so that it can infer from a Boot which steps
// the preceding crash left unreported. It never decides whether a step is allowed.
type builder struct {
	design   *design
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
	applied    op.Number
	start, end op.Offset
}

const noCrash = -1

// buildSteps converts the trace events of p into the steps that TLC validates.
func buildSteps(d *design, p Piece, log *partitionLog) []step {
	b := &builder{design: d, piece: p, log: log, replicas: make([]replicaState, p.Replicas+1)}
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

// addCrash adds the step for a crash or a Shutdown. A crash of a replica that is already down adds no
// step. If it is a power loss, though, the earlier ProcessCrash step becomes a PowerLoss, because the
// disk has now lost its unsynced writes.
func (b *builder) addCrash(r *replicaState, l Line) {
	switch {
	case r.running || l.Action == Shutdown:
		r.running, r.crash, r.shutDown = false, len(b.steps), l.Action == Shutdown
		b.add(step{Line: l})
	case l.Action == PowerLoss && r.crash != noCrash && !r.shutDown:
		b.steps[r.crash].Action = PowerLoss
	}
}

// booted updates the replica's tracked state from a Boot event. Call it only after inferring the
// unreported steps that the Boot implies, because that needs the state from before the Boot.
func (r *replicaState) booted(boot Line) {
	r.running, r.hasState, r.crash = true, true, noCrash
	r.dataDir, r.generation = boot.Key, boot.Generation
}

// switchedDir reports whether a Boot opens a different data directory than the replica used when it
// crashed. If so, the replica committed a snapshot install but crashed before it reported it.
func (r *replicaState) switchedDir(boot Line) bool {
	return r.crash != noCrash && boot.Key != r.dataDir
}

// bootsFromCopy reports whether a replica's first Boot shows that it copied a snapshot without
// reporting a CopyState event. Only an incarnation after the first can start from a copied snapshot.
func (r *replicaState) bootsFromCopy(boot Line, i op.Incarnation) bool {
	return i > 0 && !r.hasState && r.crash == noCrash && boot.Applied > firstOp
}

// insertBeforeCrash inserts a step just before the crash of a replica that is down.
func (b *builder) insertBeforeCrash(r *replicaState, s step) {
	at := r.crash
	b.steps = slices.Insert(b.steps, at, s)
	for id := range b.replicas {
		if other := &b.replicas[id]; other.crash >= at {
			other.crash++
		}
	}
}

// inferBeforeCrash inserts an inferred step just before the crash of a replica that is down.
func (b *builder) inferBeforeCrash(r *replicaState, e observe.Event) {
	b.insertBeforeCrash(r, inferredAt(b.steps[r.crash].Line, e))
}

// snapshotEvent returns an event of action a for a snapshot that holds the replica state reported in l.
func snapshotEvent(a observe.Action, l Line) observe.Event {
	return observe.Event{Action: a, Op: l.Applied, Generation: l.Generation, Applied: l.Applied, Start: l.Start, End: l.End}
}
