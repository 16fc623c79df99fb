package invariant

import (
	"slices"

	"purgelab/impl/consensus"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// digest holds the parts of a replica's state that trace events do not report: its Raft members,
// its last handled purge and its last timestamp. They depend only on the applied log entries, so
// all replicas must have the same digest at the same log index, even after a restart or a snapshot
// install.
type digest struct {
	members   consensus.Membership
	settled   op.Generation
	timestamp op.Timestamp
	replica   int // that reported it
}

// sameDigest checks that replicas with the same applied log index agree on the Raft membership, the
// last purge processed and the last message timestamp. The first replica to reach an index sets the
// expected values.
func (c *Checker) sameDigest(p *reference, id int, m Subject, v *replica.View) {
	x, ok := m.(interface{ Members() consensus.Membership })
	f := &v.Facts
	if !ok || v.Purging || f.Pending != nil || f.Applied < f.Front {
		return
	}
	got, want := digest{x.Members(), f.Settled, f.LastTimestamp, id}, p.digests[f.Applied]
	if c.resets != nil {
		got.settled = 0 // replicas purge between different ops
	}
	switch {
	case want == nil:
		p.digests[f.Applied] = new(got)
	case !sameMembers(&got.members, &want.members):
		c.report(p, id, "HistoryAgreement", "members-differ",
			"after op %d the members are %+v, but replica %d had %+v", f.Applied, actual(got.members), want.replica, expected(want.members))
	case got.settled != want.settled:
		c.report(p, id, "RetryIdempotent", "settled-purge-differs",
			"after op %d the last settled purge is %d, but replica %d had %d", f.Applied, actual(got.settled), want.replica, expected(want.settled))
	case got.timestamp != want.timestamp:
		c.report(p, id, "HistoryAgreement", "timestamp-differs",
			"after op %d the last timestamp is %d, but replica %d had %d", f.Applied, actual(got.timestamp), want.replica, expected(want.timestamp))
	}
}

func sameMembers(a, b *consensus.Membership) bool {
	return slices.Equal(a.Voters, b.Voters) && slices.Equal(a.Learners, b.Learners) &&
		slices.Equal(a.Outgoing, b.Outgoing) && slices.Equal(a.Gone, b.Gone)
}
