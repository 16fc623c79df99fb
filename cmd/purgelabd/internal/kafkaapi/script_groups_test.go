package kafkaapi_test

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// scriptMember is a group member in a test script, which selects it with the argument "as". It
// remembers the member ID and the generation that the coordinator has given it.
type scriptMember struct {
	*wire
	id         string
	instance   *string
	generation int32
	waiting    kmsg.Request
}

func (s *script) member() *scriptMember {
	name := s.text("as")
	if s.members[name] == nil {
		s.members[name] = &scriptMember{wire: dial(s.t, s.RemoteAddr().String()), generation: -1}
	}
	m := s.members[name]
	if s.HasArg("instance") {
		m.instance = new(s.text("instance"))
	}
	if s.HasArg("id") {
		m.id = s.text("id")
	}
	return m
}

// nameOf replaces a member ID, which is random, with the name of its client.
func (s *script) nameOf(id string) string {
	for name, m := range s.members {
		if m.id == id && id != "" {
			return name
		}
	}
	return "?"
}

func (s *script) generation(m *scriptMember) int32 {
	return int32(s.number("generation", int64(m.generation)))
}

// join runs the script command for JoinGroup. Each input line has a protocol, followed by the
// topics that the member subscribes to.
func (s *script) join() {
	s.awaitCoordinator()
	m := s.member()
	req := &kmsg.JoinGroupRequest{
		Group: s.text("group"), MemberID: m.id, InstanceID: m.instance, ProtocolType: "consumer",
		SessionTimeoutMillis: int32(s.number("session", 600_000)), RebalanceTimeoutMillis: int32(s.number("rebalance", 600_000)),
	}
	if s.HasArg("type") {
		req.ProtocolType = s.text("type")
	}
	for line := range strings.Lines(s.Input) {
		f := strings.Fields(line)
		req.Protocols = append(req.Protocols, kmsg.JoinGroupRequestProtocol{Name: f[0], Metadata: (&kmsg.ConsumerMemberMetadata{Topics: f[1:]}).AppendTo(nil)})
	}
	s.start(m, req)
}

// sync runs the script command for SyncGroup. Each input line has a member and its assignment.
func (s *script) sync() {
	m := s.member()
	req := &kmsg.SyncGroupRequest{Group: s.text("group"), MemberID: m.id, InstanceID: m.instance, Generation: s.generation(m)}
	req.ProtocolType, req.Protocol = new("consumer"), new(s.text("protocol"))
	for line := range strings.Lines(s.Input) {
		f := strings.Fields(line)
		req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: s.members[f[0]].id, MemberAssignment: []byte(f[1])})
	}
	s.start(m, req)
}

// start sends a member's request and waits for the response. If the script command has the argument
// "until", it waits instead until the group is in that state and has as many members as the
// argument "members" says.
func (s *script) start(m *scriptMember, req kmsg.Request) {
	m.send(req)
	if m.waiting = req; !s.HasArg("until") {
		s.await()
		return
	}
	eventually(s.t, s.Pos, func() bool {
		g := s.describeGroup(s.text("group"))
		return g.State == s.text("until") && len(g.Members) == int(s.number("members", 0))
	})
}

func (s *script) await() {
	m := s.member()
	switch resp := m.receive(m.waiting).(type) {
	case *kmsg.SyncGroupResponse:
		s.printf("%s assignment=%q", errorName(resp.ErrorCode), resp.MemberAssignment)
	case *kmsg.JoinGroupResponse:
		if resp.ErrorCode == 0 || errorName(resp.ErrorCode) == "MEMBER_ID_REQUIRED" {
			m.id, m.generation = resp.MemberID, resp.Generation
		}
		if resp.ErrorCode != 0 {
			s.printf("%s", errorName(resp.ErrorCode))
			return
		}
		var names []string
		for _, other := range resp.Members {
			names = append(names, s.nameOf(other.MemberID))
		}
		slices.Sort(names)
		s.printf("ok generation=%d protocol=%s leader=%s members=%v skip-assignment=%t", resp.Generation, *resp.Protocol, s.nameOf(resp.LeaderID), names, resp.SkipAssignment)
	}
}

func (s *script) heartbeat() {
	m := s.member()
	resp := s.do(&kmsg.HeartbeatRequest{Group: s.text("group"), MemberID: m.id, InstanceID: m.instance, Generation: s.generation(m)})
	s.printf("%s", errorName(resp.(*kmsg.HeartbeatResponse).ErrorCode))
}

func (s *script) leave() {
	m := s.member()
	req := &kmsg.LeaveGroupRequest{Group: s.text("group"), Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id, InstanceID: m.instance}}}
	resp := s.do(req).(*kmsg.LeaveGroupResponse)
	s.printf("%s", errorName(resp.ErrorCode))
	for _, left := range resp.Members {
		s.printf("member: %s", errorName(left.ErrorCode))
	}
}

func (w *wire) describeGroup(name string) kmsg.DescribeGroupsResponseGroup {
	return w.do(&kmsg.DescribeGroupsRequest{Groups: []string{name}}).(*kmsg.DescribeGroupsResponse).Groups[0]
}

func (s *script) describe() {
	s.awaitCoordinator()
	g := s.describeGroup(s.text("group"))
	for _, m := range g.Members {
		s.printf("%s: client=%s host=%s static=%t assignment=%q", s.nameOf(m.MemberID), m.ClientID, m.ClientHost, m.InstanceID != nil, m.MemberAssignment)
	}
	slices.Sort(s.out)
	s.printf("%s state=%s type=%s protocol=%s", errorName(g.ErrorCode), g.State, g.ProtocolType, g.Protocol)
}

// listGroups shows the groups with a prefix, because the scripts share their server.
func (s *script) listGroups() {
	resp := s.do(&kmsg.ListGroupsRequest{StatesFilter: strings.Fields(s.Input)}).(*kmsg.ListGroupsResponse)
	for _, g := range resp.Groups {
		if strings.HasPrefix(g.Group, s.text("prefix")) {
			s.printf("%s: state=%s type=%s/%s", g.Group, g.GroupState, g.GroupType, g.ProtocolType)
		}
	}
	slices.Sort(s.out)
	s.printf("%s", errorName(resp.ErrorCode))
}

func (s *script) deleteGroup() {
	resp := s.do(&kmsg.DeleteGroupsRequest{Groups: []string{s.text("group")}}).(*kmsg.DeleteGroupsResponse)
	s.printf("%s", errorName(resp.Groups[0].ErrorCode))
}

func (s *script) deleteOffset() {
	resp := s.do(&kmsg.OffsetDeleteRequest{Group: s.text("group"), Topics: []kmsg.OffsetDeleteRequestTopic{{
		Topic: s.text("topic"), Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: s.partition()}},
	}}}).(*kmsg.OffsetDeleteResponse)
	s.printf("%s", errorName(resp.ErrorCode))
	for _, t := range resp.Topics {
		s.printf("partition: %s", errorName(t.Partitions[0].ErrorCode))
	}
}
