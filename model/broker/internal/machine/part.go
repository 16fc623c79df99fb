package machine

import "purgelab/model/search"

// Part identifies the piece of an operation that one step of the linearizability search executes. An
// operation can take several steps: one per phase, such as a read and its offset commit, one per
// message, or one per retry.
type Part struct {
	Phase Phase
	Role  role
	Nth   int32 // index among the operation's messages
	Key   search.Key
}

// Phase says which of an operation's steps a Part is.
type Phase uint8

const (
	Primary   Phase = iota
	Secondary       // what follows the effect: a commit, a reply, or the end of a batch
	Blind           // a poll whose records are not in the history
	Rollup          // the purge of an append
	Diverge         // see incarnation.go in package log
	Rewind
	Fence  // the instant after which some operations of unknown outcome never take effect
	Expiry // the instant from which a limit lets some messages be removed
	Recent // see horizon.go
	Complete
)

// IsInstant reports whether this step of the linearizability search is a timer event or a bound, such as a
// retention deadline, rather than part of a client's operation.
func (x Part) IsInstant() bool { return x.Phase >= Fence }

// role distinguishes the original of a request from its resent copies.
type role uint8

const (
	sole   role = iota
	Resent      // the original of a request whose retries may take effect if it is lost
	Retry       // a retry of a resent request
	Intent      // a purge that the metadata plane proposes until it is settled
)
