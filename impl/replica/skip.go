package replica

import (
	"fmt"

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
// It votes and acknowledges as before, but it applies nothing until a snapshot fits; see opLog.needsSnapshot.
//
// Every majority must still have a replica without a gap. A committed op is safe once a majority without gaps has acknowledged
// it. Only a replica that lacks a safe op may skip, so the majority with the last one never does. That majority also holds
// every op that a skipping replica drops from its journal. A leader's heartbeats carry the last safe op.

// skipping is the state of that rule.
type skipping struct {
	// target is where the replica is about to skip to, or nil. It lasts for left ticks.
	target *skipTarget
	left   int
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

func (s *skipping) tick() {
	s.left = max(0, s.left-1)
	if s.left == 0 {
		s.target = nil
	}
}

// noteSkipRequest takes the data of an offer that Raft has accepted from the leader.
func (d *fullDisk) noteSkipRequest(o consensus.Offer, data []byte) {
	t := &skipTarget{entryID: entryID{uint64(o.Op), o.Term}}
	if len(data) > 0 && codec.Decode(data, &t.members) == nil && t.members.Check() == nil {
		d.planSkip(t)
	}
}

// skipForSnapshot frees the journal of a stranded replica for a snapshot that does not fit. It reports whether it will.
func (d *fullDisk) skipForSnapshot(m *transfer.Manifest) bool {
	if !d.ops.needsSnapshot() || d.ops.jr.Bytes() <= d.cfg.leastRemoval() {
		return false
	}
	x, _, err := d.cfg.decodeExtra(m.Point.Extra)
	return err == nil && d.planSkip(&skipTarget{entryID{uint64(d.ops.indexOf(m.Point.Applied)), m.Term}, x.Members})
}

func (d *fullDisk) planSkip(t *skipTarget) bool {
	if !d.maySkip(t) {
		return false
	}
	d.skipping.target, d.skipping.left = t, d.cfg.ElectionTicks
	return true
}

// maySkip reports whether the replica lacks a safe op up to t, and is in a state to skip.
func (d *fullDisk) maySkip(t *skipTarget) bool {
	safe := *d.safe
	if t.index < safe.index {
		safe = t.entryID
	}
	lacksSafe := safe.index > 0 && !d.ops.holdsEntry(safe.index, safe.term) && t.term <= d.raft.Status().Term
	return lacksSafe && (d.reportsFull() || d.ops.needsSnapshot()) && !d.dir.Member.Joining && d.cfg.Design.Agrees() && d.discards.CanDiscard()
}

// confirmSkip reports whether the replica may still skip to its target, and drops the target if not.
func (d *fullDisk) confirmSkip() bool {
	if !d.maySkip(d.skipping.target) {
		d.skipping.target = nil
	}
	return d.skipping.target != nil
}

// skip continues the journal after the target. A checkpoint must cover the applied ops. The caller must restart Raft.
func (d *fullDisk) skip() error {
	t := d.skipping.target
	d.log.warn("the disk is full, skipping committed ops", "op", d.ops.opOf(op.Number(t.index)))
	if err := d.ops.jr.Skip(op.Number(t.index), t.term, codec.Encode(gapNote{Applied: d.ops.applied, Members: t.members})); err != nil {
		return err
	}
	d.skipping.target, d.ops.applyErr = nil, nil
	return nil
}

// resumePoint returns the Raft index after which the replica follows the log, and the membership as of that index. Its argument is the
// membership as of the last applied op. If the checkpoint is older than the gap,
// it is damaged, and package consensus refuses to start from it.
func (l *opLog) resumePoint(applied consensus.Membership) (op.Number, consensus.Membership, error) {
	var gap gapNote
	if note := l.jr.Gap(); note != "" {
		if err := codec.Decode([]byte(note), &gap); err != nil {
			return 0, gap.Members, fmt.Errorf("%w: decode the record of a gap in the journal: %w", corrupt.ErrCorrupt, err)
		}
		if gap.Applied <= l.applied {
			return l.jr.First() - 1, gap.Members, nil
		}
	}
	return l.indexOf(l.applied), applied, nil
}
