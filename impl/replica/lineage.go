package replica

import (
	"fmt"
	"sort"

	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/replica/internal/rules"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/journal"
	"purgelab/model/op"
)

// A new incarnation inherits one log of the previous incarnation, its base. Raft indexes
// restart, but the applied state stays, so op numbers count on across incarnations:
//
//	raft index in incarnation 1   2 .. B1
//	raft index in incarnation 2            2    .. B2
//	op number                     2 .. B1  B1+1 .. B1+B2-1
//
// Consensus and the journal use raft indexes. Everything else uses op numbers, so no number
// on an engine's disk is used twice. Ops that were lost with the previous incarnation cannot
// be confused with new ones, because every replica copies the whole base from the one machine
// that the metadata plane chose. In the first incarnation the two numberings are equal.

// lineage tracks the ops that the partition's current incarnation took over from earlier ones. It
// also converts between Raft indexes, which restart in each incarnation, and op numbers, which
// continue across incarnations.
type lineage struct {
	own   op.Incarnation   // of this replica
	spans []datadir.Span   // of the base, one per earlier incarnation
	base  *journal.Journal // ops of the base; nil if there are none
	shift op.Number        // op number minus raft index

	// As of the last applied op.
	current   op.Incarnation     // the incarnation that wrote that op
	starts    []incarnationStart // one per span that is completely applied
	agreed    *op.Position       // Agreed of the next element of starts; nil until known
	announced bool               // the start of this replica's own incarnation was traced
}

// incarnationStart records which messages an incarnation is sure to share with the previous one:
// those before the position in the field Agreed. The replica that supplied the old log knew them to
// be committed.
type incarnationStart struct {
	_           struct{} `cbor:",toarray"`
	Incarnation op.Incarnation
	Agreed      op.Position
}

// baseLast returns the number of the last op that earlier incarnations wrote. If there are none, it
// returns 1, the placeholder op with which every log begins.
func (l *lineage) baseLast() op.Number { return journal.Bootstrap + l.shift }

// opOf converts a Raft index to an op number. They differ because Raft indexes restart in each
// incarnation, while op numbers continue.
func (l *lineage) opOf(index op.Number) op.Number { return index + l.shift }

// indexOf converts an op number, which continues across incarnations, to a Raft index, which
// restarts in each. Ops of earlier incarnations are not in the current Raft log, and all map to the
// placeholder index 1.
func (l *lineage) indexOf(n op.Number) op.Number { return max(n, l.baseLast()) - l.shift }

// restore loads the history of incarnations from a checkpoint. The first argument has one element
// for each change of incarnation up to the checkpoint's last op.
func (l *lineage) restore(starts []incarnationStart, agreed *op.Position) {
	l.starts, l.agreed = starts, agreed
	if len(starts) > 0 {
		l.current = starts[len(starts)-1].Incarnation
	}
}

// stillValid reports whether position p, possibly from an earlier incarnation, still names the same
// message. g is the current generation. The message must have survived every change of incarnation
// since p, with no purge in between. No message survives of an incarnation that was skipped, because its
// successor continued from an older log.
func (l *lineage) stillValid(p op.Position, g op.Generation) bool {
	first := l.current
	if len(l.spans) > 0 {
		first = l.spans[0].Incarnation
	}
	if p.Generation != g || p.Incarnation > l.current || p.Incarnation < first {
		return false
	}
	for _, s := range l.starts {
		skipped := s.Agreed.Incarnation < p.Incarnation
		if s.Incarnation > p.Incarnation && (skipped || s.Agreed.Generation != p.Generation || s.Agreed.Offset <= p.Offset) {
			return false
		}
	}
	return true
}

// EndOf returns the offset up to which the current generation still has the messages of the earlier
// incarnation i. It returns false until the replica has applied the log that it inherited.
func (r *Replica) EndOf(i op.Incarnation) (op.Offset, bool) {
	m := r.member()
	if m == nil || m.ops.current != m.ops.own {
		return 0, false
	}
	f := m.eng.Facts()
	return op.Offset(sort.Search(int(f.End), func(offset int) bool {
		return !m.ops.stillValid(op.Position{Incarnation: i, Generation: f.Generation, Offset: op.Offset(offset)}, f.Generation)
	})), true
}

// open loads the log that the incarnation has inherited from the previous one.
func (l *lineage) open(dir *datadir.Dir) error {
	spans, complete, err := dir.ReadBase()
	if err != nil {
		return err
	}
	if !complete {
		return fmt.Errorf("%s: the base record is missing", dir.Path)
	}
	l.spans, l.shift, l.current = spans, datadir.Shift(spans), spans[0].Incarnation
	if l.shift > 0 {
		l.base, err = dir.OpenBaseLog(spans)
	}
	return err
}

// advanceLineage tracks the current incarnation while the replica replays the logs of earlier ones.
// When replay reaches the end of one incarnation's ops, it switches to the next, and records which
// messages the two are sure to share.
func (l *opLog) advanceLineage(eng engine.Engine, trace *tracer) {
	for k := len(l.starts); k < len(l.spans); k++ {
		s, f := l.spans[k], eng.Facts()
		if l.agreed == nil && l.applied >= s.Agreed {
			l.agreed = &op.Position{Incarnation: s.Incarnation, Generation: f.Generation, Offset: f.End}
		}
		if l.applied < s.Last {
			return
		}
		next := l.own
		if k+1 < len(l.spans) {
			next = l.spans[k+1].Incarnation
		}
		l.starts = append(l.starts, incarnationStart{Incarnation: next, Agreed: *l.agreed})
		l.current, l.agreed = next, nil
		if s.Last < l.baseLast() {
			trace.incarnation(&l.starts[k], l.applied)
		}
	}
}

// announceIncarnation emits the NewIncarnation trace event if op n is the first op committed in
// this incarnation. The event must wait for a commit, because only that proves that a majority has
// copied the previous incarnation's log. Directly preceding incarnations that never committed an op
// get their events now too.
func (l *opLog) announceIncarnation(n op.Number, trace *tracer) {
	if l.announced || n <= l.baseLast() {
		return
	}
	l.announced = true
	for k := range l.spans {
		if l.spans[k].Last == l.baseLast() {
			trace.incarnation(&l.starts[k], l.applied)
		}
	}
}

// traceStartsAtSnapshot emits the NewIncarnation trace event if the replica starts from a snapshot that
// ends at an earlier incarnation's last op. Applying that op normally emits the event, but this replica
// never applies it. Another replica may have emitted the event too, so it may be a duplicate.
func (l *opLog) traceStartsAtSnapshot(trace *tracer) {
	for k := range l.starts {
		if last := l.spans[k].Last; last == l.applied && last < l.baseLast() {
			trace.incarnation(&l.starts[k], l.applied)
		}
	}
}

// inheritedEngine wraps the storage engine so that replaying an earlier incarnation's ops gives the
// same results as it did originally. The engine labels all its data with the replica's incarnation.
// The wrapper substitutes the incarnation whose ops are being applied.
type inheritedEngine struct {
	engine.Engine
	lineage *lineage
}

// Facts returns the storage engine's summary of the partition, such as its offsets and generation,
// with Incarnation set to the incarnation that wrote the last applied op.
func (e *inheritedEngine) Facts() engine.Facts {
	f := e.Engine.Facts()
	f.Incarnation = e.lineage.current
	return f
}

// Bookmark returns the bookmark of consumer k. It labels the position with the incarnation of the
// last applied op, so that replaying an earlier incarnation's ops gives the original results.
func (e *inheritedEngine) Bookmark(k op.Key) (op.Position, bool) {
	p, ok := e.Engine.Bookmark(k)
	if ok {
		p.Incarnation = e.lineage.current
	}
	return p, ok
}

// Bookmarks returns all bookmarks. It labels their positions with the incarnation of the last
// applied op, so that replaying an earlier incarnation's ops gives the original results.
func (e *inheritedEngine) Bookmarks() []engine.BookmarkEntry {
	all := e.Engine.Bookmarks()
	for i := range all {
		all[i].Position.Incarnation = e.lineage.current
	}
	return all
}

// Apply passes the effect of op n to the wrapped storage engine. The engine stores data under a
// single incarnation, the replica's. A bookmark from an earlier incarnation's op is therefore
// relabelled with that one first.
func (e *inheritedEngine) Apply(n op.Number, eff engine.Effect) error {
	if eff.Kind == engine.Store {
		eff.Position.Incarnation = e.lineage.own
	}
	return e.Engine.Apply(n, eff)
}

var _ rules.Inherited = (*inheritedEngine)(nil)

// StillValid reports whether position p, which may be from an earlier incarnation, still names the
// same message.
func (e *inheritedEngine) StillValid(p op.Position) bool {
	return e.lineage.stillValid(p, e.Facts().Generation)
}
