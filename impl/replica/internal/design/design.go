// Package design holds everything in which the three purge designs differ
// (docs/purge.md). Each design is one file:
//
//	ordered.go      A purge is an op of the log, so every replica purges at the
//	                same op. Offsets restart at 0.
//	inplace.go      A variant of ordered that deletes the files of one directory.
//	resetrecord.go  Each replica purges on its own when it learns of the intent, up
//	                to the end of its own journal. Offsets restart at 0.
//	advance.go      A purge deletes all records, like any other deletion. Offsets
//	                continue.
//
// A Design is stateless: it selects a storage engine, a few traits and the steps of
// a purge. A Purger (purger.go) runs those steps for one replica. It tracks the
// purge intents that the metadata plane has committed, the clients that wait for
// them and the purge in progress, and it acts on the replica only through Host.
//
//	intent ─ Learn ─ Reconcile ─┬─ ordered: propose, commit, Apply ─┬─ Step ... ─ Answer
//	                            └─ reset-record: start at once ─────┘
package design

import (
	"purgelab/impl/observe"
	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

// Design is one way to purge a partition.
type Design struct {
	Traits
	// Storage is the engine of a replica that configures none.
	Storage engine.Factory
	steps   steps
}

// Traits are the flags in which the purge designs differ for the rest of the replica, such as
// whether a purge is an op in the log and how a replica recovers from lost writes.
type Traits struct {
	// UsesIntents is true if purges are numbered by the metadata plane.
	UsesIntents bool
	// LogsPurges is true if a purge is an op of the log. Replicas that applied the
	// same ops then have the same state, and a purge marker must match the log.
	LogsPurges bool
	// Rejoins is true if a replica that may have lost acknowledged writes rejoins
	// the group as a new member. Otherwise it refuses to start, or, after a power
	// loss under a policy that does not fsync, it restarts its op numbers.
	Rejoins bool
	// TracesPending is true if the specification of the design models ops before
	// they commit, so that journal writes and held requests are trace events.
	TracesPending bool
	// Erases is true if a purge deletes the messages before its op counts as applied,
	// so that reads must wait for it.
	Erases bool
}

// steps are the methods in which the purge designs differ. Each is documented at the Purger method
// that calls it.
type steps interface {
	admit(p *Purger, req *op.Request) Admission
	reconcile(p *Purger, h Host)
	route(p *Purger, n op.Number, req *op.Request) Route
	step(p *Purger, h Host) (Progress, error)
	cleaning(p *Purger) bool
	canServe(p *Purger) bool
	canCheckpoint(p *Purger) bool
	describeBoot(p *Purger, e *observe.Event, found *engine.Report, journalEnd op.Number)
}
