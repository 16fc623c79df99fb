package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// sync handles SyncGroup. A member's request waits until the group leader has sent the assignments.
func (c *Coordinator) sync(t Ticket, req *kmsg.SyncGroupRequest) {
	g := c.groups[req.Group]
	m, err := g.current(req.MemberID, req.InstanceID, req.Generation)
	switch {
	case err != nil:
	case req.ProtocolType != nil && *req.ProtocolType != g.protocolType, req.Protocol != nil && *req.Protocol != g.protocol:
		err = kerr.InconsistentGroupProtocol
	case g.state == preparingRebalance:
		err = kerr.RebalanceInProgress
	case g.state == completingRebalance && m.id == g.leader:
		err = c.assign(g, req.GroupAssignment)
	}
	if err != nil {
		c.answer(t, syncRefusal(err))
		return
	}
	c.answerSync(m, syncRefusal(kerr.RebalanceInProgress))
	m.syncing, m.synced = t, true
	if g.state != stable {
		return
	}
	for _, m := range g.members {
		if m.syncing != 0 {
			c.answerSync(m, &kmsg.SyncGroupResponse{ProtocolType: new(g.protocolType), Protocol: new(g.protocol), MemberAssignment: m.assignment})
		}
	}
}

// assign stores the partition assignments that the group's leader sent in SyncGroup, which makes the
// group stable. A member that the leader omits gets an empty assignment.
func (c *Coordinator) assign(g *group, assignments []kmsg.SyncGroupRequestGroupAssignment) *kerr.Error {
	byMember := map[string][]byte{}
	for _, a := range assignments {
		byMember[a.MemberID] = a.MemberAssignment
	}
	topics, growth := make([][]assignedTopic, len(g.members)), 0
	for i, m := range g.members {
		if topics[i] = m.topics; g.protocolType == consumerProtocol && !c.outlived(m) {
			topics[i] = c.assignedTopics(byMember[m.id])
		}
		growth += assignmentSize(byMember[m.id], topics[i]) - assignmentSize(m.assignment, m.topics)
	}
	if !c.hasRoom(g, growth) {
		return kerr.GroupMaxSizeReached
	}
	for i, m := range g.members {
		m.assignment, m.topics = slices.Clone(byMember[m.id]), topics[i]
	}
	g.state, c.dirty[g.name] = stable, g
	c.account(g)
	return nil
}

// assignedTopics decodes a consumer's assignment from SyncGroup, and returns the topics in which the
// consumer was given at least one partition.
func (c *Coordinator) assignedTopics(assignment []byte) (topics []assignedTopic) {
	in := kbin.Reader{Src: assignment}
	in.Int16() // skip the version; in all versions the partitions come next
	for n := in.ArrayLen(); n > 0; n-- {
		t, partitions := assignedTopic{name: in.String(), id: -1}, int(in.ArrayLen())
		if current, ok := c.topics[t.name]; ok {
			t.id = int64(current.ID)
		}
		in.Span(4 * max(partitions, 0))
		if in.Ok() && partitions > 0 {
			topics = append(topics, t)
		}
	}
	return topics
}

// outlived reports whether a member was assigned a topic that has since been deleted and created
// again. Requests identify topics by name, so the member would carry its old position into the new
// topic. Its commits to that topic are therefore refused, and its next heartbeat fails and removes
// it from the group. The removal is needed because only a failed heartbeat makes every client forget
// its positions; a cooperative client may keep them after a refused commit or a rebalance.
func (c *Coordinator) outlived(m *member) bool { return slices.ContainsFunc(m.topics, c.replaced) }

func (c *Coordinator) replaced(t assignedTopic) bool {
	current, ok := c.topics[t.name]
	return ok && int64(current.ID) != t.id
}

// answerSync answers the member's SyncGroup, if one waits.
func (c *Coordinator) answerSync(m *member, resp *kmsg.SyncGroupResponse) {
	if m.syncing != 0 {
		c.answer(m.syncing, resp)
		m.syncing = 0
		c.keepAlive(m)
	}
}
