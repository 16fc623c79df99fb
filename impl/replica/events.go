package replica

import (
	"cmp"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/journal"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// This file builds trace events. docs/traces.md describes their fields.

// emit adds the replica's identity and state to a trace event, and passes it to Config.Sink.
func (r *Replica) emit(e observe.Event) {
	if r.cfg.Sink != nil {
		f := r.eng.Facts()
		r.emitIn(&f, e)
	}
}

// emitIn is emit for an event after which the replica's state was f.
func (r *Replica) emitIn(f *engine.Facts, e observe.Event) {
	e.Time, e.Replica, e.Partition = r.now, r.cfg.ID, r.cfg.Partition
	if r.cfg.Base != nil {
		e.Incarnation = r.cfg.Incarnation
	}
	e.Applied, e.Start, e.End = f.Applied, f.Start, f.End
	// Reclaim names the generation that it removed, which may be 0.
	if e.Generation == 0 && e.Action != observe.Reclaim {
		e.Generation = f.Generation
	}
	r.cfg.Sink.Observe(e)
}

// emitCopying is like emit, for a replica that is still copying the log inherited from the previous
// incarnation and so has no state to add.
func (r *Replica) emitCopying(e observe.Event) {
	if r.cfg.Sink != nil {
		e.Time, e.Replica, e.Partition, e.Incarnation = r.now, r.cfg.ID, r.cfg.Partition, r.cfg.Incarnation
		r.cfg.Sink.Observe(e)
	}
}

// eventBuffer is an observe.Sink that collects trace events, to be emitted later.
type eventBuffer []observe.Event

// Observe adds trace event e to the buffer.
func (b *eventBuffer) Observe(e observe.Event) { *b = append(*b, e) }

// traceStartup emits trace events for the state that startup found on the disk, and for the steps of
// an interrupted purge that startup completed.
func (r *Replica) traceStartup() {
	if r.cfg.Sink == nil {
		return
	}
	f, found := r.eng.Facts(), &r.report.Engine
	if r.cause.baseSnapshot && f.Applied > journal.Bootstrap {
		r.emit(observe.Event{Action: observe.CopyState, Op: f.Applied})
	}
	e := observe.Event{Action: observe.Boot, Kind: found.Marker.State.String(), Op: f.Boundary, Count: len(r.eng.Bookmarks()), Front: f.Front}
	if f.Pending != nil {
		e.Op = f.Pending.Boundary
	}
	if name := r.dir.Member.DataDir; datadir.FromTransfer(name) {
		e.Key = name
	}
	r.purger.DescribeBoot(&e, found, r.jr.Last())
	before := cmp.Or(found.Resumed, &f)
	r.emitIn(before, e)
	for _, action := range found.Did {
		if action == observe.PurgeComplete {
			before = &f
		}
		r.emitIn(before, observe.Event{Action: action, Op: f.Boundary, Generation: f.Generation})
	}
	if r.cause.baseSnapshot {
		r.traceStartsAtSnapshot()
	}
}

// traceStartsAtSnapshot emits the NewIncarnation trace event if the replica starts from a snapshot that
// ends at an earlier incarnation's last op. Applying that op normally emits the event, but this replica
// never applies it. Another replica may have emitted the event too, so it may be a duplicate.
func (r *Replica) traceStartsAtSnapshot() {
	l := r.lineage
	for k := range l.starts {
		if last := l.spans[k].Last; last == r.applied && last < l.baseLast() {
			r.traceStart(&l.starts[k])
		}
	}
}

// traceJournal emits the trace events for a write of entries to the journal.
func (r *Replica) traceJournal(entries []raftlog.Entry) {
	if r.design.TracesPending && len(entries) > 0 {
		r.emit(observe.Event{Action: observe.Journal, Op: entries[0].Op, Last: r.jr.Last()})
	}
}

// traceHeld emits the trace event for a request that is held back during a purge, or later released
// or refused.
func (r *Replica) traceHeld(action observe.Action, q Request) {
	if r.design.TracesPending {
		r.emit(requestEvent(action, q.Op))
	}
}

func (r *Replica) traceCommit(e *raftlog.Entry, c *command) {
	if r.cfg.Sink != nil {
		ev := requestEvent(observe.Commit, &c.Request)
		ev.Op, ev.Term = e.Op, e.Term
		r.emit(ev)
	}
}

// traceAnswer emits the trace event for the reply that the client of a read got.
func (r *Replica) traceAnswer(req *op.Request, reply *op.Reply) {
	if r.cfg.Sink == nil {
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
	r.emit(ev)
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
