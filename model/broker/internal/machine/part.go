package broker

import "purgelab/model/search"

// part identifies the piece of an operation that one step of the linearizability search executes. An
// operation can take several steps: one per phase, such as a read and its offset commit, one per
// message, or one per retry.
type part struct {
	phase phase
	role  role
	nth   int32 // index among the operation's messages
	key   search.Key
}

type phase uint8

const (
	primary   phase = iota
	secondary       // what follows the effect: a commit, a reply, or the end of a batch
	blind           // a poll whose records are not in the history
	rollup          // the purge of an append
	diverge         // see incarnation.go in package log
	rewind
	fence  // the instant after which some operations of unknown outcome never take effect
	expiry // the instant from which a limit lets some messages be removed
)

// isInstant reports whether this step of the linearizability search is a timer event, such as a
// retention deadline, rather than part of a client's operation.
func (x part) isInstant() bool { return x.phase == fence || x.phase == expiry }

// role distinguishes the original of a request from its resent copies.
type role uint8

const (
	sole   role = iota
	resent      // the original of a request whose retries may take effect if it is lost
	retry       // a retry of a resent request
	intent      // a purge that the metadata plane proposes until it is settled
)
