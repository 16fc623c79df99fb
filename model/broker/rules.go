// Package broker states what a checker expects of a broker: its Rules, the allowances that relax
// them, and the classes of violations. docs/contract.md and docs/checking.md give the contracts.
//
// The packages below it check the operations of one partition against those rules:
//
//	problem           chooses the model, and weighs the evidence for a pass or a violation
//	internal/log      offsets and bookmarks: restart, continue, Kafka and Iggy
//	internal/stream   subjects and delivery cursors: NATS JetStream, Pulsar and Redis
//	internal/queue    deliveries and acknowledgements: RabbitMQ
//	internal/machine  the interface of those three models, and the index of a history that they share
//
// A reply may omit any field; a model checks the fields that are present. The code that
// rejects a step also describes the violation, so an explanation always matches its rule.
// Package model is the reference model, which replays the orders found for replicas.
package broker

import "purgelab/model/operation"

// Kind selects the model of a broker: a log, a stream or a queue.
type Kind uint8

const (
	Log Kind = iota
	Stream
	Queue
)

// Rules describes the behaviour that the checker expects of a broker, and the guarantees that it
// waives. The zero value describes a strictly linearizable log whose offsets continue after a purge.
type Rules struct {
	Kind Kind

	ShortPolls bool // a poll may return fewer messages than are available
	StaleReads bool // a read that is not a consumer's may show an earlier state
	Retention  bool // the oldest messages may be removed without a request
	Holes      bool // positions need not be consecutive
	// Limits apply to a Log and to a Stream.
	Limits Limits
	// Horizon returns the earliest instant whose state a read may show under StaleReads, LaggingConsumers or UndoneCuts.
	// If it is nil, or returns 0, the read may lag by any time.
	Horizon func(read *operation.Op) int64
	// WaitHorizon is the same for an empty poll under ShortPolls or Prefetch: a reader that has been polling since
	// before that instant has waited too long.
	WaitHorizon func(poll *operation.Op) int64
	// RemovedBefore is the time of a deletion of the topic that another partition's history records, or 0. No poll
	// needs to return the messages that were acknowledged before it.
	RemovedBefore int64
	// Placed says that the operations are those of one life of a topic, also where they overlap its creation. A deletion
	// among them has ended the previous life, whatever its outcome.
	Placed bool
	// MayLackAppends and MayLackReads say that a pass needs no acknowledged append, and no poll that returned a message.
	// A life of a topic may be too short for either.
	MayLackAppends, MayLackReads bool

	// Rules of a Log.
	Restarts          bool // a purge deletes the bookmarks and restarts offsets at 0
	AcceptedPurges    bool // a purge may apply after its acknowledgement
	LateDeletions     bool // like AcceptedPurges, for a deletion whose reply has no position
	UndoneCuts        bool // a deletion of unknown outcome may be seen and then undone
	LowWatermarks     bool // a deletion reports any start from its cutoff to the current one
	SampledCuts       bool // a deletion of everything reads the end first and moves the start later
	UncheckedCommits  bool // storing and deleting a bookmark always succeed
	NextOffsetCommits bool // a bookmark is the next offset to read, not the last one read
	LeaderOffsets     bool // StaleReads does not cover list-offsets
	WholeBatches      bool // a poll by offset may begin with earlier records of the same batch
	OrderedAppends    bool // pipelined appends are stored in the order of their connection and their sequence numbers
	ProducerTime      bool // timestamps may fall
	AwaitsReplication bool // a poll at an offset that is being replicated is empty
	AwaitsOffsets     bool // a poll that names an offset beyond the end is empty
	UnboundedPolls    bool // a poll that begins beyond the end is empty, whatever its strategy
	SplitAutoCommit   bool // an auto-commit follows its read as a separate step
	ReadsEverything   bool // the consumers together read the log from its beginning
	// OtherWriters says that clients outside the history append too; see operation.Record.Outside. It requires Holes.
	OtherWriters bool
	// Protocol applies the sessions, intents and incarnations of docs/contract.md.
	Protocol bool
	// Sessions bounds the session table of Protocol; 0 leaves it unbounded.
	Sessions int
	// BeginsEmpty says that the history begins with the creation of the partition.
	BeginsEmpty bool
	// Complete says that every reply has all its fields. It requires Protocol and BeginsEmpty.
	Complete bool
	// PurgeDeadline maps the return of an accepted purge to the time by which it has
	// applied. If it is nil there is no bound.
	PurgeDeadline func(returned int64) int64
	// MarkerDeadline does the same for the end of a transaction, which the next settled event also bounds.
	MarkerDeadline func(returned int64) int64

	// Rules of a Stream.
	Cursors          bool // a purge moves subscriptions, and only closed ledgers are removed
	Redelivery       bool // an acknowledged message may be delivered again
	LaggingConsumers bool // a consumer may not yet have seen an append or a purge
	AlwaysAdvances   bool // a delivery counts as acknowledged
	LateLimits       bool // an append need not enforce the limits on size
	// Opaque says that positions can be compared, but not added or subtracted. A read or a purge may
	// name any position, and neither changes the end. Opaque requires Holes.
	Opaque bool

	// Rules of a Queue.
	Prefetch       bool // a delivery may precede the poll that reports it
	AnyReturnOrder bool // a returned message may take any place in the queue
	Backlog        bool // the queue may hold messages when the recording begins
	LimitsDelivery bool // a message returned more than DeliveryLimit times may be dropped
	DeliveryLimit  int

	Excerpt Excerpt
}

// IsReference reports whether r describes exactly the behaviour of purgelab's own replica, with no
// guarantee waived. Package model implements that behaviour independently, so it must accept every
// linearization that is found under r.
func (r *Rules) IsReference() bool {
	waives := r.ShortPolls || r.StaleReads || r.Retention || r.Holes || r.AcceptedPurges || r.UndoneCuts || r.LowWatermarks || r.Limits.IsSet()
	return r.Complete && !waives && !r.NextOffsetCommits
}

// RemovesUnasked reports whether a message may disappear although no removal was in progress or sent after its append.
func (r *Rules) RemovesUnasked() bool { return r.Retention || r.Limits.IsSet() || r.AcceptedPurges }
