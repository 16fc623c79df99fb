package run

import (
	"cmp"
	"slices"

	"purgelab/impl/observe"
	"purgelab/impl/sim"
	"purgelab/model/op"
	"purgelab/traces"
)

// The simulator reports each reply as it leaves a machine, so a replica cannot keep one out of the trace. A reply
// that needed no op of its own names none, so the tracer finds the op that had the effect.

// effects holds what the tracer knows of one partition's ops.
type effects struct {
	appends     map[appended]op.Number
	resets      bool             // replicas have purged on their own, and so may differ in their offsets
	purges      []purgeOp        // in the order of their commits
	incarnation []op.Incarnation // by replica, as in its last event
}

// appended is where the first message of an append is on a replica. Replica 0 stands for the last one to apply it.
type appended struct {
	replica    int
	generation op.Generation
	offset     op.Offset
}

// appendAt returns the op that has appended at a replica's position, or 0.
func (x *effects) appendAt(replica int, at op.Position) op.Number {
	return cmp.Or(x.appends[appended{replica, at.Generation, at.Offset}], x.appends[appended{0, at.Generation, at.Offset}])
}

type purgeOp struct {
	op         op.Number
	generation op.Generation
}

func (x *effects) follow(e *observe.Event) {
	if e.Replica >= len(x.incarnation) {
		x.incarnation = append(x.incarnation, make([]op.Incarnation, e.Replica+1-len(x.incarnation))...)
	}
	x.incarnation[e.Replica] = e.Incarnation
	switch {
	case e.Action == traces.Materialize && e.Kind == "append":
		if x.appends == nil {
			x.appends = map[appended]op.Number{}
		}
		x.appends[appended{0, e.Generation, e.Offset}] = e.Op
		if x.resets {
			x.appends[appended{e.Replica, e.Generation, e.Offset}] = e.Op
		}
	case e.Action == traces.ResetRecord:
		x.resets = true
	case e.Action == traces.Commit && e.Kind == "purge":
		x.purges = append(x.purges, purgeOp{e.Op, e.Generation})
	}
}

// forgetAbove drops the purges that a new incarnation does not inherit.
func (x *effects) forgetAbove(n op.Number) {
	x.purges = slices.DeleteFunc(x.purges, func(p purgeOp) bool { return p.op > n })
}

// purgeOf returns the first of the latest committed purges that have generation g or supersede it, or 0.
func (x *effects) purgeOf(g op.Generation) (n op.Number) {
	for _, p := range slices.Backward(x.purges) {
		if p.generation < g && n != 0 {
			break
		} else if p.generation >= g {
			n = p.op
		}
	}
	return n
}

// Replied implements sim.ReplySink.
func (t *tracer) Replied(r sim.Reply) {
	if !t.keep {
		return
	}
	x, at := &t.effects[r.Request.Partition], r.Reply.Position
	e := observe.Event{Time: r.Time, Replica: r.Replica, Partition: r.Request.Partition, Action: traces.Reply, Op: r.Op}
	if r.Replica < len(x.incarnation) {
		e.Incarnation = x.incarnation[r.Replica]
	}
	switch q := r.Request; {
	case r.Promise:
		e.Kind, e.Generation = traces.Accepted, q.Intent
	case r.Reply.Code != op.OK && (r.Op == 0 || r.Reply.Code.Retriable()):
		return
	case r.Reply.Code != op.OK:
		e.Kind = "other"
	case q.Kind == op.Append:
		e.Kind, e.Generation, e.Offset, e.Count = "append", at.Generation, at.Offset, len(q.Payloads)
		e.Op = cmp.Or(r.Op, x.appendAt(r.Replica, at))
	case q.Kind == op.StoreBookmark:
		e.Kind, e.Key = "store", q.Key.String()
	case q.Kind == op.DeleteBookmark:
		e.Kind, e.Key = "delete", q.Key.String()
	case q.Kind == op.Purge && q.Intent != 0:
		e.Kind, e.Generation, e.Op = "purge", q.Intent, x.purgeOf(q.Intent)
	default:
		e.Kind, e.Offset = "advance", at.Offset
	}
	t.events = append(t.events, e)
}
