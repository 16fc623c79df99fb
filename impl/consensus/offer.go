package consensus

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/model/op"
)

// A leader sends a snapshot message when a follower needs ops that were compacted. Here that
// message is only an offer: it carries no state, and raft must not restore it. The follower's
// caller fetches the state itself, and restarts the member on a log that continues after it.
// Until then the leader sends that member only heartbeats, and a timer ends the wait.
//
//	leader                                member
//	  ── snapshot (op, term) ───────────►  Offered: the caller starts the download
//	  ◄─ the callers' transfer messages ►  the leader calls Fetching for each request
//	                                       New: restart on the downloaded state
//	  ◄─ the caller reports the result ──
//	  Fetched: the leader probes the member's log and resumes replication
//	  or, after offerTimeouts without a message, the leader sends a new offer

// offerTimeouts is the number of election timeouts after which an unanswered snapshot offer
// expires.
const offerTimeouts = 4

// Offer is a leader's notice to a lagging follower that it can download a snapshot of the state up
// to op Op. It carries no data.
type Offer struct {
	From uint64
	Op   op.Number
	Term uint64 // of Op
}

// sentOffer is a snapshot offer whose result this leader is waiting for.
type sentOffer struct {
	to   uint64
	left int // raft ticks until the offer expires
}

// Offered returns the latest snapshot offer that this follower has received from its leader, and
// forgets it. It returns false if there is none.
func (n *Node) Offered() (Offer, bool) {
	o := n.offer
	n.offer = Offer{}
	return o, o.From != 0
}

// OfferOf returns this leader's offer of a snapshot up to a committed op, for a member to which raft has made none.
func (n *Node) OfferOf(to uint64, last op.Number, term uint64) *raftpb.Message {
	return &raftpb.Message{Type: raftpb.MsgSnap.Enum(), From: new(n.id), To: &to, Term: new(n.term), Snapshot: &raftpb.Snapshot{
		Metadata: &raftpb.SnapshotMetadata{ConfState: n.log.conf, Index: new(uint64(last)), Term: &term},
	}}
}

// Fetching tells the leader that follower id is still downloading its snapshot. It restarts the
// timeout after which the leader would treat the transfer as failed.
func (n *Node) Fetching(id uint64) {
	for i := range n.offers {
		if n.offers[i].to == id {
			n.offers[i].left = n.offerTicks()
		}
	}
}

// Fetched reports that a follower has installed the offered snapshot or, if ok is false, has
// given up.
func (n *Node) Fetched(id uint64, ok bool) {
	if n.role != Leader {
		return
	}
	n.offers = slices.DeleteFunc(n.offers, func(o sentOffer) bool { return o.to == id })
	status := raft.SnapshotFinish
	if !ok {
		status = raft.SnapshotFailure
	}
	n.raw.ReportSnapshot(id, status) // no effect unless raft is waiting for this snapshot
	n.dirty = true
}

// offerTicks returns how long a leader waits for a follower to make progress on downloading a
// snapshot. The unit is ticks of the raft library, one per heartbeat interval.
func (n *Node) offerTicks() int { return offerTimeouts * n.election / n.heartbeat }

// noteOffers starts a timeout for each outgoing MsgSnap in ms. Such a message only offers a
// snapshot, which the follower then has to download.
func (n *Node) noteOffers(ms []*raftpb.Message) {
	for _, m := range ms {
		if m.GetType() == raftpb.MsgSnap {
			n.offers = append(n.offers, sentOffer{m.GetTo(), n.offerTicks()})
		}
	}
}

// ageOffers advances the timeouts of the snapshots that followers were asked to download. A transfer
// whose timeout expires without progress is marked as failed.
func (n *Node) ageOffers() {
	for i := 0; i < len(n.offers); {
		n.offers[i].left--
		if n.offers[i].left > 0 {
			i++
			continue
		}
		n.Fetched(n.offers[i].to, false)
	}
}

// takeOffer handles a MsgSnap, which invites this member to download the leader's snapshot. It
// returns true if the local log already has the snapshot's last op; the caller then passes m to the
// raft library, which merely acknowledges it.
//
// Otherwise the snapshot is needed, and takeOffer saves the invitation for the caller to collect
// with Offered. It ignores one that is not from the current leader.
func (n *Node) takeOffer(m *raftpb.Message) (forRaft bool, err error) {
	meta := m.GetSnapshot().GetMetadata()
	o := Offer{From: m.GetFrom(), Op: op.Number(meta.GetIndex()), Term: meta.GetTerm()}
	if o.Op == 0 || o.Term == 0 || !named(meta.GetConfState(), n.id) {
		return false, fmt.Errorf("%w: snapshot offer (op %d, term %d, voters %v) names no op or does not include member %d", ErrRefused, o.Op, o.Term, meta.GetConfState().GetVoters(), n.id)
	}
	if n.holds(o) {
		return true, nil
	}
	if n.role == Follower && n.leader == o.From && n.term == m.GetTerm() {
		n.offer = o
	}
	return false, nil
}

// holds reports whether this member's log already contains the last op of the offered snapshot. A
// snapshot covers only committed ops, so such an entry will never be truncated.
func (n *Node) holds(o Offer) bool {
	if o.Op <= n.hard.Commit {
		return true
	}
	term, err := n.log.Term(uint64(o.Op))
	return err == nil && term == o.Term
}

// AcknowledgeCommitted tells the leader of the committed ops that this member holds beyond the commit index of a heartbeat.
// That index is at most the last op that the leader knows this member to have.
func (n *Node) AcknowledgeCommitted(heartbeat *raftpb.Message) {
	if heartbeat.GetCommit() >= uint64(n.hard.Commit) || !n.steady(heartbeat) || heartbeat.GetTerm() != n.term {
		return
	}
	// Raft answers an append that begins below its commit index with that index.
	empty := &raftpb.Message{Type: raftpb.MsgApp.Enum(), From: heartbeat.From, To: heartbeat.To, Term: heartbeat.Term}
	_ = n.Step(empty) // the heartbeat itself is refused for the same reason
}

func named(c *raftpb.ConfState, id uint64) bool {
	return slices.Contains(c.GetVoters(), id) || slices.Contains(c.GetLearners(), id) || slices.Contains(c.GetVotersOutgoing(), id)
}

// Snapshot implements raft.Storage. It returns only metadata: the last op that was compacted out of
// the log, and the current membership, which includes the receiver. The receiver treats that as an
// offer and fetches the data separately, so raft never restores this snapshot.
func (s *storage) Snapshot() (*raftpb.Snapshot, error) {
	base := s.log.First() - 1
	if base <= 1 {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	term, err := s.log.Term(base)
	if err != nil {
		return nil, s.failed(err, "term of op %d", base)
	}
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		ConfState: s.conf, Index: new(uint64(base)), Term: new(term),
	}}, nil
}
