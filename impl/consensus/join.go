package consensus

import (
	"slices"

	"purgelab/impl/internal/memberid"
)

const (
	joinTicks  = 20 // minimum interval between a member's requests to join
	joinSpread = 7
)

// JoinPause returns how many ticks a joining member waits before it repeats its request; asked
// counts its attempts. The pause varies to avoid lockstep with the leader's periodic quorum check.
// Just after that check, the leader sees every follower as inactive and cannot promote one.
func JoinPause(asked int) int { return joinTicks + asked%joinSpread }

// Admission returns the next change that this leader proposes for a member that asks to join, or false if none is due.
// The first change adds the member as a learner. Once it has every committed op, the second makes it a voter. Both remove
// the earlier members of its machine, but an earlier voter stays until the second.
func (n *Node) Admission(id uint64) (c Change, due bool) {
	now := &n.members
	if now.Joint() || now.Voter(id) {
		return c, false
	}
	c = Change{Add: id, Learner: !now.Has(id)}
	if match, active := n.Match(id); !c.Learner && (!active || match < n.hard.Commit) {
		return c, false
	}
	for _, old := range slices.Concat(now.Voters, now.Learners) {
		if memberid.Machine(old) == memberid.Machine(id) && old != id && !(c.Learner && now.Voter(old)) {
			c.Remove = append(c.Remove, old)
		}
	}
	return c, true
}
