package consensus

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/confchange"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"go.etcd.io/raft/v3"

	"purgelab/impl/internal/raftlog"
	"purgelab/model/op"
)

// Membership lists the members of a group. During a change (joint consensus) there are two sets
// of voters, and decisions need a majority of each. The group leaves that state automatically.
type Membership struct {
	Voters   []uint64 `cbor:"1,keyasint,omitempty"`
	Learners []uint64 `cbor:"2,keyasint,omitempty"` // receive the log, but do not vote
	// During joint consensus, Outgoing are the previous voters, and Next are those that become
	// learners afterwards.
	Outgoing  []uint64 `cbor:"3,keyasint,omitempty"`
	Next      []uint64 `cbor:"4,keyasint,omitempty"`
	AutoLeave bool     `cbor:"5,keyasint,omitempty"`
	// Gone lists removed members, whose IDs are never used again.
	Gone []uint64 `cbor:"6,keyasint,omitempty"`
}

// Voter reports whether a member may vote.
func (m *Membership) Voter(id uint64) bool { return slices.Contains(m.Voters, id) }

// Has reports whether a member belongs to the group, as a voter or a learner.
func (m *Membership) Has(id uint64) bool {
	return m.Voter(id) || slices.Contains(m.Learners, id) || slices.Contains(m.Outgoing, id)
}

// Joint reports whether the group is in joint consensus.
func (m *Membership) Joint() bool { return len(m.Outgoing) > 0 }

// HasQuorum reports whether the given members can decide without the others.
func (m *Membership) HasQuorum(ids []uint64) bool {
	majority := func(voters []uint64) bool {
		absent := slices.DeleteFunc(slices.Clone(voters), func(id uint64) bool { return slices.Contains(ids, id) })
		return 2*len(absent) < len(voters)
	}
	return majority(m.Voters) && (!m.Joint() || majority(m.Outgoing))
}

func (m *Membership) toRaft() *raftpb.ConfState {
	return &raftpb.ConfState{Voters: m.Voters, Learners: m.Learners, VotersOutgoing: m.Outgoing, LearnersNext: m.Next, AutoLeave: new(m.AutoLeave)}
}

func membership(c *raftpb.ConfState) Membership {
	sorted := func(ids []uint64) []uint64 {
		ids = slices.Clone(ids)
		slices.Sort(ids)
		return ids
	}
	return Membership{
		Voters: sorted(c.GetVoters()), Learners: sorted(c.GetLearners()),
		Outgoing: sorted(c.GetVotersOutgoing()), Next: sorted(c.GetLearnersNext()), AutoLeave: c.GetAutoLeave(),
	}
}

// Check rejects a membership that has no voters, or lists a member in conflicting roles.
func (m *Membership) Check() error {
	t := tracker.MakeProgressTracker(1, 0)
	cfg, _, err := confchange.Restore(confchange.Changer{Tracker: t, LastIndex: 1}, m.toRaft())
	if err != nil {
		return fmt.Errorf("invalid membership with voters %x: %w", m.Voters, err)
	}
	t.Config = cfg
	is := membership(t.ConfState())
	if len(is.Voters) == 0 {
		return errors.New("membership has no voters")
	}
	if err := is.toRaft().Equivalent(m.toRaft()); err != nil {
		return fmt.Errorf("invalid membership with voters %x: %w", m.Voters, err)
	}
	return nil
}

// Change is a request to change the membership of a raft group.
type Change struct {
	// Add is the member to add as a voter or learner, or 0. Adding a learner again promotes it.
	Add     uint64
	Learner bool
	Remove  []uint64
	// Context is opaque data that is returned when the change is applied.
	Context []byte
}

// Changed is a committed change of a raft group's membership.
type Changed struct {
	Op      op.Number
	Members Membership // from Op on
	Context []byte
}

// Members returns the group's membership as of the last call of Advance.
func (n *Node) Members() Membership { return n.members }

// ProposeChange proposes a membership change. If another change is in progress, raft replaces the
// proposal with an empty entry. Advance returns the change if it commits.
func (n *Node) ProposeChange(c Change) error {
	if n.role != Leader {
		return ErrNotLeader
	}
	v2 := &raftpb.ConfChangeV2{Context: c.Context}
	if c.Add != 0 {
		t := raftpb.ConfChangeAddNode
		if c.Learner {
			t = raftpb.ConfChangeAddLearnerNode
		}
		v2.Changes = append(v2.Changes, &raftpb.ConfChangeSingle{Type: t.Enum(), NodeId: new(c.Add)})
	}
	for _, id := range c.Remove {
		v2.Changes = append(v2.Changes, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: new(id)})
	}
	n.dirty = true
	if err := n.raw.ProposeConfChange(v2); err != nil {
		return fmt.Errorf("%w: %w", ErrDropped, err)
	}
	return nil
}

// resumeLeavingJoint proposes the end of joint consensus after a failed transfer of leadership. Raft drops
// its own proposal during a transfer, and repeats it only after the next entry, which an idle group lacks.
func (n *Node) resumeLeavingJoint() {
	if n.members.Joint() {
		_ = n.ProposeChange(Change{}) // it fails only if this member has stepped down, and then the next leader proposes it
	}
}

// Match returns the last op that a member is known to share with this leader. It returns false if
// this member does not lead, or has not heard from the other recently.
func (n *Node) Match(id uint64) (match op.Number, ok bool) {
	if n.role != Leader {
		return 0, false
	}
	n.raw.WithProgress(func(who uint64, _ raft.ProgressType, p tracker.Progress) {
		if who == id {
			match, ok = op.Number(p.Match), p.RecentActive
		}
	})
	return match, ok
}

// noteChanges remembers the membership changes among the committed entries es, for the next Advance
// to apply.
func (n *Node) noteChanges(es []raftlog.Entry) {
	for i := range es {
		if es[i].Type == raftlog.ConfChange {
			n.changes = append(n.changes, es[i])
		}
	}
}

// applyChanges applies the membership changes in the batch that Advance is finishing.
func (n *Node) applyChanges() []Changed {
	if len(n.changes) == 0 {
		return nil
	}
	var out []Changed
	for _, e := range n.changes {
		v2 := &raftpb.ConfChangeV2{}
		if err := proto.Unmarshal(e.Data, v2); err != nil {
			panic(fmt.Sprintf("consensus: invalid membership change at op %d: %v", e.Op, err))
		}
		gone := slices.Clip(n.members.Gone)
		for _, c := range v2.GetChanges() {
			if c.GetType() == raftpb.ConfChangeRemoveNode {
				gone = append(gone, c.GetNodeId())
			}
		}
		n.members = membership(n.raw.ApplyConfChange(v2))
		n.members.Gone = gone
		n.log.conf = n.members.toRaft()
		out = append(out, Changed{Op: e.Op, Members: n.members, Context: v2.GetContext()})
	}
	n.changes = n.changes[:0]
	return out
}
