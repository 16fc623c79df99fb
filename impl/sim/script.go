package sim

import "purgelab/model/op"

// Script chooses the requests of clients and receives their outcomes.
type Script interface {
	// Next returns a client's next operation, or false if the client is finished. The
	// simulator fills in Session, Sequence and Intent.
	Next(client int, at int64) (o Order, ok bool)
	// Invoked is called before the call is first sent.
	Invoked(at int64, call *Call)
	// Returned is called once for each call invoked. reply is zero unless the
	// outcome is Answered.
	Returned(at int64, call *Call, o Outcome, reply op.Reply)
}

// Order is a client's next operation.
type Order struct {
	Request *op.Request
	// Think is the delay before the operation starts, in microseconds.
	Think int64
	// Patience is the time after which the client gives up, in microseconds; 0 means
	// never.
	Patience int64
	// Accepted ends a purge when its intent is committed, without waiting for it to be
	// applied. Topic purges every partition in that way, with one call for each.
	Accepted, Topic bool
	// Renew recreates the request's partition instead of sending the request.
	Renew Renewal
	// NoAck: the request is sent once, unnumbered, and its answer is not awaited
	// (ack=none), so the call ends at once with an unknown outcome.
	NoAck bool
	// UntilFull gives up when the leader answers StorageError, instead of retrying.
	UntilFull bool
	// Sessionless sends a mutation without a session, so a retry may execute it again.
	Sessionless bool
}

// Renewal says how a client recreates a partition: not at all, with a single metadata command, or
// with a delete followed by a create.
type Renewal uint8

const (
	NoRenewal     Renewal = iota
	Recreate              // in one command
	DeleteAndMake         // in two consecutive commands
)

// Mover is an optional interface of a Script, the workload that drives the simulated clients. It
// tells the workload when a partition is deleted and recreated. The recorded history treats the new
// partition as a separate one, with its own ID.
type Mover interface {
	// Moved is called whenever a client learns of the new shard, so possibly more than once.
	Moved(from, to op.Partition, incarnation op.Incarnation)
}

// Call is one operation of one client, as a history records it.
type Call struct {
	Client  int
	Process int
	Request *op.Request
	// Asked is the highest op known to be committed when the call began. It is lowered if a new
	// incarnation loses that op.
	Asked op.Number
	// MetaSession and MetaSequence identify the command with which a purge requested its
	// intent, or are zero if none was sent.
	MetaSession  op.Session
	MetaSequence op.Sequence
	// Sibling marks the additional calls of a topic purge.
	Sibling bool
}

// Outcome is what a client knows at the end of a call.
type Outcome uint8

const (
	// Answered: the reply says what happened.
	Answered Outcome = iota
	// NoEffect: every copy of the request was refused, or the request has no observable
	// effect, like a read or a registration whose reply was lost.
	NoEffect
	// Unknown: it may have taken effect, or may later, or never will.
	Unknown
	// Accepted: the intent of a purge is committed, so it takes effect once, at some later
	// time. The reply predicts its result, unless the purge's expected position does not
	// match.
	Accepted
)
