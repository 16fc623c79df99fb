package replica

import (
	"purgelab/impl/consensus"
	"purgelab/model/op"
)

// Members returns the membership as of the last applied op. The caller must not modify it.
func (r *Replica) Members() consensus.Membership { return r.group.applied }

// Vote returns the term and the vote that the journal holds. The vote is a member ID, or 0.
func (r *Replica) Vote() (term, member uint64) {
	if !r.running() {
		return 0, 0
	}
	s := r.jr.State()
	return s.Term, s.Vote
}

// Sessions calls each for every session as of the last applied op, with the sequence
// number, reply and op of its last mutation. It reports whether the table is full.
func (r *Replica) Sessions(each func(id op.Session, last op.Sequence, reply *op.Reply, used op.Number)) (full bool) {
	if !r.running() {
		return false
	}
	entries := r.sessions.Entries()
	for _, e := range entries {
		each(e.ID, e.Sequence, &e.Reply, e.LastUsed)
	}
	return len(entries) >= r.cfg.Sessions
}
