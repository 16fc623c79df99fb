package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/defect"
	"purgelab/impl/internal/raftlog"
	"purgelab/model/op"
)

// Errors that a Node returns for a proposal, read or message that had no effect.
var (
	// ErrNotLeader means that the proposal or read was dropped because this member does not lead.
	ErrNotLeader = errors.New("consensus: not the leader")
	// ErrDropped means that the proposal was dropped because too many entries are uncommitted, or
	// during a transfer of leadership.
	ErrDropped = errors.New("consensus: proposal dropped")
	// ErrRefused means that a message is not allowed from the network, and was ignored.
	ErrRefused = errors.New("consensus: message refused")
)

// Role is a member's raft role.
type Role uint8

// The raft roles. A pre-candidate asks whether it could win an election before it raises its term.
const (
	Follower Role = iota
	PreCandidate
	Candidate
	Leader
)

var roleNames = [...]string{"follower", "pre-candidate", "candidate", "leader"}

func (r Role) String() string { return roleNames[r] }

// Status describes a member's raft state.
type Status struct {
	Role   Role
	Leader uint64 // 0: unknown
	Term   uint64
	Commit op.Number // as of the last batch
	// OwnTermEntry is the op of this leader's first entry in Term, or 0 until a batch has
	// contained it. The leader's state may be stale until that op is applied.
	OwnTermEntry op.Number
}

// Node is one member of a raft group. After a panic in any of its methods it
// must be discarded; see Recovered.
type Node struct {
	id      uint64
	members Membership
	raw     *raft.RawNode
	log     *storage

	heartbeat, election int // ticks
	defects             defect.Set
	persisted           func(*raftlog.Entry) bool // see Config.Persisted

	// A cache of raft's status, valid after every method. Reading the status allocates, so it is
	// refreshed only when a call may have changed it.
	role       Role
	leader     uint64
	term, vote uint64

	ownTerm op.Number     // Status.OwnTermEntry
	beat    int           // leader only: ticks since raft was last ticked; < heartbeat
	timer   electionTimer // does not advance in a leader

	offer  Offer       // see Offered
	offers []sentOffer // this leader's outstanding snapshot offers

	floor    floor  // see giveway.go
	abstains bool   // see Abstain
	drops    func() // see DropProposals
	forgot   bool   // a defect runs this member although it has lost data
	carried  bool   // a defect acknowledges the outstanding batch before its fsync

	dirty bool // raft may have work for Ready; avoids RawNode.HasReady, which allocates
	ready bool // raft is known to have work for Ready; implies dirty
	out   bool // a batch is outstanding: Ready has returned it, and Advance is due

	hard    raftlog.State   // raft's hard state as of the last batch
	saved   raftlog.State   // the hard state last returned for writing; its Commit may lag
	front   raftlog.State   // Batch.State of the outstanding batch
	entries []raftlog.Entry // Batch.Entries of the outstanding batch; the slice is reused
	changes []raftlog.Entry // membership changes in the outstanding batch
}

// Status returns this member's raft state.
func (n *Node) Status() Status {
	return Status{Role: n.role, Leader: n.leader, Term: n.term, Commit: n.hard.Commit, OwnTermEntry: n.ownTerm}
}

// Tick advances the member's election and heartbeat timers by one tick.
func (n *Node) Tick() {
	if n.role == Leader {
		n.beat++
		if n.beat == n.heartbeat {
			n.beat = 0
			transferring := n.Transferring()
			n.raw.Tick()
			if transferring && !n.Transferring() {
				n.resumeLeavingJoint()
			}
			n.ageOffers()
			n.changed()
		}
		return
	}
	if n.leader == raft.None {
		n.log.release(n.log.log.Last()) // nothing commits soon
	}
	n.timer.tick(n.role == Candidate && n.out)
	// This comes first, because a campaign restarts the timer even if raft skips it, as it does for a learner.
	if n.timer.elapsed >= n.election && n.role == Follower && n.leader != raft.None {
		_ = n.raw.ForgetLeader()
		n.changed()
	}
	if n.timer.expired() && n.mayCampaign() {
		n.timer.reset(false)
		_ = n.raw.Campaign() // never fails; raft silently skips a campaign that it cannot start
		n.changed()
	}
}

// Step processes a message from another member. It keeps parts of the message, so decode a new
// copy for each delivery. An error means that the message was ignored; the caller can continue.
func (n *Node) Step(m *raftpb.Message) error {
	from, term := m.GetFrom(), m.GetTerm()
	if n.announcesFloor(m) {
		n.learnFloor(m)
		return nil
	}
	if !crossesNetwork(m.GetType()) || m.GetTo() != n.id || from == n.id || from == 0 || term == 0 || !n.mayBe(m) {
		return fmt.Errorf("%w: %v of term %d from member %d to member %d, received by member %d", ErrRefused, m.GetType(), term, from, m.GetTo(), n.id)
	}
	if n.acksNothing(m) || m.GetType() == raftpb.MsgTimeoutNow && !n.mayCampaign() {
		return nil
	}
	if m.GetType() == raftpb.MsgSnap {
		if forRaft, err := n.takeOffer(m); !forRaft {
			return err
		}
	}
	if m.GetType() == raftpb.MsgVote || m.GetType() == raftpb.MsgPreVote {
		m = n.waive(m)
	}
	n.defectIgnoreCandidateLog(m)
	votedFor := n.vote
	if n.term != term {
		votedFor = raft.None // the vote was cast in another term
	}
	steady := n.steady(m)
	if err := n.raw.Step(m); err != nil {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	n.dirty = true
	if !steady {
		n.changed()
	}
	switch m.GetType() {
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
		if n.leader == from && n.term == term {
			n.timer.reset(true)
		}
	case raftpb.MsgTimeoutNow:
		n.timer.reset(true)
	case raftpb.MsgVote:
		if n.vote == from && n.term == term && votedFor != from {
			n.timer.reset(true)
		} else if n.role == Candidate && n.term == term {
			n.timer.waiting = false // the vote may be split, and then waiting does not help
		}
	}
	if isElection(m.GetType()) {
		n.learnCommit(m)
	}
	return nil
}

// mayBe reports whether the sender of m is allowed to send it. Responses must come from a known member.
// Messages of a leader or candidate may also come from an unknown sender, because the local log may lack
// the membership change that added it. They are refused if the sender is known to have been removed.
// A transfer of leadership must be from or to the leader of the current term.
func (n *Node) mayBe(m *raftpb.Message) bool {
	switch m.GetType() {
	case raftpb.MsgApp, raftpb.MsgSnap, raftpb.MsgHeartbeat, raftpb.MsgVote, raftpb.MsgPreVote:
		return !slices.Contains(n.members.Gone, m.GetFrom())
	case raftpb.MsgTimeoutNow:
		return m.GetFrom() == n.leader && m.GetTerm() == n.term
	case raftpb.MsgTransferLeader:
		return n.role == Leader && m.GetTerm() == n.term // a follower would forward it, and raft panics on its term
	}
	return n.members.Has(m.GetFrom())
}

// crossesNetwork reports whether members may send each other this type of message, given that
// proposals are never forwarded.
func crossesNetwork(t raftpb.MessageType) bool {
	switch t {
	case raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgSnap, raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp,
		raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgTransferLeader, raftpb.MsgTimeoutNow:
		return true
	}
	return false
}

// acksNothing reports whether m is an append response for op 0, which must be dropped. A follower
// sends such a response only to tell a leader of an older term to step down. If the receiver has
// meanwhile been elected in the newer term, raft would read it as "this follower's log is empty"
// and try to send op 1, which exists only as a snapshot. The follower would then receive nothing
// for the rest of the term.
func (n *Node) acksNothing(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgAppResp && m.GetTerm() == n.term && m.GetIndex() == 0
}

// steady reports whether a message cannot change role, leader, term or vote. That is true of
// normal replication traffic and of messages from older terms.
func (n *Node) steady(m *raftpb.Message) bool {
	term := m.GetTerm()
	if term != n.term {
		return term < n.term
	}
	switch m.GetType() {
	case raftpb.MsgApp, raftpb.MsgHeartbeat:
		return n.role == Follower && n.leader == m.GetFrom()
	case raftpb.MsgAppResp, raftpb.MsgHeartbeatResp:
		return true
	}
	return false
}

// Propose proposes entries, all or none. After an error they never take effect; otherwise they
// may commit later. The data is copied, and no entry may be empty.
func (n *Node) Propose(data ...[]byte) error {
	if n.role != Leader {
		return ErrNotLeader
	}
	if n.drops != nil {
		n.drops()
		return ErrDropped
	}
	es := make([]*raftpb.Entry, len(data))
	for i, d := range data {
		if len(d) == 0 {
			panic("consensus: cannot propose empty data, which raft reserves for its own entries")
		}
		es[i] = &raftpb.Entry{Data: d}
	}
	n.dirty = true
	err := n.raw.Step(&raftpb.Message{Type: proposalType, From: &n.id, Entries: es})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDropped, err)
	}
	return nil
}

var proposalType = raftpb.MsgProp.Enum()

// DropProposals injects a fault for the simulator: every proposal fails with ErrDropped, and the
// callback dropped is called for each. Passing nil ends the fault.
func (n *Node) DropProposals(dropped func()) { n.drops = dropped }

// ReadIndex starts a linearizable read. A later batch has a Read with the op to wait for. No
// answer comes if leadership is lost, so the caller needs a timeout, and a retry needs a new ctx.
// A ctx must never be reused, even after a restart: for example, put a boot number in its high
// half and a counter in its low half.
func (n *Node) ReadIndex(ctx uint64) error {
	if n.role != Leader {
		return ErrNotLeader
	}
	n.dirty = true
	n.raw.ReadIndex(binary.BigEndian.AppendUint64(nil, ctx))
	return nil
}

// changed notes that raft may have new output or a new role.
func (n *Node) changed() {
	n.dirty = true
	n.refresh()
}

// refresh copies the role, leader, term and vote from the raft library. It clears the state that
// only a leader keeps, unless this member still leads in the same term.
func (n *Node) refresh() {
	s := n.raw.BasicStatus()
	role, term := roles[s.RaftState], s.GetTerm()
	if role != Leader || term != n.term || n.role != Leader {
		n.ownTerm, n.beat, n.offers = 0, 0, n.offers[:0]
	}
	if role == Candidate && term != n.term {
		n.timer.waiting = true // for the fsyncs of the votes
	}
	n.role, n.leader, n.term, n.vote = role, s.Lead, term, s.GetVote()
}

var roles = [...]Role{
	raft.StateFollower:     Follower,
	raft.StateCandidate:    Candidate,
	raft.StateLeader:       Leader,
	raft.StatePreCandidate: PreCandidate,
}
