// Package foreign defines Op, the operation that the checker works on, and reads it from
// three formats (docs/history.md):
//
//	purgelab  JSON lines
//	jepsen    the EDN or JSON of Jepsen's kafka workload
//	csv       a table with one operation in each row
//
// A field that a history does not record is nil. Package contract decides which replies
// are right.
package foreign

import (
	"cmp"
	"fmt"
	"strconv"
	"unique"

	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/excerpt"
	"purgelab/linearizability/internal/fields"
	"purgelab/model/op"
)

// These constants name the operations (Op.F) that may occur in the history of a broker other than
// purgelab's own. Where docs/history.md describes an operation, the name is the one used there.
const (
	Append         = "append"
	Poll           = "poll"
	StoreBookmark  = "store-bookmark"
	DeleteBookmark = "delete-bookmark"
	GetBookmark    = "get-bookmark"
	ListOffsets    = "list-offsets"
	DeleteRecords  = "delete-records"
	Purge          = "purge"
	// Settle acknowledges delivered messages of a queue, and Return requeues them.
	Settle = "settle"
	Return = "return"
)

// The operations that create and remove consumers and topics.
const (
	// CreateConsumer creates a consumer that starts at Ask.At or, if that is nil, at Ask.Which.
	CreateConsumer = "create-consumer"
	DeleteConsumer = "delete-consumer"
	// SeekConsumer makes a consumer forget its deliveries and continue at Ask.At.
	SeekConsumer = "seek-consumer"
	// RecreateTopic deletes the topic and creates it again. The history records the new topic as
	// another partition, and this is its first operation.
	RecreateTopic = "recreate-topic"
)

// These operation names occur only in histories recorded from purgelab's replicas, not from other
// brokers. They register a client session and start a new incarnation of a partition.
const (
	Register       = "register"
	NewIncarnation = "new-incarnation"
)

// Functions lists the names of all operations.
var Functions = []string{
	Append, Poll, StoreBookmark, DeleteBookmark, GetBookmark, ListOffsets, DeleteRecords, Purge, Settle, Return,
	CreateConsumer, DeleteConsumer, SeekConsumer, RecreateTopic,
}

// Op is one operation of a history: its request, and what is known of its outcome.
type Op struct {
	Process int
	F       string
	Ask     Ask
	Answer  Answer // if Answered or Accepted
	// 1 <= Call <= Return. The interval is closed: operations that share an instant
	// overlap. Return is history.Never if the outcome is unknown.
	Call, Return int64
	Line, Column int // of the invocation, from 1
	// Before is the last record that this consumer received before the poll, if the poll must
	// continue right after it.
	Before *Position
	// FromStart marks the first poll that returned records of this partition after
	// its consumer sought to the beginning.
	FromStart bool
	// Follows marks a send that comes after the previous send of the same Jepsen
	// operation to the same partition: the nearest earlier append in the list with
	// the same Partition.
	Follows bool
	// Again says that more than one copy of the request was sent.
	Again     bool
	Outcome   history.Outcome
	Partition op.Partition
	// Conditions is nil unless a settled, fence or fault event concerns the operation.
	Conditions *Conditions
}

// Ask is the request of an operation. Fields that the history omits are nil or empty.
type Ask struct {
	Payloads   []op.Payload // for append, settle and return
	Key        string       // name of the consumer or cursor
	At         *Position    // for poll by offset, store-bookmark, delete-records and purge
	Max        *uint32
	Strategy   op.Strategy // for poll
	Reset      op.Reset
	AutoCommit bool
	Which      op.Which  // for list-offsets and create-consumer
	MayLose    op.Losses // for new-incarnation
	Subject    string    // the message subject, for append, poll and purge
	Keep       *uint32   // for purge: number of newest messages to keep

	Timestamp *op.Timestamp // for a poll or list-offsets by time, or as set by a producer
	Session   op.Session    // the producer; 0 is a valid id
	Sequence  *op.Sequence  // nil if and only if the request has no sequence number
	Intent    op.Generation // for purge; 0 means none
	// Incarnation, if not 0, restricts the request to that incarnation.
	Incarnation op.Incarnation
	Expected    *Position // for a conditional purge or delete-records
}

// Answer is the reply to an operation. Fields that the history omits are nil.
type Answer struct {
	Code       op.Code
	Position   *Position
	Records    []Record // for poll; empty but not nil if the poll returned no records
	Count      *uint32  // for purge: number of messages removed
	Found      *bool
	Timestamp  *op.Timestamp
	Start, End *int64
	Session    op.Session // for register: the new session
	Agreed     *Position  // for new-incarnation: the last committed end of the previous incarnation
}

// Repositions reports whether the operation creates, deletes or seeks a consumer.
func (o *Op) Repositions() bool {
	return o.F == CreateConsumer || o.F == DeleteConsumer || o.F == SeekConsumer
}

// Unread reports whether a poll was answered, but the history does not record what it returned.
func (o *Op) Unread() bool {
	return o.F == Poll && o.Outcome == history.Answered && o.Answer.Code == op.OK && o.Answer.Records == nil
}

// Record is a message that was read.
type Record struct {
	At        *Position
	Payload   op.Payload
	Timestamp *op.Timestamp
}

// Position identifies a message in one of the forms that brokers use: an offset (5); an
// incarnation, a generation and an offset (i1:g0:5); a Pulsar ledger and entry (12:5); or arbitrary
// text, such as a Redis stream ID.
type Position struct {
	Incarnation op.Incarnation // 0 if the position has no incarnation
	Generation  op.Generation
	Ledger      int64 // noLedger if the position has no ledger
	Offset      int64
	text        unique.Handle[string] // see OpaqueAt
}

const noLedger = fields.NoLedger

// At returns a Position that consists only of the given offset, as in Kafka.
func At(offset int64) *Position { return &Position{Ledger: noLedger, Offset: offset} }

// Bare reports whether the position is only an offset, as in Kafka. It is false for a position with
// a generation or a Pulsar ledger ID, and for one that is arbitrary text.
func (p Position) Bare() bool { return p.Ledger == noLedger && p.Incarnation == 0 && !p.Opaque() }

// Entry reports whether the position has the form ledger:entry.
func (p Position) Entry() bool { return p.Ledger != noLedger }

// Next returns the position that follows p in the same ledger or generation. An opaque (text-only)
// position has no successor.
func (p Position) Next() Position {
	p.Offset++
	return p
}

// Compare orders two positions that come from the same broker.
func (p Position) Compare(q Position) int {
	if p.Opaque() || q.Opaque() {
		return compareOpaque(p.String(), q.String())
	}
	return cmp.Or(cmp.Compare(p.Incarnation, q.Incarnation), cmp.Compare(p.Generation, q.Generation), cmp.Compare(p.Ledger, q.Ledger), cmp.Compare(p.Offset, q.Offset))
}

func (p Position) String() string {
	switch {
	case p.Opaque():
		return p.text.Value()
	case p.Incarnation != 0:
		return fmt.Sprintf("i%d:g%d:%d", p.Incarnation, p.Generation, p.Offset)
	case p.Entry():
		return fmt.Sprintf("%d:%d", p.Ledger, p.Offset)
	}
	return strconv.FormatInt(p.Offset, 10)
}

// ParsePosition parses a position in one of the numeric forms that Position.String prints, such as 5,
// i1:g0:5 or 12:5. It does not accept positions that are arbitrary text, such as Redis stream IDs.
func ParsePosition(s string) (Position, error) {
	p, err := fields.ParsePlace(s)
	return placed(p), err
}

func placed(p fields.Place) Position {
	return Position{p.Incarnation, p.Generation, p.Ledger, p.Offset, p.Text}
}

// Error says why a history cannot be read, and where.
type Error struct {
	File         string
	Line, Column int // from 1; columns count bytes
	Err          error
}

func (e *Error) Error() string {
	return fmt.Sprintf("%s:%d:%d: %s", excerpt.Escape(e.File), e.Line, e.Column, excerpt.Message(fmt.Sprint(e.Err)))
}

func (e *Error) Unwrap() error { return e.Err }
