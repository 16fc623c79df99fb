package replica

import (
	"slices"

	"purgelab/impl/internal/memberid"
	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

// answers sends the replies to clients, each once the store has the state that it shows; see store.go.
type answers struct {
	out   *outbox
	raft  *raftState // for the hint of the leader
	store *messageStore

	unsent []unsentAnswer // in the order in which they were made
}

// unsentAnswer is an answer to a client that is held back until the database that holds the
// messages has committed the ops that the answer depends on.
type unsentAnswer struct {
	Answer
	needs  op.Number
	read   bool // the request has no effect
	append bool // the answer may be sent earlier, if the store keeps up
}

// reply answers the request identified by token from the applied state. For a write, n is its op number; otherwise n is 0.
func (s *answers) reply(token uint64, reply op.Reply, n op.Number) {
	s.sendOnceStored(unsentAnswer{Answer: Answer{Token: token, Reply: reply, Op: n}, needs: s.store.ops.applied})
}

// refuse answers a request that had no effect.
func (s *answers) refuse(token uint64, code op.Code) {
	s.send(Answer{Token: token, Reply: op.Reply{Code: code}})
}

func (s *answers) sendOnceStored(a unsentAnswer) {
	if s.store.remote == nil {
		s.send(a.Answer)
	} else if !s.try(&a, s.store.remote.Status()) {
		s.unsent = append(s.unsent, a)
	}
}

// sendStored sends the answers that no longer have to wait.
func (s *answers) sendStored() {
	status := s.store.status()
	s.unsent = slices.DeleteFunc(s.unsent, func(a unsentAnswer) bool { return s.try(&a, status) })
}

// try sends a delayed client reply if it can, and reports whether the client was answered. A
// reply waits until the external message database has committed the ops that it depends on. The
// reply to an append goes out earlier if the database is accepting commits and its backlog is
// small. During a database outage, a read gets an error instead of waiting.
func (s *answers) try(a *unsentAnswer, status engine.StoreStatus) (done bool) {
	switch {
	case a.needs <= status.Stored, a.append && status.KeepingUp:
		s.send(a.Answer)
	case a.read && status.Outage != nil:
		s.refuse(a.Token, op.StorageError)
	default:
		return false
	}
	return true
}

func (s *answers) send(a Answer) {
	a.Leader = memberid.Machine(s.raft.Status().Leader)
	s.out.Answers = append(s.out.Answers, a)
}
