package traces

import (
	"sort"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// This file builds the steps of a local piece: the events of one replica, without crashes of
// a replica that is already down, and with the durable steps that a crash left unreported.

// localState is what the trace events read so far show of one replica's disk.
type localState struct {
	checkpoint   op.Number
	firstSegment op.Offset     // the base offset of the first segment
	marker       purgeMarker   // under ordered
	reset        resetProgress // under reset-record
	staged       stagedSnapshot
	manifests    int       // the StageManifest events so far
	known        op.Number // the last op that the specification has received

	materialized map[op.Number][]int // by op: the indexes of its Materialize events in the piece
}

// purgeMarker is the on-disk record of a purge's progress in the purge design "ordered". Its field
// kind holds the progress, such as "begun" or "complete"; bootKinds lists the values.
type purgeMarker struct {
	kind string
	op   op.Number
}

// stagedSnapshot is a snapshot that the replica is receiving. Its op is 0 if there is none.
type stagedSnapshot struct {
	op         op.Number
	generation op.Generation
	complete   bool
}

func (b *builder) addLocalEvents() {
	b.local = localState{known: firstOp, reset: resetProgress{stage: stageNone}, materialized: map[op.Number][]int{}}
	for i, l := range b.piece.Lines {
		if l.Action == Materialize {
			b.local.materialized[l.Op] = append(b.local.materialized[l.Op], i)
		}
	}
	for i, l := range b.piece.Lines {
		b.addLocal(&b.replicas[b.piece.Replica], i, l)
	}
}

// addLocal converts event i of one replica's trace into zero or more steps, and appends them to
// b.steps. TLC later checks those steps against the specification of a single replica.
func (b *builder) addLocal(r *replicaState, i int, l Line) {
	s, disk := step{Line: l}, &b.local
	if isCrash(l.Action) {
		l.Last = disk.reset.journal
		disk.reset.dropHeld()
		b.addCrash(r, l)
		return
	}
	if !b.design.resets && l.Incarnation < b.piece.Incarnation {
		if l.Action != Answer { // the group level decides
			b.add(step{Line: l, ended: true})
		}
		return
	}
	switch l.Action {
	case Boot:
		b.inferFromBoot(r, i, &s.Line)
		r.booted(l)
		disk.checkpoint, disk.firstSegment, disk.marker = l.Applied, l.Offset, purgeMarker{l.Kind, l.Op}
		disk.reset.booted(l)
	case Journal:
		b.add(b.journalSteps(i, l)...)
		return
	case Materialize:
		disk.known = max(disk.known, l.Op)
	case PurgeBegin:
		disk.known, disk.marker = max(disk.known, l.Op), purgeMarker{"begun", l.Op}
	case PurgeDuplicate:
		disk.known, s.requested = max(disk.known, l.Op), b.ownLog().commits[l.Op].Generation
	case PurgeComplete:
		if !b.design.resets {
			disk.checkpoint, disk.marker = l.Op, purgeMarker{"complete", l.Op}
		}
	case Checkpoint:
		disk.checkpoint = l.Op
	case observe.Discard:
		b.supplyRemoval(l)
	case Reclaim:
		disk.firstSegment = l.Offset
	case CopyState:
		b.supplyOps(l.Applied, l)
		r.hasState = true
	case StageManifest:
		if r.running || b.design.resets { // otherwise the event is part of a CopyState
			b.addManifest(r, l)
		}
		return
	case RefuseTransfer:
		// The replica is still fetching the state that it starts from. If it has discarded an earlier
		// state, it reports no applied op, and its Rejoin follows only after the fetch.
		if l.Incarnation > 0 && (!r.hasState || !r.running && l.Applied == 0) {
			return
		}
	case StageState:
		disk.staged.complete = true
	case DropTransfer:
		disk.staged.op = 0
	case CommitInstall:
		disk.staged.op, r.dataDir = 0, l.Key
	}
	steps := []step{s}
	if b.design.resets {
		if steps = disk.trackReset(s); steps == nil {
			return
		}
	}
	if r.running {
		r.update(l.Event)
	}
	b.add(steps...)
}

// update copies the number of the last applied op and the log's offsets from a trace event into r.
// It copies the generation only from an event that completes a purge or a snapshot install, because
// no other event changes it. Some other events carry a purge's target generation in the same field.
func (r *replicaState) update(e observe.Event) {
	r.applied, r.start, r.end = e.Applied, e.Start, e.End
	if e.Action == PurgeComplete || e.Action == ResetRecord || e.Action == CommitInstall {
		r.generation = e.Generation
	}
}

// event makes up a trace event for an action that the replica must have taken but did not record,
// for example just before a crash. The event has op number n and generation g, and the replica's
// current applied op and offsets.
func (r *replicaState) event(a observe.Action, n op.Number, g op.Generation) observe.Event {
	return observe.Event{Action: a, Op: n, Generation: g, Applied: r.applied, Start: r.start, End: r.end}
}

// ownLog returns the committed log of the incarnation whose events are being validated.
func (b *builder) ownLog() *incarnationLog { return b.log.of(b.piece.Incarnation) }

// inferFromBoot fills gaps in a replica's trace when the replica restarts. The Boot event at index i
// reports the state recovered from disk. If that state shows actions that the trace did not record,
// inferFromBoot adds them to the steps that TLC will validate.
func (b *builder) inferFromBoot(r *replicaState, i int, boot *Line) {
	switch {
	case !b.design.resets && r.bootsFromCopy(*boot, b.piece.Incarnation):
		b.supplyOps(boot.Applied, *boot)
		b.add(inferredAt(*boot, snapshotEvent(CopyState, *boot)))
	case r.switchedDir(*boot):
		b.inferInstall(r)
	case r.crash != noCrash:
		b.inferDurableSteps(r, i, boot)
		return
	}
	// Only the Boot shows where the segments of a snapshot begin.
	if n := len(b.steps); n > 0 && (b.steps[n-1].Action == CommitInstall || b.steps[n-1].Action == CopyState) {
		b.steps[n-1].Offset = boot.Offset
	}
}

// inferDurableSteps handles writes that reached a replica's disk just before a crash, too late to be
// recorded in the trace. It deduces them from the state that the replica reports at restart, and
// inserts their steps before the crash. It also annotates the crash with how much data survived.
func (b *builder) inferDurableSteps(r *replicaState, i int, boot *Line) {
	disk := &b.local
	if b.design.resets {
		b.inferReset(r, i, *boot)
	} else {
		b.inferMarker(r, *boot)
	}
	// The disk can hold the effect of one op after the last reported one. The op's Materialize
	// event after the Boot gives that effect. Without such an event, boot.Front is not checked.
	if boot.Front == r.applied+1 && boot.Applied <= r.applied && boot.Front != boot.Op {
		if e, ok := b.nextMaterialize(boot.Front, i); ok {
			b.inferBeforeCrash(r, e)
			r.update(e)
		} else {
			boot.Front = 0
		}
	}
	if boot.Applied > disk.checkpoint && (b.design.resets || boot.Generation == r.generation) {
		b.inferBeforeCrash(r, r.event(Checkpoint, boot.Applied, r.generation))
	}
	if boot.Offset > disk.firstSegment {
		e := r.event(Reclaim, 0, 0)
		e.Offset = boot.Offset
		b.inferBeforeCrash(r, e)
	}
	b.steps[r.crash].Front, b.steps[r.crash].Offset = boot.Front, boot.Offset
}

// inferMarker handles a replica that began or completed a purge but crashed before it recorded that
// in the trace. In the design "ordered", a purge keeps its progress on disk, and the replica reports
// that progress at restart. inferMarker uses the report to insert the missing step before the crash.
func (b *builder) inferMarker(r *replicaState, boot Line) {
	begun := b.local.marker == purgeMarker{"begun", boot.Op}
	g := b.ownLog().commits[boot.Op].Generation
	// A boot that resumes a purge in place may take its remaining steps and crash before it reports any.
	switched := b.inPlace && boot.Kind != "none" && boot.Applied == boot.Op
	if !begun && boot.Op == r.applied+1 && (boot.Kind == "begun" || switched) {
		b.inferBeforeCrash(r, r.event(PurgeBegin, boot.Op, g))
		begun, b.local.known = switched, max(b.local.known, boot.Op)
	}
	if begun && switched {
		b.inferBeforeCrash(r, r.event(PurgeSwitch, boot.Op, g))
		b.local.checkpoint = boot.Op
	}
	if begun && boot.Kind == "complete" {
		b.inferBeforeCrash(r, observe.Event{Action: PurgeComplete, Op: boot.Op, Generation: boot.Generation, Applied: boot.Op})
		b.local.checkpoint = boot.Op
	}
}

// nextMaterialize returns the first event after event i in which the replica applies op n.
func (b *builder) nextMaterialize(n op.Number, i int) (observe.Event, bool) {
	indexes := b.local.materialized[n]
	if k := sort.SearchInts(indexes, i); k < len(indexes) {
		return b.piece.Lines[indexes[k]].Event, true
	}
	return observe.Event{}, false
}

// supplyOps extends the specification's log up to op n, for a replica that received those ops in a
// snapshot instead of applying them. For each op, it inserts into the trace the TLA+ action
// CommitElsewhere, in which the other replicas commit an op. It stops at the end of the committed
// log, so TLC rejects a snapshot that claims later ops.
func (b *builder) supplyOps(n op.Number, at Line) {
	log := b.ownLog()
	for n = min(n, log.last()); b.local.known < n; {
		b.local.known++
		// The module does not read the key, but TraceKeys must contain it.
		s := inferredAt(at, observe.Event{Action: CommitElsewhere, Op: b.local.known, Key: log.effects[b.local.known].Key})
		s.reads = words("op")
		b.add(s)
	}
}

// addManifest handles the trace event StageManifest, with which a replica begins to receive a
// snapshot. It appends the event to the steps that TLC will validate. If a snapshot is already partly
// received, it first appends a step that drops it, so that a resumed transfer counts as a new one.
func (b *builder) addManifest(r *replicaState, l Line) {
	s, disk := step{Line: l}, &b.local
	disk.manifests++
	if b.design.resets {
		s.Offset = op.Offset(disk.manifests) // the index of the snapshot's ops in TraceLogs
		for _, e := range b.log.snapshotEffects(l) {
			s.keys = append(s.keys, e.Key)
		}
	} else {
		b.supplyOps(l.Op, l)
	}
	if disk.staged.op != 0 {
		b.add(inferredAt(l, r.event(DropTransfer, disk.staged.op, r.generation)))
	}
	disk.staged = stagedSnapshot{op: l.Op, generation: l.Generation}
	b.add(s)
}

// inferInstall handles a replica that installed a snapshot but crashed before it recorded that in the
// trace. It replaces the crash in the trace with the missing CommitInstall step. The crash is not
// needed: in the specification, an install also stops the replica and leaves all its data durable.
func (b *builder) inferInstall(r *replicaState) {
	staged := b.local.staged
	if !staged.complete {
		b.inferBeforeCrash(r, r.event(StageState, staged.op, r.generation))
	}
	b.steps[r.crash] = inferredAt(b.steps[r.crash].Line, observe.Event{Action: CommitInstall, Op: staged.op, Generation: staged.generation})
	b.local.staged = stagedSnapshot{}
}
