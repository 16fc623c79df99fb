// Package operation defines Op, one client operation of a history, and Kinds, the table of the
// requests that an operation can make. History readers, the recorder of runs and the probe produce
// operations; the models and the search consume them.
//
// The package is vocabulary: it decides no reply. A field that a history does not record is nil.
//
//	operation.go    an operation, its request and its reply
//	position.go     the forms in which brokers identify a message
//	gauge.go        the further numbers of a count
//	rollup.go       an append that also purges
//	transaction.go  links the writes of a transaction to its end
//	conditions.go   the faults around an operation
//	wire.go         what a recorder between client and broker knows of it
//	partitions.go   groups a history by partition
//	field.go        the names of request and reply fields
//	kinds.go        the table of requests
//	kind.go         the columns of that table, and the lists and checks derived from it
//	toreplica.go    conversion to the requests and replies of purgelab's replicas
//	fromreplica.go  conversion from them
//	describe.go     formats requests and replies
package operation

import (
	"math"
	"slices"

	"purgelab/model/op"
)

// Outcome is what the client knows about the effect of an operation.
type Outcome uint8

const (
	// Unknown means that the operation may take effect at any time after its call, or never.
	Unknown Outcome = iota
	// Answered means that the client received Reply.
	Answered
	// NoEffect means that the operation had no effect and never will.
	NoEffect
	// Accepted means that a purge takes effect once, at any time after its call. Reply is
	// its result if it is unconditional.
	Accepted
)

func (o Outcome) String() string {
	return [...]string{"unknown", "answered", "no effect", "accepted"}[o]
}

// Never is the return time of an operation that did not return.
const Never = math.MaxInt64

// Op is one operation of a history: its request, and what is known of its outcome.
type Op struct {
	Process int
	F       string // the name of a request in Kinds
	Ask     Ask
	Answer  Answer // if Answered or Accepted
	// 1 <= Call <= Return. The interval is closed: operations that share an instant
	// overlap. Return is Never if the outcome is unknown.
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
	// Missed marks a send of a Jepsen history after whose acknowledgement a poll returned nothing for its partition.
	// Such a poll has no offset, and is no operation.
	Missed bool
	// Again says that more than one copy of the request was sent.
	Again     bool
	Outcome   Outcome
	Partition op.Partition
	// Conditions is nil unless an event of the test concerns the operation.
	Conditions *Conditions
	// Transaction is that of an append or a store-bookmark with Ask.Transaction, once LinkTransactions has run.
	Transaction *Transaction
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
	// NextOffset marks Kafka's OffsetCommit and OffsetFetch. Their bookmark is the next offset to read, whichever
	// convention the rest of the history follows.
	NextOffset bool
	// Exclusive marks Kafka's CreateTopics, which succeeds only if the topic is absent.
	Exclusive bool
	// OfPoll marks a list-offsets that no client sent. It stands for the start or the end in the reply to a poll.
	OfPoll bool
	// Gradual marks a purge with Keep that removes one message at a time, as a lowered limit does.
	Gradual bool
	// Tombstone marks an append whose messages delete their subject. Their payloads only name them.
	Tombstone bool
	// ReadCommitted marks a poll or a list-offsets that ignores aborted messages, and stops at the oldest open transaction.
	ReadCommitted bool
	// NoReply marks a write that the broker is not meant to answer, as with Kafka's acks=0.
	NoReply bool
	Rollup  Rollup    // for append
	Which   op.Which  // for list-offsets and create-consumer
	MayLose op.Losses // for new-incarnation
	Subject string    // the message subject, for append, poll and purge
	Keep    *uint32   // for purge: number of newest messages to keep

	Timestamp *op.Timestamp // for a poll or list-offsets by time, or as set by a producer
	Session   op.Session    // the producer; 0 is a valid id
	Sequence  *op.Sequence  // nil if and only if the request has no sequence number
	Intent    op.Generation // for purge; 0 means none
	// Incarnation, if not 0, restricts the request to that incarnation.
	Incarnation op.Incarnation
	Expected    *Position // for a conditional purge or delete-records
	// DedupID, if not empty, is the identity by which the broker recognizes the retries of an append, whatever
	// their payloads. Such an append has one message.
	DedupID string
	// Transaction, if not empty, names the transaction of an append, a store-bookmark or an end-transaction. After an end,
	// it may name the next one.
	Transaction string
	Committed   *bool // for end-transaction; false asks for an abort
	// Wire is nil unless a recorder has seen the request on its way to the broker.
	Wire *Wire
}

// Answer is the reply to an operation. Fields that the history omits are nil.
type Answer struct {
	Code       op.Code
	Position   *Position
	Records    []Record // for poll; empty but not nil if the poll returned no records
	Count      *uint32  // for purge: number of messages removed; also for count
	Found      *bool
	Timestamp  *op.Timestamp
	Start, End *int64
	Session    op.Session // for register: the new session
	Agreed     *Position  // for new-incarnation: the last committed end of the previous incarnation
	// ResumeAt is the offset at which the reader of a poll continues. The poll has passed every lower one, even without a message.
	ResumeAt *int64
	// Gauges holds the further numbers of the reply to a count.
	Gauges map[Gauge]int64
}

// Name returns the name under which a history records the request. It differs from F only with Ask.NextOffset or Ask.Exclusive.
func (o *Op) Name() string {
	switch {
	case o.Ask.NextOffset && o.F == StoreBookmark:
		return "OffsetCommit"
	case o.Ask.NextOffset && o.F == GetBookmark:
		return "OffsetFetch"
	case o.Ask.Exclusive:
		return "CreateTopics"
	}
	return o.F
}

// Repositions reports whether the operation creates, deletes or seeks a consumer.
func (o *Op) Repositions() bool {
	return o.F == CreateConsumer || o.F == DeleteConsumer || o.F == SeekConsumer
}

// DeletesTopic reports whether the operation asks for the deletion of the topic.
func (o *Op) DeletesTopic() bool { return o.F == DeleteTopic || o.F == RecreateTopic }

// ManagesTopic reports whether the operation asks for the deletion or the creation of the topic.
func (o *Op) ManagesTopic() bool { return o.DeletesTopic() || o.F == CreateTopic }

// Removes reports whether the operation asks for the removal of messages.
func (o *Op) Removes() bool {
	return o.F == Purge || o.F == DeleteRecords || o.DeletesMessage() || o.F == Append && o.Ask.Rollup != NoRollup
}

// DeletesMessage reports whether the operation asks for the removal of one message.
func (o *Op) DeletesMessage() bool { return o.F == DeleteMessage || o.F == EraseMessage }

// HasAnswer reports whether the client received o.Answer.
func (o *Op) HasAnswer() bool { return o.Outcome == Answered || o.Outcome == Accepted }

// Unread reports whether a poll was answered, but the history does not record what it returned.
func (o *Op) Unread() bool {
	return o.F == Poll && o.Outcome == Answered && o.Answer.Code == op.OK && o.Answer.Records == nil
}

// Record is a message that was read.
type Record struct {
	At        *Position
	Payload   op.Payload
	Timestamp *op.Timestamp
	// Outside marks a message that a client outside the history has appended while it was recorded.
	Outside bool
	// Invented marks one that was stored meanwhile, and that neither such a client nor an append to its partition explains.
	Invented bool
}

// ReadsOutside reports whether a poll has returned a message with Record.Outside.
func (o *Op) ReadsOutside() bool {
	return slices.ContainsFunc(o.Answer.Records, func(r Record) bool { return r.Outside })
}

func orZero[T any](p *T) (value T) {
	if p != nil {
		return *p
	}
	return value
}
