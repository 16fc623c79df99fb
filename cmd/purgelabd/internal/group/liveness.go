package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c *Coordinator) keepAlive(m *member) { m.expires = c.now + m.sessionTimeout }

func (c *Coordinator) heartbeat(req *kmsg.HeartbeatRequest) *kerr.Error {
	g := c.groups[req.Group]
	m, err := g.current(req.MemberID, req.InstanceID, req.Generation)
	if err != nil {
		return err
	}
	if c.outlived(m) {
		c.removeMembers(g, func(other *member) bool { return other == m })
		c.account(g)
		return kerr.UnknownMemberID
	}
	c.keepAlive(m)
	if g.state == preparingRebalance {
		return kerr.RebalanceInProgress
	}
	return nil
}

// leave handles LeaveGroup. An administrator names a static member by its instance ID alone.
func (c *Coordinator) leave(req *kmsg.LeaveGroupRequest) *kmsg.LeaveGroupResponse {
	g, resp := c.groups[req.Group], &kmsg.LeaveGroupResponse{}
	if g == nil {
		g = &group{}
	} else {
		defer c.account(g)
	}
	named := req.Members
	if req.Version < 3 {
		named = []kmsg.LeaveGroupRequestMember{{MemberID: req.MemberID}}
	}
	leaving := map[*member]bool{}
	for _, n := range named {
		m, err := g.identify(n.MemberID, n.InstanceID)
		if static := g.static(n.InstanceID); static != nil && n.MemberID == "" {
			m, err = static, nil
		} else if g.takePending(n.MemberID) {
			err = nil
		}
		leaving[m] = true
		resp.Members = append(resp.Members, kmsg.LeaveGroupResponseMember{MemberID: n.MemberID, InstanceID: n.InstanceID, ErrorCode: codeOf(err)})
	}
	if req.Version < 3 {
		resp.ErrorCode = resp.Members[0].ErrorCode
	}
	c.removeMembers(g, func(m *member) bool { return leaving[m] })
	return resp
}

// expire removes a group's members that have timed out, ends a rebalance that is overdue, and deletes
// the group if it has been unused for too long.
func (c *Coordinator) expire(g *group) {
	if g.removal != 0 && c.now >= g.removal {
		c.deleteGroup(g)
		return
	}
	late, preparing := c.now >= g.deadline, g.state == preparingRebalance
	g.pending = slices.DeleteFunc(g.pending, func(p pendingID) bool { return c.now >= p.expires })
	c.removeMembers(g, func(m *member) bool {
		switch {
		case m.joining != 0 || m.syncing != 0:
			return false
		case c.now >= m.expires:
			return true
		case preparing: // a static member keeps its partitions for its whole session
			return late && m.instance == ""
		}
		return late && !m.synced
	})
	if late && preparing && g.find(func(m *member) bool { return m.joining != 0 }) != nil {
		c.startGeneration(g)
	}
	c.account(g)
}

// removeMembers removes the members that match, and rebalances the rest. Even if none matches, it
// checks whether a rebalance in progress can now complete: the rebalance may have been waiting only
// for a client that was given a member ID but never joined with it.
func (c *Coordinator) removeMembers(g *group, match func(*member) bool) {
	before := len(g.members)
	g.members = slices.DeleteFunc(g.members, func(m *member) bool {
		if !match(m) {
			return false
		}
		c.refuseWaiting(m, kerr.UnknownMemberID)
		c.dirty[g.name] = g
		return true
	})
	if len(g.members) < before || g.state == preparingRebalance {
		c.rebalance(g)
	}
}
