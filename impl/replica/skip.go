package replica

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/consensus"
	"purgelab/impl/internal/codec"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// A full follower lags, while the others commit appends. If one of those fails, the leader needs the follower to commit the
// removal that would make room for them. The follower then skips the committed ops: its journal continues after a gap.
//
//	checkpoint and segments            gap                  journal
//	────────── applied ──────────┤   (skipped)   ├── ops without messages ──
//
// It votes and acknowledges as before, but it is stranded until a snapshot fits; see stranded.go.
//
// Every majority must still have a replica without a gap. A committed op is safe once a majority without gaps has acknowledged
// it. Only a replica that lacks a safe op may skip, so the majority with the last one never does. That majority also holds
// every op that a skipping replica drops from its journal.

// skipping is the state of that rule.
type skipping struct {
	// safe is the last op that the replica knows to be safe. A leader's heartbeats carry it.
	safe entryID
	// target is where the replica is about to skip to, or nil. It lasts for left ticks.
	target *skipTarget
	left   int
	delay  int // ticks until this leader repeats its requests
}

// entryID identifies an entry by its Raft index and term.
type entryID struct{ index, term uint64 }

// skipTarget is a committed entry, and the membership as of that entry.
type skipTarget struct {
	entryID
	members consensus.Membership
}

// gapNote is what the journal records about its gap.
type gapNote struct {
	_ struct{} `cbor:",toarray"`
	// Applied is the op of the checkpoint before the gap, and Members is the membership after it.
	Applied op.Number
	Members consensus.Membership
}

// hasGap reports whether the journal lacks the op after the last applied one.
func (r *Replica) hasGap() bool { return r.lineage.indexOf(r.applied)+1 < r.jr.First() }

// findSafe lets a leader note that its last committed op is safe, if it is.
func (r *Replica) findSafe() {
	commit := r.node.Status().Commit
	if !r.raft.leading || uint64(commit) <= r.skipping.safe.index || r.hasGap() {
		return
	}
	holders, members := []uint64{r.dir.Member.ID}, r.node.Members()
	for _, f := range r.space.followers {
		if f.whole.term == r.raft.term && f.whole.index >= uint64(commit) {
			holders = append(holders, f.member)
		}
	}
	if term, err := r.jr.Term(commit); err == nil && members.HasQuorum(holders) {
		r.skipping.safe = entryID{uint64(commit), term}
	}
}

func (s *skipping) learn(safe entryID) {
	if safe.index > s.safe.index {
		s.safe = safe
	}
}

// addSafe puts the last safe op into a heartbeat. Raft and earlier releases ignore those fields there.
func (s *skipping) addSafe(m *raftpb.Message) {
	if s.safe.index > 0 {
		safe := s.safe
		m.Index, m.LogTerm = &safe.index, &safe.term
	}
}

func (r *Replica) tickSkipping() {
	r.findSafe()
	s := &r.skipping
	s.delay, s.left = max(0, s.delay-1), max(0, s.left-1)
	if s.left == 0 {
		s.target = nil
	}
}

// askToSkip asks the full followers to skip the committed ops, if nothing can commit without them. The request is an offer of
// a snapshot, whose data is the membership. A follower that has the op already acknowledges it.
func (r *Replica) askToSkip() {
	index := r.lineage.indexOf(r.committed)
	term, err := r.jr.Term(index)
	if err != nil || r.skipping.delay > 0 || !r.mustSendAppends() {
		return
	}
	r.skipping.delay = r.cfg.HeartbeatTicks
	for _, f := range r.space.followers {
		if match, _ := r.node.Match(f.member); f.full && match < index {
			m := r.node.OfferOf(f.member, index, term)
			m.Snapshot.Data = codec.Encode(r.node.Members())
			r.sendRaft([]*raftpb.Message{m})
		}
	}
}

// noteSkipRequest takes the data of an offer that Raft has accepted from the leader.
func (r *Replica) noteSkipRequest(o consensus.Offer, data []byte) {
	t := &skipTarget{entryID: entryID{uint64(o.Op), o.Term}}
	if len(data) > 0 && codec.Decode(data, &t.members) == nil && t.members.Check() == nil {
		r.planSkip(t)
	}
}

// skipForSnapshot frees the journal of a stranded replica for a snapshot that does not fit. It reports whether it will.
func (r *Replica) skipForSnapshot(m *transfer.Manifest) bool {
	if !r.stranded() || r.jr.Bytes() <= r.leastRemoval() {
		return false
	}
	x, _, err := r.cfg.decodeExtra(m.Point.Extra)
	return err == nil && r.planSkip(&skipTarget{entryID{uint64(r.lineage.indexOf(m.Point.Applied)), m.Term}, x.Members})
}

func (r *Replica) planSkip(t *skipTarget) bool {
	if !r.maySkip(t) {
		return false
	}
	r.skipping.target, r.skipping.left = t, r.cfg.ElectionTicks
	return true
}

// maySkip reports whether the replica lacks a safe op up to t, and is in a state to skip.
func (r *Replica) maySkip(t *skipTarget) bool {
	safe := r.skipping.safe
	if t.index < safe.index {
		safe = t.entryID
	}
	lacksSafe := safe.index > 0 && !r.holdsEntry(safe.index, safe.term) && t.term <= r.node.Status().Term
	return lacksSafe && (r.space.reportsFull() || r.stranded()) && !r.group.joining && r.design.LogsPurges && r.discards.CanDiscard()
}

// skipDue reports whether the replica has a target, and may skip now.
func (r *Replica) skipDue() bool {
	if r.skipping.target == nil || r.fetch != nil && r.fetch.pull != nil { // a snapshot that fits is better
		return false
	}
	// The journal must have all that Raft has accepted, and the engine must need none of it.
	f := r.eng.Facts()
	return !r.hasConsensusWork() && r.raft.stage == idle && r.upkeep.checkpoint == nil && !r.purger.Running() &&
		f.Pending == nil && r.applied >= max(f.Front, r.lineage.baseLast())
}

// skipStep checkpoints the applied ops, or else skips and restarts Raft behind the gap. An error of the journal stops the replica.
func (r *Replica) skipStep() error {
	t := r.skipping.target
	if !r.maySkip(t) {
		r.skipping.target = nil
		return nil
	}
	if r.upkeep.durable < r.applied {
		return r.beginCheckpoint()
	}
	r.log.Warn("the disk is full, skipping committed ops",
		"replica", r.cfg.ID, "partition", r.cfg.Partition, "op", r.lineage.opOf(op.Number(t.index)))
	if err := r.jr.Skip(op.Number(t.index), t.term, codec.Encode(gapNote{Applied: r.applied, Members: t.members})); err != nil {
		return err
	}
	r.out.Synced, r.upkeep.unlink = true, true
	r.skipping.target, r.applier, r.sched.applyErr = nil, applier{}, nil
	return r.startNode()
}

// resumePoint returns the Raft index after which the replica follows the log, and the membership as of that index. If the
// checkpoint is older than the gap, it is damaged, and package consensus refuses to start from it.
func (r *Replica) resumePoint() (op.Number, consensus.Membership, error) {
	var gap gapNote
	if note := r.jr.Gap(); note != "" {
		if err := codec.Decode([]byte(note), &gap); err != nil {
			return 0, gap.Members, fmt.Errorf("%w: decode the record of a gap in the journal: %w", corrupt.ErrCorrupt, err)
		}
		if gap.Applied <= r.applied {
			return r.jr.First() - 1, gap.Members, nil
		}
	}
	return r.lineage.indexOf(r.applied), r.group.applied, nil
}
