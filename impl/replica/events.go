package replica

import (
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/session"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/journal"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// This file builds trace events. docs/traces.md describes their fields.

// tracer passes a replica's trace events to Config.Sink.
type tracer struct {
	cfg *Config
	out *outbox       // for the time
	eng engine.Engine // nil while the replica copies its base, and so has no state

	synced entryID // the last entry that a JournalSync has reported
}

func (t *tracer) on() bool { return t.cfg.Sink != nil }

// emit adds the replica's identity and state to a trace event, and passes it on.
func (t *tracer) emit(e observe.Event) {
	if !t.on() {
		return
	}
	var f engine.Facts
	if t.eng != nil {
		f = t.eng.Facts()
	}
	t.emitIn(&f, e)
}

// emitIn is emit for an event after which the replica's state was f.
func (t *tracer) emitIn(f *engine.Facts, e observe.Event) { t.cfg.Sink.Observe(t.complete(f, e)) }

// complete adds the replica's identity and its state f to an event.
func (t *tracer) complete(f *engine.Facts, e observe.Event) observe.Event {
	e.Time, e.Replica, e.Partition = t.out.now, t.cfg.ID, t.cfg.Partition
	if t.cfg.Base != nil {
		e.Incarnation = t.cfg.Incarnation
	}
	e.Applied, e.Start, e.End = f.Applied, f.Start, f.End
	// Reclaim names the generation that it removed, which may be 0.
	if e.Generation == 0 && e.Action != observe.Reclaim {
		e.Generation = f.Generation
	}
	return e
}

// journalSync reports how far the journal is durable, if that has changed. It must precede the acknowledgements that rely on it.
func (t *tracer) journalSync(ops *opLog) {
	sink, wanted := t.cfg.Sink.(observe.JournalSink)
	if !wanted {
		return
	}
	index := ops.jr.Synced()
	term, err := ops.jr.Term(index) // fails if the entry is compacted, and so long committed
	if last := (entryID{uint64(index), term}); err == nil && index > journal.Bootstrap && last != t.synced {
		t.synced = last
		sink.ObserveJournal(t.complete(&engine.Facts{}, observe.Event{Action: observe.JournalSync, Op: ops.opOf(index), Term: term}))
	}
}

// skip reports that the journal now continues after the op at its gap's end.
func (t *tracer) skip(ops *opLog) {
	if sink, wanted := t.cfg.Sink.(observe.JournalSink); wanted {
		f := t.eng.Facts()
		sink.ObserveJournal(t.complete(&f, observe.Event{Action: observe.Skip, Op: ops.opOf(ops.jr.First() - 1)}))
	}
}

// incarnation emits the event for the start of an incarnation, which inherits the ops up to last.
func (t *tracer) incarnation(s *incarnationStart, last op.Number) {
	kind := ""
	if s.Incarnation == t.cfg.Incarnation && t.cfg.Base.Forced {
		kind = "forced"
	}
	t.emit(observe.Event{Action: observe.NewIncarnation, Kind: kind, Op: last, Count: int(s.Incarnation), Key: s.Agreed.String()})
}

func (t *tracer) commit(e *raftlog.Entry, c *command) {
	if t.on() {
		ev := requestEvent(observe.Commit, &c.Request)
		ev.Op, ev.Term = e.Op, e.Term
		ev.Request = describeRequest(e.Op, &c.Request)
		ev.Request.Incarnation = t.eng.Facts().Incarnation
		t.emit(ev)
	}
}

// describeRequest returns what requestEvent omits of the request of op n.
func describeRequest(n op.Number, q *op.Request) (r observe.Request) {
	switch {
	case q.Kind == op.Register:
		return observe.Request{Does: observe.Register, Session: uint64(op.NewSession(q.Incarnation, n))}
	case session.Idempotent(q):
		b := q.Batch
		return observe.Request{Producer: true, Session: uint64(b.Producer), Epoch: int(b.Epoch), Sequence: int64(b.Sequence), Resume: b.Resume}
	case q.Session != 0:
		r.Session, r.Sequence, r.Digest = uint64(q.Session), int64(q.Sequence), uint32(session.Fingerprint(q))
	}
	pollsAt := q.Kind == op.Poll && q.Strategy == op.AtOffset
	if !q.Bare && (pollsAt || q.Kind == op.StoreBookmark || q.Kind == op.DeleteRecords) {
		r.At = observe.Position{Position: q.At, Set: true}
	}
	if q.Expected != nil && (q.Kind == op.DeleteRecords || q.Kind == op.Purge) {
		r.Expected = observe.Position{Position: *q.Expected, Set: true}
	}
	if q.Kind == op.Poll {
		r.Does, r.Key, r.Strategy, r.Reset, r.Max = observe.Poll, q.Key.String(), q.Strategy.String(), q.Reset.String(), q.Max
	}
	if pollsAt {
		r.Offset = q.At.Offset
	}
	return r
}

// answer emits the trace event for the reply that the client of a read got.
func (t *tracer) answer(req *op.Request, reply *op.Reply) {
	if !t.on() {
		return
	}
	ev := observe.Event{Action: observe.Answer, Kind: req.Kind.String(), Offset: reply.Position.Offset, Count: int(reply.Count)}
	if req.Kind == op.GetBookmark || req.Kind == op.Poll && req.Strategy == op.Next {
		ev.Key = req.Key.String()
	}
	if reply.Code != op.OK {
		ev.Kind = reply.Code.String()
	} else if (req.Kind == op.GetBookmark || req.Kind == op.ListOffsets) && !reply.Found {
		ev.Offset = -1
	}
	t.emit(ev)
}

// requestEvent returns a trace event that describes what a client's request asks for, before its
// effect is decided.
func requestEvent(action observe.Action, q *op.Request) observe.Event {
	ev := observe.Event{Action: action, Kind: "other", Asks: q.Kind}
	switch q.Kind {
	case op.Append:
		ev.Kind, ev.Count = "append", len(q.Payloads)
	case op.StoreBookmark:
		ev.Kind, ev.Key, ev.Offset = "store", q.Key.String(), q.At.Offset
	case op.DeleteBookmark:
		ev.Kind, ev.Key = "delete", q.Key.String()
	case op.DeleteRecords:
		ev.Kind, ev.Offset = "advance", q.At.Offset
	case op.Purge:
		if ev.Kind, ev.Generation = "purge", q.Intent; q.Intent == 0 {
			ev.Kind, ev.Offset = "advance", -1 // a deletion of all records
		}
	}
	return ev
}

// effectEvent returns a trace event that describes the effect of op n. base is the offset of the
// first appended message.
func effectEvent(action observe.Action, n op.Number, eff *engine.Effect, base op.Offset) observe.Event {
	ev := observe.Event{Action: action, Op: n, Kind: "other"}
	switch eff.Kind {
	case engine.Append:
		ev.Kind, ev.Offset, ev.Count = "append", base, len(eff.Payloads)
	case engine.Store:
		ev.Kind, ev.Key, ev.Offset = "store", eff.Key.String(), eff.Position.Offset
	case engine.Delete:
		ev.Kind, ev.Key = "delete", eff.Key.String()
	case engine.Advance:
		ev.Kind, ev.Offset = "advance", eff.Start
	case engine.Settle:
		ev.Generation = eff.Settled
	}
	return ev
}

func refusalEvent(reason transfer.Reason) observe.Event {
	return observe.Event{Action: observe.RefuseTransfer, Kind: string(reason)}
}
