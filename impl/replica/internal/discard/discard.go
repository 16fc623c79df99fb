// Package discard lets a replica free messages before it has applied the op that removes them.
//
// A replica applies ops in log order, but on a full disk it may be unable to reach a removal: an earlier append
// does not fit, or the snapshot that includes the removal does not. If it knows that the removal is committed,
// it discards the messages early. Its storage then starts later than the state of its last applied op:
//
//	      start as of the           start in the storage,
//	      applied op                after the removal            end
//	───────────┼─────── discarded ────────┼──────── stored ────────┤
//
// The replica goes on applying ops with the same results as the others, and does not store an append that lies
// wholly below the removal. Until it has applied the removal, it must not serve reads or snapshots.
//
// The Record of a discard is part of each checkpoint until then. One atomic write therefore records the discard
// and allows the removal of the files. spec/Space.tla specifies these rules.
package discard

import (
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

// Cut is a place among all the messages that a partition has had. Those of earlier generations lie below it.
type Cut struct {
	_          struct{} `cbor:",toarray"`
	Generation op.Generation
	Offset     op.Offset
}

// StartOf returns the place below which a partition in state f has removed every message.
func StartOf(f *engine.Facts) Cut { return Cut{Generation: f.Generation, Offset: f.Start} }

// Below reports whether c precedes o.
func (c Cut) Below(o Cut) bool {
	return c.Generation < o.Generation || c.Generation == o.Generation && c.Offset < o.Offset
}

// Record describes a discard.
type Record struct {
	_ struct{} `cbor:",toarray"`
	// The messages below Cut are removed as of the committed op Op, whose term is Term.
	Cut  Cut
	Op   op.Number
	Term uint64
	// Start is the start as of the last applied op. After a purge it is outdated, and the start is 0.
	Start Cut
	// LookUps has an element for each op that was in the journal, looks a message up by time, precedes Op and is not applied yet.
	// Elements for later ops mean nothing.
	LookUps []LookUp
}

// LookUp is the result of the look-up by time that an auto-commit poll makes when it is applied. The result must be
// the same on every replica, but the timestamps are discarded with the messages.
type LookUp struct {
	_      struct{} `cbor:",toarray"`
	Op     op.Number
	Offset op.Offset
	Found  bool
}

// Find returns the result of the look-up that op n makes.
func (r *Record) Find(n op.Number) (LookUp, error) {
	if i := slices.IndexFunc(r.LookUps, func(l LookUp) bool { return l.Op == n }); i >= 0 {
		return r.LookUps[i], nil
	}
	return LookUp{}, fmt.Errorf("op %d: %w", n, ErrNoLookUp)
}

// ErrNoLookUp means that an op looks a message up by time, but the messages were discarded without its result.
var ErrNoLookUp = errors.New("the timestamps for a look-up by time are discarded")

// Engine is a storage engine that shows the state as of the last applied op, even if it has discarded messages.
type Engine struct {
	engine.Engine
	storage engine.Discarder // nil if the engine does not implement it
	record  *Record          // nil unless messages are discarded
}

// Wrap returns an Engine that has discarded nothing.
func Wrap(e engine.Engine) *Engine {
	storage, _ := e.(engine.Discarder)
	return &Engine{Engine: e, storage: storage}
}

// CanDiscard implements engine.Discarder's method for any engine.
func (e *Engine) CanDiscard() bool { return e.storage != nil && e.storage.CanDiscard() }

// Record returns the discard in progress. It returns nil once the removal is applied.
func (e *Engine) Record() *Record {
	if e.record != nil {
		if f := e.Facts(); !StartOf(&f).Below(e.record.Cut) {
			e.record = nil
		}
	}
	return e.record
}

// Restore continues the discard that the checkpoint records. r may be nil.
func (e *Engine) Restore(r *Record) error {
	if r != nil && e.storage == nil {
		return fmt.Errorf("the checkpoint records a discard up to op %d, which this storage engine does not support", r.Op)
	}
	e.record = r
	return nil
}

// Discard begins or extends a discard, and sets r.Start. CanDiscard must be true. The caller must make a checkpoint
// durable before it applies the next op.
func (e *Engine) Discard(r Record) {
	f := e.Facts()
	r.Start, e.record = StartOf(&f), &r
	e.advanceStorage(f.Start)
}

// advanceStorage moves the start in the storage up to the given offset or to the cut, as far as there are messages.
func (e *Engine) advanceStorage(start op.Offset) {
	f := e.Engine.Facts()
	if cut := e.record.Cut; cut.Generation > f.Generation {
		start = f.End
	} else {
		start = max(start, min(cut.Offset, f.End))
	}
	e.storage.Discard(start)
}

// Facts implements engine.Engine.
func (e *Engine) Facts() engine.Facts {
	f := e.Engine.Facts()
	switch r := e.record; {
	case r == nil:
	case r.Start.Generation == f.Generation:
		f.Start = r.Start.Offset
	default:
		f.Start = 0
	}
	return f
}

// Stores reports whether Apply would write the messages of an effect.
func (e *Engine) Stores(eff *engine.Effect) bool {
	r := e.Record()
	if eff.Kind != engine.Append || r == nil {
		return eff.Kind == engine.Append
	}
	f := e.Engine.Facts()
	return r.Cut.Below(Cut{Generation: f.Generation, Offset: f.End + op.Offset(len(eff.Payloads))})
}

// Apply implements engine.Engine.
func (e *Engine) Apply(n op.Number, eff engine.Effect) (err error) {
	if e.Record() == nil {
		return e.Engine.Apply(n, eff)
	}
	f := e.Facts()
	switch {
	case eff.Kind == engine.Append && !e.Stores(&eff):
		err = e.storage.Skip(n, eff)
	case eff.Kind == engine.Advance: // the storage may start later already
		err = e.Engine.Apply(n, engine.Effect{})
	default:
		err = e.Engine.Apply(n, eff)
	}
	if err != nil {
		return err
	}
	f.Take(n, eff)
	e.record.Start = StartOf(&f)
	e.advanceStorage(f.Start)
	return nil
}

// FirstAt implements engine.Engine. During a discard, it serves only the op that is being applied, and returns no timestamp.
func (e *Engine) FirstAt(ts op.Timestamp) (op.Offset, op.Timestamp, bool, error) {
	r := e.Record()
	if r == nil {
		return e.Engine.FirstAt(ts)
	}
	l, err := r.Find(e.Engine.Facts().Applied + 1)
	return l.Offset, 0, l.Found, err
}

// FirstStored is FirstAt among the messages that are not discarded.
func (e *Engine) FirstStored(ts op.Timestamp) (op.Offset, op.Timestamp, bool, error) {
	return e.Engine.FirstAt(ts)
}
