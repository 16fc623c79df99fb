package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// A replica is stranded if only a snapshot gets it past an op. It has skipped that op (skip.go), or the op looks up messages
// by time that it has discarded (discard.go).
//
// A stranded replica still takes every entry without messages, so that a removal can commit. It keeps asking for a snapshot,
// and the install keeps the entries after that snapshot. It may have to lead, because no other replica has those entries.

func (r *Replica) stranded() bool { return r.hasGap() || r.discarding.unanswerable > r.applied }

// atImpasse reports whether the replica is stranded at its next op.
func (r *Replica) atImpasse() bool { return r.hasGap() || r.discarding.unanswerable == r.applied+1 }

// reachable returns the last op that a snapshot cannot usefully end at.
func (r *Replica) reachable() op.Number {
	if r.stranded() {
		return max(r.applied, r.lineage.opOf(r.jr.First()-1)-1)
	}
	return r.committed
}

// takesAppend reports whether the replica may take an append, if it has room. A stranded one cannot free its journal, so it
// takes only those that it could not skip.
func (r *Replica) takesAppend(e *raftpb.Entry) bool {
	return !r.stranded() || e.GetIndex() > r.skipping.safe.index
}

func (r *Replica) tickStranded() {
	switch {
	case !r.stranded():
	case r.raft.leading:
		r.handOver()
	default:
		r.askForSnapshot(true)
	}
}

// handOver transfers the leadership to a follower that can serve, once that has the whole log.
func (r *Replica) handOver() {
	last, members := r.jr.Last(), r.node.Members()
	if r.node.Status().Commit < last || r.node.Transferring() {
		return
	}
	for _, f := range r.space.followers {
		if match, _ := r.node.Match(f.member); match == last && !f.stranded && members.Voter(f.member) {
			r.node.HandOver(f.member)
			return
		}
	}
}

// refreshOffer makes sure that a full follower is soon offered a snapshot that is recent enough. That must cover the ops
// that a stranded one has skipped, and the next op of any other.
func (r *Replica) refreshOffer(member uint64) {
	f, u := r.space.follower(member), &r.upkeep
	if f == nil || !f.full {
		return
	}
	match, _ := r.node.Match(member)
	needed := r.lineage.opOf(match)
	if !f.stranded {
		needed++
	}
	if u.durable < min(r.applied, needed) && u.checkpoint == nil {
		u.opsSinceCheckpoint = max(u.opsSinceCheckpoint, r.cfg.CheckpointOps)
	}
	if s := r.offers.sender; s != nil && s.Holds(member) {
		if offered := s.Manifest(member).Point.Applied; offered < u.durable && (f.stranded || offered < needed) {
			s.Drop(member)
		}
	}
}

// stageTail copies the entries after snapshot m to the staged journal, because the replica may have acknowledged them. Only a
// stranded replica accepts a snapshot that ends within its journal.
func (r *Replica) stageTail(m *transfer.Manifest) error {
	n := r.lineage.indexOf(m.Point.Applied)
	if !r.stranded() || n >= r.jr.Last() || !r.holdsEntry(uint64(n), m.Term) {
		return nil
	}
	if r.cfg.Policy.acksBeforeSync() {
		if err := r.dir.RecordStagedBoot(r.cfg.BootID); err != nil {
			return err
		}
	}
	return r.dir.CopyToStagedJournal(r.jr, r.checkRoomToJournal)
}
