package operation

import (
	"iter"
	"math/bits"
	"strings"
)

// Fields is a set of the request and reply fields that a history can record.
type Fields uint64

// The fields of a request, followed by those of a reply.
const (
	FieldPayloads Fields = 1 << iota
	FieldKey
	FieldAt
	FieldAtTime // Ask.Timestamp
	FieldStrategy
	FieldReset
	FieldMax
	FieldAutoCommit
	FieldWhich
	FieldSubject
	FieldKeep
	FieldSession
	FieldSequence
	FieldIntent
	FieldExpected
	FieldBefore
	FieldFromStart
	FieldFollows
	FieldIncarnation
	FieldMayLose

	FieldCode
	FieldPosition
	FieldRecords
	FieldCount
	FieldFound
	FieldTimestamp
	FieldStart
	FieldEnd
	FieldAccepted
	FieldAgain
	FieldAgreed
	FieldNote
	FieldErrorReply

	// Further fields of a request.
	FieldRollup
	FieldDedupID
	FieldGradual
	FieldNoReply
	FieldOnWire
	FieldTombstone
	FieldTransaction
	FieldCommitted
	FieldIsolation

	// A further field of a reply.
	FieldResumeAt
)

// RequestFields is the set of the fields of a request.
const RequestFields = (FieldCode - 1) | FieldRollup | FieldDedupID | FieldGradual | FieldNoReply | FieldOnWire |
	FieldTombstone | FieldTransaction | FieldCommitted | FieldIsolation

// OfRequest reports whether s contains a field of a request.
func (s Fields) OfRequest() bool { return s.Has(RequestFields) }

// FieldNames holds the name of each field, in the order of the constants. These are the columns of
// a table and the keys of a JSON event, except that a JSON request calls at_time "timestamp".
var FieldNames = []string{
	"payloads", "key", "at", "at_time", "strategy", "reset", "max", "auto_commit", "which", "subject", "keep",
	"session", "sequence", "intent", "expected", "before", "from_start", "follows", "incarnation", "may_lose",
	"code", "position", "records", "count", "found", "timestamp", "start", "end", "accepted", "again", "agreed", "note",
	"error_reply", "rollup", "dedup_id", "gradual", "no_reply", "on_wire",
	"tombstone", "transactional_id", "committed", "isolation_level", "resume_at",
}

// Has reports whether s contains at least one of the given fields.
func (s Fields) Has(fields Fields) bool { return s&fields != 0 }

// All yields each field of the set.
func (s Fields) All() iter.Seq[Fields] {
	return func(yield func(Fields) bool) {
		for s != 0 && yield(s&-s) {
			s &= s - 1
		}
	}
}

// Keys returns the names of the fields as the keys of a JSON event.
func (s Fields) Keys() (names []string) {
	for field := range s.All() {
		if field == FieldAtTime {
			field = FieldTimestamp
		}
		names = append(names, FieldNames[bits.TrailingZeros64(uint64(field))])
	}
	return names
}

func (s Fields) String() string { return strings.Join(s.Keys(), ", ") }

// Arguments returns the fields of the request that Kinds describes and that are set. It omits the
// strategy and which, because they have no unset value.
func (a *Ask) Arguments() (s Fields) {
	add := func(field Fields, set bool) {
		if set {
			s |= field
		}
	}
	add(FieldPayloads, len(a.Payloads) > 0)
	add(FieldKey, a.Key != "")
	add(FieldAt, a.At != nil)
	add(FieldAtTime, a.Timestamp != nil)
	add(FieldMax, a.Max != nil)
	add(FieldAutoCommit, a.AutoCommit)
	add(FieldSubject, a.Subject != "")
	add(FieldKeep, a.Keep != nil)
	add(FieldRollup, a.Rollup != NoRollup)
	add(FieldDedupID, a.DedupID != "")
	add(FieldMayLose, a.MayLose != 0)
	add(FieldTombstone, a.Tombstone)
	add(FieldTransaction, a.Transaction != "")
	add(FieldCommitted, a.Committed != nil)
	add(FieldIsolation, a.ReadCommitted)
	return s
}
