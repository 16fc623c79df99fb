package replica

import (
	"fmt"

	"purgelab/impl/engine"
	"purgelab/impl/journal"
	"purgelab/impl/observe"
	"purgelab/impl/raftlog"
	"purgelab/impl/replica/internal/contract"
	"purgelab/impl/replica/internal/datadir"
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

// lineage tracks what the partition's current incarnation inherited from earlier ones, and maps its
// raft indexes to op numbers.
type lineage struct {
	spans []datadir.Span   // of the base, one per earlier incarnation
	base  *journal.Journal // ops of the base; nil if there are none
	shift op.Number        // op number minus raft index

	// As of the last applied op.
	current   op.Incarnation     // the incarnation that wrote that op
	starts    []incarnationStart // one per span that is completely applied
	agreed    *op.Position       // Agreed of the next element of starts; nil until known
	announced bool               // the start of this replica's own incarnation was traced
}

// incarnationStart records how an incarnation began. The messages before position Agreed were known
// to be committed, so the incarnation inherited them unchanged.
type incarnationStart struct {
	_           struct{} `cbor:",toarray"`
	Incarnation op.Incarnation
	Agreed      op.Position
}

// baseLast returns the last op inherited from earlier incarnations, or op 1 if nothing was inherited.
func (l *lineage) baseLast() op.Number { return journal.Bootstrap + l.shift }

// opOf converts a raft index to an op number.
func (l *lineage) opOf(index op.Number) op.Number { return index + l.shift }

// indexOf converts an op number to a raft index. Ops inherited from earlier incarnations map to
// index 1.
func (l *lineage) indexOf(n op.Number) op.Number { return max(n, l.baseLast()) - l.shift }

// restore loads the history of incarnations from a checkpoint. starts lists those that had begun as
// of the checkpoint's last op.
func (l *lineage) restore(starts []incarnationStart, agreed *op.Position) {
	l.starts, l.agreed = starts, agreed
	if len(starts) > 0 {
		l.current = starts[len(starts)-1].Incarnation
	}
}

// stillValid reports whether position p, possibly from an earlier incarnation, still names the same
// message in the current incarnation, whose generation is g. It does if every incarnation after p's
// started in generation g and inherited that message.
func (l *lineage) stillValid(p op.Position, g op.Generation) bool {
	first := l.current
	if len(l.spans) > 0 {
		first = l.spans[0].Incarnation
	}
	if p.Generation != g || p.Incarnation > l.current || p.Incarnation < first {
		return false
	}
	for _, s := range l.starts {
		if s.Incarnation > p.Incarnation && (s.Agreed.Generation != p.Generation || s.Agreed.Offset <= p.Offset) {
			return false
		}
	}
	return true
}

// openBase loads, at startup, the log that this incarnation inherited from the previous one, if any.
func (r *Replica) openBase() error {
	if r.cfg.Base == nil {
		return nil
	}
	spans, complete, err := r.dir.ReadBase()
	if err != nil {
		return err
	}
	if !complete {
		return fmt.Errorf("%s: the base record is missing", r.cfg.Dir)
	}
	l := r.lineage
	l.spans, l.shift, l.current = spans, datadir.Shift(spans), spans[0].Incarnation
	if l.shift > 0 {
		l.base, err = r.dir.OpenBaseLog()
	}
	return err
}

// lastOp returns the number of the last op in this replica's log.
func (r *Replica) lastOp() op.Number { return r.lineage.opOf(r.jr.Last()) }

// entries reads at least one committed entry of the ops in [from, to).
func (r *Replica) entries(from, to op.Number) ([]raftlog.Entry, error) {
	l := r.lineage
	if last := l.baseLast(); from <= last && l.base != nil {
		return l.base.Entries(from, min(to, last+1), applyBytes)
	}
	es, err := r.jr.Entries(from-l.shift, to-l.shift, applyBytes)
	if l.shift > 0 {
		for i := range es {
			es[i].Op += l.shift
		}
	}
	return es, err
}

// advanceLineage tracks which incarnation wrote the ops that are being applied. When the replica
// has applied the last op of an earlier incarnation, it records the start of the next.
func (r *Replica) advanceLineage() {
	l := r.lineage
	for k := len(l.starts); k < len(l.spans); k++ {
		s, f := l.spans[k], r.eng.Facts()
		if l.agreed == nil && r.applied >= s.Agreed {
			l.agreed = &op.Position{Incarnation: s.Incarnation, Generation: f.Generation, Offset: f.End}
		}
		if r.applied < s.Last {
			return
		}
		next := r.cfg.Incarnation
		if k+1 < len(l.spans) {
			next = l.spans[k+1].Incarnation
		}
		l.starts = append(l.starts, incarnationStart{Incarnation: next, Agreed: *l.agreed})
		l.current, l.agreed = next, nil
		if s.Last < l.baseLast() {
			r.traceStart(&l.starts[k])
		}
	}
}

// announceIncarnation emits the NewIncarnation trace event when op n is the first that this
// incarnation committed itself. It waits for that op because only a commit proves that a majority
// has copied the previous incarnation's log. If the incarnations just before this one committed no
// op, it emits their events too.
func (r *Replica) announceIncarnation(n op.Number) {
	l := r.lineage
	if l.announced || n <= l.baseLast() {
		return
	}
	l.announced = true
	for k := range l.spans {
		if l.spans[k].Last == l.baseLast() {
			r.traceStart(&l.starts[k])
		}
	}
}

func (r *Replica) traceStart(s *incarnationStart) {
	kind := ""
	if s.Incarnation == r.cfg.Incarnation && r.cfg.Base.Forced {
		kind = "forced"
	}
	r.emit(observe.Event{Action: "NewIncarnation", Kind: kind, Op: r.applied, Count: int(s.Incarnation), Key: s.Agreed.String()})
}

// inheritedEngine wraps the storage engine of a replica that replays ops of earlier incarnations.
// The engine's files always carry the replica's own incarnation, owner. The wrapper reports instead
// the incarnation that wrote the last applied op.
type inheritedEngine struct {
	engine.Engine
	lineage *lineage
	owner   op.Incarnation
}

// Facts returns the storage engine's summary of the partition, such as its offsets and generation,
// with Incarnation set to the incarnation that wrote the last applied op.
func (e *inheritedEngine) Facts() engine.Facts {
	f := e.Engine.Facts()
	f.Incarnation = e.lineage.current
	return f
}

// Bookmark returns the bookmark of consumer k. The position names the incarnation that wrote the
// last applied op, rather than the one under which the engine stores it.
func (e *inheritedEngine) Bookmark(k op.Key) (op.Position, bool) {
	p, ok := e.Engine.Bookmark(k)
	if ok {
		p.Incarnation = e.lineage.current
	}
	return p, ok
}

// Bookmarks returns all bookmarks. Their positions name the incarnation that wrote the last applied
// op, rather than the one under which the engine stores them.
func (e *inheritedEngine) Bookmarks() []engine.BookmarkEntry {
	all := e.Engine.Bookmarks()
	for i := range all {
		all[i].Position.Incarnation = e.lineage.current
	}
	return all
}

// Apply passes the effect of op n to the wrapped storage engine. If the op stores a bookmark, Apply
// first sets its incarnation to the replica's current one, which all the engine's files carry.
func (e *inheritedEngine) Apply(n op.Number, eff engine.Effect) error {
	if eff.Kind == engine.Store {
		eff.Position.Incarnation = e.owner
	}
	return e.Engine.Apply(n, eff)
}

var _ contract.Inherited = (*inheritedEngine)(nil)

// StillValid reports whether position p, which may be from an earlier incarnation, still names the
// same message.
func (e *inheritedEngine) StillValid(p op.Position) bool {
	return e.lineage.stillValid(p, e.Facts().Generation)
}
