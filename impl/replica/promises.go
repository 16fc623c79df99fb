package replica

import (
	"slices"

	"purgelab/impl/consensus"
	"purgelab/impl/replica/internal/session"
	"purgelab/model/op"
)

// Members returns the membership as of the last applied op. The caller must not modify it.
func (r *Replica) Members() consensus.Membership {
	if m := r.member(); m != nil {
		return m.group.applied
	}
	return consensus.Membership{}
}

// Vote returns the term and the vote that the journal holds. The vote is a member ID, or 0.
func (r *Replica) Vote() (term, member uint64) {
	m := r.member()
	if m == nil {
		return 0, 0
	}
	s := m.ops.jr.State()
	return s.Term, s.Vote
}

// Sessions iterates over the client sessions as of the last applied op. For every session, the
// callback gets its ID, and the sequence number, reply and op number of its last write. Sessions
// reports whether the session table is full.
func (r *Replica) Sessions(each func(id op.Session, last op.Sequence, reply *op.Reply, used op.Number)) (full bool) {
	m := r.member()
	if m == nil {
		return false
	}
	entries := m.sessions.Entries()
	for _, e := range entries {
		each(e.ID, e.Sequence, &e.Reply, e.LastUsed)
	}
	return len(entries) >= r.cfg.Sessions
}

// ProducerBatch describes a recent batch of an idempotent Kafka producer. The replica keeps it to
// recognize a retry of that batch.
type ProducerBatch = session.Batch

// Producers iterates over the idempotent Kafka producers as of the last applied op. For every
// producer, the callback gets its ID, its epoch, its recent batches (oldest first) and the op of
// the last batch. Replica.Sessions also lists these producers, with session ID 0.
func (r *Replica) Producers(each func(id int64, epoch int16, batches []ProducerBatch, used op.Number)) {
	if m := r.member(); m != nil {
		m.sessions.Producers(each)
	}
}

// Intents returns the committed purge requests that the replica knows of and has not completed.
func (r *Replica) Intents() []Intent { return slices.Clone(r.intents) }
