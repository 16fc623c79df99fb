// Package observe defines the events with which a replica reports its steps to traces, invariant
// checkers and reports. Observers only read and use no randomness, so they do not affect a run.
package observe

import "purgelab/model/op"

// Event is one step of one replica. Unused fields are zero. All integers outside Request stay below
// 2^31, because TLC's integers have 32 bits.
type Event struct {
	Time      int64        `json:"t"`         // simulated milliseconds
	Replica   int          `json:"replica"`   // 1-based
	Partition op.Partition `json:"partition"` // 0-based
	Action    Action       `json:"action"`
	// Incarnation is set if the replica continues an earlier incarnation. Op numbers then keep
	// counting across incarnations.
	Incarnation op.Incarnation `json:"incarnation,omitempty"`

	Op         op.Number     `json:"op,omitempty"`   // the op concerned
	Term       uint64        `json:"term,omitempty"` // its term
	Kind       string        `json:"kind,omitempty"` // append, store, delete, advance, purge, other
	Generation op.Generation `json:"gen,omitempty"`  // after the step, or the purge's target
	Key        string        `json:"key,omitempty"`
	Offset     op.Offset     `json:"offset"` // bookmark value, cutoff, or base offset; -1 if a read found none
	Count      int           `json:"count,omitempty"`
	// Asks is the kind of request that a Commit carries, or 0. Traces have Kind and Request instead.
	Asks    op.Kind `json:"-"`
	Request Request `json:"request,omitzero"` // of a Commit; the Reply to a registration has its Session

	// In a Boot, Front is the highest op with data on disk, Last is the journal's last op, and
	// Resetting is the generation of an unfinished reset. A journal write also sets Last.
	Front     op.Number     `json:"front,omitempty"`
	Last      op.Number     `json:"last,omitempty"`
	Resetting op.Generation `json:"resetting,omitempty"`

	// Boundary is the purge boundary of an offered or staged snapshot. A completed purge has it
	// only if the engine recorded a boundary other than Op.
	Boundary op.Number `json:"boundary,omitempty"`
	// Peer is the machine that sends a staged snapshot. Traces omit it, because the specification
	// treats all senders alike.
	Peer int `json:"-"`
	// Err is the reason for a Rejoin, if the replica still knows it. Traces omit it.
	Err error `json:"-"`

	// State of the replica after the step.
	Applied op.Number `json:"applied"`
	Start   op.Offset `json:"start"`
	End     op.Offset `json:"end"`
}

// Sink receives trace events, one for each step that a replica takes (such as applying an op), in
// the order in which they happen. A nil Sink turns tracing off, at the cost of one comparison.
type Sink interface{ Observe(Event) }

// JournalSink is a Sink that also takes the events JournalSync and Skip. Only the validation of a trace needs them.
type JournalSink interface {
	Sink
	ObserveJournal(Event)
}
