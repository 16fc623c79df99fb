package group

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// maxProtocols bounds the protocols of a member, which are compared in pairs.
	maxProtocols = 32
	// maxPrefixBytes bounds the part of a member ID that repeats the client or instance ID.
	maxPrefixBytes = 128
)

// join handles JoinGroup. The request waits for the end of the rebalance, if there is one.
func (c *Coordinator) join(r Request, req *kmsg.JoinGroupRequest) {
	next := newMember(r, req)
	g := c.groups[req.Group]
	if g == nil {
		g = &group{name: req.Group}
	}
	old, err := c.admit(g, req, next)
	if err != nil {
		c.answer(r.Ticket, joinRefusal(req.MemberID, err))
		return
	}
	g = c.ensure(req.Group)
	defer c.account(g)
	if req.MemberID == "" {
		next.id = c.newMemberID(next)
	}
	switch {
	case req.MemberID == "" && next.instance == "" && req.Version >= 4:
		// The client must repeat the request with this ID, so that a client which gives up
		// and tries again does not leave members behind.
		g.pending = append(g.pending, pendingID{next.id, c.now + next.sessionTimeout})
		c.answer(r.Ticket, joinRefusal(next.id, kerr.MemberIDRequired))
	case old == nil:
		g.takePending(next.id)
		g.protocolType, g.members = req.ProtocolType, append(g.members, next)
		c.rebalance(g)
	case old.id == next.id:
		c.rejoin(g, old, next)
	default:
		c.replaceStatic(g, old, next, req.Version)
	}
}

// newMember returns the member that a request describes. It shares no bytes with the request.
func newMember(r Request, req *kmsg.JoinGroupRequest) *member {
	m := &member{
		id: req.MemberID, instance: orEmpty(req.InstanceID), clientID: r.ClientID, clientHost: r.ClientHost, joining: r.Ticket,
		sessionTimeout: Millis(req.SessionTimeoutMillis), rebalanceTimeout: Millis(req.RebalanceTimeoutMillis),
	}
	if req.Version == 0 || m.rebalanceTimeout < 0 {
		m.rebalanceTimeout = m.sessionTimeout
	}
	for _, p := range req.Protocols {
		m.protocols = append(m.protocols, kmsg.JoinGroupRequestProtocol{Name: p.Name, Metadata: append([]byte{}, p.Metadata...)})
	}
	return m
}

// admit checks whether a JoinGroup request may be accepted; next is the member as the request
// describes it. If that member is already in the group, admit returns its existing entry, which next
// will replace.
func (c *Coordinator) admit(g *group, req *kmsg.JoinGroupRequest, next *member) (old *member, err *kerr.Error) {
	switch {
	case req.Group == "" || len(req.Group) > maxNameBytes:
		return nil, kerr.InvalidGroupID
	case next.sessionTimeout < minSessionTimeout || next.sessionTimeout > maxSessionTimeout:
		return nil, kerr.InvalidSessionTimeout
	case max(len(next.instance), len(req.ProtocolType)) > maxNameBytes || len(req.Protocols) > maxProtocols ||
		slices.ContainsFunc(req.Protocols, func(p kmsg.JoinGroupRequestProtocol) bool { return len(p.Name) > maxNameBytes }):
		return nil, kerr.InvalidRequest
	case req.MemberID == "":
		old = g.static(req.InstanceID)
	case next.instance == "" && slices.ContainsFunc(g.pending, func(p pendingID) bool { return p.id == req.MemberID }):
	default:
		if old, err = g.identify(req.MemberID, req.InstanceID); err != nil {
			return nil, err
		}
	}
	if req.ProtocolType == "" || g.state != empty && req.ProtocolType != g.protocolType || g.shared(req.Protocols, old) == nil {
		return nil, kerr.InconsistentGroupProtocol
	}
	growth := next.size()
	if old != nil {
		next.instance, next.assignment, next.topics, next.synced = old.instance, old.assignment, old.topics, old.synced
		growth = next.size() - old.size()
	}
	if !c.hasRoom(g, growth) {
		return nil, kerr.GroupMaxSizeReached
	}
	return old, nil
}

func (c *Coordinator) newMemberID(m *member) string {
	prefix := m.instance
	if prefix == "" {
		prefix = m.clientID
	}
	c.memberIDs++
	return fmt.Sprintf("%s-%s-%d", strings.ToValidUTF8(prefix[:min(len(prefix), maxPrefixBytes)], ""), c.nonce, c.memberIDs)
}

// rejoin handles a JoinGroup from an existing member. If its protocols are unchanged and no
// rebalance is being prepared, the member has only missed the response, and gets it again. Otherwise
// the group rebalances. So does a stable group whose leader rejoins, because that is how the leader
// asks for the partitions to be reassigned.
func (c *Coordinator) rejoin(g *group, old, next *member) {
	unchanged := slices.EqualFunc(old.protocols, next.protocols, func(a, b kmsg.JoinGroupRequestProtocol) bool {
		return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata)
	})
	c.refuseWaiting(old, kerr.RebalanceInProgress)
	*old = *next
	if unchanged && (g.state == completingRebalance || g.state == stable && old.id != g.leader) {
		c.answerJoin(old, g.joinResponse(old))
	} else {
		c.rebalance(g)
	}
}

// replaceStatic handles the restart of a static member, and fences its earlier process. A
// stable group does not rebalance unless it must change its protocol.
func (c *Coordinator) replaceStatic(g *group, old, next *member, version int16) {
	c.refuseWaiting(old, kerr.FencedInstanceID)
	leader := g.leader
	if g.leader == old.id {
		g.leader = next.id
	}
	*old, c.dirty[g.name] = *next, g
	if g.state != stable || g.electProtocol() != g.protocol {
		c.rebalance(g)
		return
	}
	// A stable group ignores new assignments. Clients before version 9 lack SkipAssignment, so they
	// must not learn that they are the leader.
	resp := g.joinResponse(old)
	if resp.SkipAssignment = g.leader == old.id; version < 9 {
		resp.LeaderID, resp.Members, resp.SkipAssignment = leader, nil, false
	}
	c.answerJoin(old, resp)
}

// rebalance asks all members to join, and starts the next generation if they have.
func (c *Coordinator) rebalance(g *group) {
	if g.state != preparingRebalance {
		g.state, g.deadline = preparingRebalance, c.now+g.rebalanceTimeout()
		for _, m := range g.members {
			c.answerSync(m, syncRefusal(kerr.RebalanceInProgress))
		}
	}
	if len(g.members) == 0 || len(g.pending) == 0 && g.find(func(m *member) bool { return m.joining == 0 }) == nil {
		c.startGeneration(g)
	}
}

// startGeneration ends a rebalance and answers the waiting JoinGroup requests. Unless the group is
// empty, at least one member must be waiting.
func (c *Coordinator) startGeneration(g *group) {
	g.generation++
	c.dirty[g.name] = g
	if len(g.members) == 0 {
		g.state, g.protocol, g.leader = empty, "", ""
		return
	}
	g.state, g.protocol, g.deadline = completingRebalance, g.electProtocol(), c.now+g.rebalanceTimeout()
	if g.find(func(m *member) bool { return m.id == g.leader && m.joining != 0 }) == nil {
		g.leader = g.find(func(m *member) bool { return m.joining != 0 }).id
	}
	for _, m := range g.members {
		m.synced = false
		c.answerJoin(m, g.joinResponse(m))
	}
}

func (g *group) joinResponse(to *member) *kmsg.JoinGroupResponse {
	resp := &kmsg.JoinGroupResponse{
		Generation: g.generation, ProtocolType: new(g.protocolType), Protocol: new(g.protocol), LeaderID: g.leader, MemberID: to.id,
	}
	if to.id == g.leader {
		for _, m := range g.members {
			resp.Members = append(resp.Members, kmsg.JoinGroupResponseMember{MemberID: m.id, InstanceID: orNil(m.instance), ProtocolMetadata: m.metadata(g.protocol)})
		}
	}
	return resp
}

// answerJoin answers the member's JoinGroup, if one waits.
func (c *Coordinator) answerJoin(m *member, resp *kmsg.JoinGroupResponse) {
	if m.joining != 0 {
		c.answer(m.joining, resp)
		m.joining = 0
		c.keepAlive(m)
	}
}

func (c *Coordinator) refuseWaiting(m *member, err *kerr.Error) {
	c.answerJoin(m, joinRefusal(m.id, err))
	c.answerSync(m, syncRefusal(err))
}
