package traces

import (
	"cmp"
	"slices"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// ReplyIndex turns the replies of one partition's replicas into events. A reply that needed no op of its own names none, so
// the index follows the replicas' events, and finds the op that had the effect. The zero value is ready to use.
type ReplyIndex struct {
	appends     map[appended]op.Number
	resets      bool             // replicas have purged on their own, and so may differ in their offsets
	purges      []purgeOp        // in the order of their commits
	incarnation []op.Incarnation // by replica, as in its last event
	latest      int              // the number of the last incarnation that has started
}

// appended is where the first message of an append is on a replica. Replica 0 stands for the last one to apply it.
type appended struct {
	replica    int
	generation op.Generation
	offset     op.Offset
}

// appendAt returns the op that has appended at a replica's position, or 0.
func (x *ReplyIndex) appendAt(replica int, at op.Position) op.Number {
	return cmp.Or(x.appends[appended{replica, at.Generation, at.Offset}], x.appends[appended{0, at.Generation, at.Offset}])
}

type purgeOp struct {
	op         op.Number
	generation op.Generation
}

// Follow takes the next event of a replica.
func (x *ReplyIndex) Follow(e *observe.Event) {
	if e.Replica >= len(x.incarnation) {
		x.incarnation = append(x.incarnation, make([]op.Incarnation, e.Replica+1-len(x.incarnation))...)
	}
	x.incarnation[e.Replica] = e.Incarnation
	switch {
	case e.Action == Materialize && e.Kind == "append":
		if x.appends == nil {
			x.appends = map[appended]op.Number{}
		}
		x.appends[appended{0, e.Generation, e.Offset}] = e.Op
		if x.resets {
			x.appends[appended{e.Replica, e.Generation, e.Offset}] = e.Op
		}
	case e.Action == NewIncarnation && e.Count > x.latest: // it does not inherit the later purges
		x.latest = e.Count
		x.purges = slices.DeleteFunc(x.purges, func(p purgeOp) bool { return p.op > e.Op })
	case e.Action == ResetRecord:
		x.resets = true
	case e.Action == Commit && e.Kind == "purge":
		x.purges = append(x.purges, purgeOp{e.Op, e.Generation})
	}
}

// purgeOf returns the first of the latest committed purges that have generation g or supersede it, or 0.
func (x *ReplyIndex) purgeOf(g op.Generation) (n op.Number) {
	for _, p := range slices.Backward(x.purges) {
		if p.generation < g && n != 0 {
			break
		} else if p.generation >= g {
			n = p.op
		}
	}
	return n
}

// Reply returns the event, without its time and partition, in which a replica answers request q. n is the op that the replica
// names, or 0. A trace has no such event for a read, or for a refusal that leaves no op or asks for a retry.
func (x *ReplyIndex) Reply(replica int, q *op.Request, reply op.Reply, n op.Number) (e observe.Event, traced bool) {
	e = x.event(replica)
	e.Op = n
	switch at := reply.Position; {
	case !q.Mutates(), reply.Code != op.OK && (n == 0 || reply.Code.Retriable()):
		return e, false
	case reply.Code == op.Gone:
		e.Kind, e.Generation, e.Offset, e.Count = Gone, at.Generation, at.Offset, int(reply.Count)
	case reply.Code != op.OK:
		e.Kind = "other"
	case q.Kind == op.Register:
		e.Kind, e.Request.Session = observe.Register, uint64(reply.Session)
	case q.Kind == op.Poll:
		e.Kind, e.Generation, e.Offset, e.Count = observe.Poll, at.Generation, at.Offset, int(reply.Count)
	case q.Kind == op.Append:
		e.Kind, e.Generation, e.Offset, e.Count = "append", at.Generation, at.Offset, len(q.Payloads)
		e.Op = cmp.Or(n, x.appendAt(replica, at))
	case q.Kind == op.StoreBookmark:
		e.Kind, e.Key = "store", q.Key.String()
	case q.Kind == op.DeleteBookmark:
		e.Kind, e.Key = "delete", q.Key.String()
	case q.Kind == op.Purge && q.Intent != 0:
		e.Kind, e.Generation, e.Op = "purge", q.Intent, x.purgeOf(q.Intent)
	default:
		e.Kind, e.Offset = "advance", at.Offset
	}
	return e, true
}

// Promise is Reply for the metadata plane's promise of a purge to generation g.
func (x *ReplyIndex) Promise(replica int, g op.Generation) observe.Event {
	e := x.event(replica)
	e.Kind, e.Generation = Accepted, g
	return e
}

func (x *ReplyIndex) event(replica int) observe.Event {
	e := observe.Event{Replica: replica, Action: Reply}
	if replica < len(x.incarnation) {
		e.Incarnation = x.incarnation[replica]
	}
	return e
}
