// Package raftlog defines the Raft entry and hard state, so that packages consensus and journal
// can share them without importing each other.
package raftlog

import "purgelab/model/op"

// EntryType says what an entry's data is.
type EntryType uint8

const (
	// A Normal entry holds a command of the replica. A new leader's first entry is empty.
	Normal EntryType = iota
	// A ConfChange entry holds a membership change.
	ConfChange
)

// Entry is one op of the replicated log.
type Entry struct {
	Op   op.Number
	Term uint64
	Type EntryType
	Data []byte
}

// State is Raft's hard state. Term and Vote must be durable before a message that depends on them
// is sent. Commit may lag.
type State struct {
	Term   uint64
	Vote   uint64
	Commit op.Number
}

// Log is the read-only view of a replica's journal that the Raft layer uses. Every log implicitly
// begins with op 1 of term 1, which has no entry, so First is 2 until the log is compacted.
type Log interface {
	// First is the lowest op that Entries can return. Last is the highest stored op, or
	// First()-1 if there is none.
	First() op.Number
	Last() op.Number
	// Term returns the term of an op from First()-1 to Last().
	Term(op.Number) (uint64, error)
	// Entries returns the entries with lo <= op < hi: as many as fit in maxBytes, but at least one.
	Entries(lo, hi op.Number, maxBytes int) ([]Entry, error)
	// State returns the hard state that was last appended.
	State() State
}
