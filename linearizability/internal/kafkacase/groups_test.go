package kafkacase

import (
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// member is a group member in a case, which selects it with the argument "as". It
// remembers the member ID and the generation that the coordinator has given it.
type member struct {
	conn       *kgo.Client
	id         string
	instance   *string
	generation int32
	// response waits for the response to the member's latest JoinGroup or SyncGroup.
	response func() (kmsg.Response, error)
}

// groupCommand is a command that knows the members of its case.
type groupCommand struct {
	*command
	members map[string]*member
}

func (c groupCommand) commit() {
	m := c.member()
	c.commitAs(&kmsg.OffsetCommitRequest{MemberID: m.id, InstanceID: m.instance, Generation: c.generation(m)})
}

func (c groupCommand) member() *member {
	name := c.text("as")
	if c.members[name] == nil {
		conn, err := kgo.NewClient(c.Options...)
		stop(err)
		c.members[name] = &member{conn: conn, generation: -1}
	}
	m := c.members[name]
	if c.has("instance") {
		m.instance = new(c.text("instance"))
	}
	if c.has("id") {
		m.id = c.text("id")
	}
	return m
}

// nameOf replaces a member ID, which is random, with the name of its client.
func (c groupCommand) nameOf(id string) string {
	for name, m := range c.members {
		if m.id == id && id != "" {
			return name
		}
	}
	return "?"
}

func (c groupCommand) generation(m *member) int32 {
	return int32(c.number("generation", int64(m.generation)))
}

// join runs the command for JoinGroup. Each input line has a protocol, followed by the
// topics that the member subscribes to.
func (c groupCommand) join() {
	c.fetchOffsets(nil)
	m := c.member()
	req := &kmsg.JoinGroupRequest{
		Group: c.text("group"), MemberID: m.id, InstanceID: m.instance, ProtocolType: "consumer",
		SessionTimeoutMillis: int32(c.number("session", 600_000)), RebalanceTimeoutMillis: int32(c.number("rebalance", 600_000)),
	}
	if c.has("type") {
		req.ProtocolType = c.text("type")
	}
	for line := range strings.Lines(c.input) {
		f := strings.Fields(line)
		req.Protocols = append(req.Protocols, kmsg.JoinGroupRequestProtocol{Name: f[0], Metadata: (&kmsg.ConsumerMemberMetadata{Topics: f[1:]}).AppendTo(nil)})
	}
	c.start(m, req)
}

// sync runs the command for SyncGroup. Each input line has a member and its assignment.
func (c groupCommand) sync() {
	m := c.member()
	req := &kmsg.SyncGroupRequest{Group: c.text("group"), MemberID: m.id, InstanceID: m.instance, Generation: c.generation(m)}
	req.ProtocolType, req.Protocol = new("consumer"), new(c.text("protocol"))
	for line := range strings.Lines(c.input) {
		f := strings.Fields(line)
		req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: c.members[f[0]].id, MemberAssignment: []byte(f[1])})
	}
	c.start(m, req)
}

// start sends a member's request and waits for the response. If the command has the argument
// "until", it waits instead until the group is in that state and has as many members as the
// argument "members" says.
func (c groupCommand) start(m *member, req kmsg.Request) {
	m.response = sync.OnceValues(func() (kmsg.Response, error) {
		return m.conn.SeedBrokers()[0].Request(c.ctx, limited{req, req.MaxVersion()})
	})
	go m.response()
	if !c.has("until") {
		c.await()
		return
	}
	reached := c.eventually(func() bool {
		g := c.describeGroup(c.text("group"))
		return g.State == c.text("until") && len(g.Members) == int(c.number("members", 0))
	})
	if !reached {
		stop(ErrNotReady)
	}
}

func (c groupCommand) await() {
	m := c.member()
	resp, err := m.response()
	stop(err)
	switch resp := resp.(type) {
	case *kmsg.SyncGroupResponse:
		c.printf("%s assignment=%q", status(resp.ErrorCode), resp.MemberAssignment)
	case *kmsg.JoinGroupResponse:
		if resp.ErrorCode == 0 || status(resp.ErrorCode) == "MEMBER_ID_REQUIRED" {
			m.id, m.generation = resp.MemberID, resp.Generation
		}
		if resp.ErrorCode != 0 {
			c.printf("%s", status(resp.ErrorCode))
			return
		}
		var names []string
		for _, other := range resp.Members {
			names = append(names, c.nameOf(other.MemberID))
		}
		slices.Sort(names)
		c.printf("ok generation=%d protocol=%s leader=%s members=%v skip-assignment=%t", resp.Generation, *resp.Protocol, c.nameOf(resp.LeaderID), names, resp.SkipAssignment)
	}
}

func (c groupCommand) heartbeat() {
	m := c.member()
	resp := send[*kmsg.HeartbeatResponse](c.command, anyNode, &kmsg.HeartbeatRequest{Group: c.text("group"), MemberID: m.id, InstanceID: m.instance, Generation: c.generation(m)})
	c.printf("%s", status(resp.ErrorCode))
}

func (c groupCommand) leave() {
	m := c.member()
	req := &kmsg.LeaveGroupRequest{Group: c.text("group"), Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id, InstanceID: m.instance}}}
	resp := send[*kmsg.LeaveGroupResponse](c.command, anyNode, req)
	c.printf("%s", status(resp.ErrorCode))
	for _, left := range resp.Members {
		c.printf("member: %s", status(left.ErrorCode))
	}
}

func (c groupCommand) describeGroup(name string) kmsg.DescribeGroupsResponseGroup {
	return send[*kmsg.DescribeGroupsResponse](c.command, anyNode, &kmsg.DescribeGroupsRequest{Groups: []string{name}}).Groups[0]
}

func (c groupCommand) describe() {
	c.fetchOffsets(nil)
	g := c.describeGroup(c.text("group"))
	for _, m := range g.Members {
		c.printf("%s: client=%s host=%s static=%t assignment=%q", c.nameOf(m.MemberID), m.ClientID, m.ClientHost, m.InstanceID != nil, m.MemberAssignment)
	}
	slices.Sort(c.out)
	c.printf("%s state=%s type=%s protocol=%s", status(g.ErrorCode), g.State, g.ProtocolType, g.Protocol)
}

// listGroups shows the groups with a prefix, because the cases share their server.
func (c groupCommand) listGroups() {
	resp := send[*kmsg.ListGroupsResponse](c.command, anyNode, &kmsg.ListGroupsRequest{StatesFilter: strings.Fields(c.input)})
	for _, g := range resp.Groups {
		if strings.HasPrefix(g.Group, c.text("prefix")) {
			c.printf("%s: state=%s type=%s/%s", g.Group, g.GroupState, g.GroupType, g.ProtocolType)
		}
	}
	slices.Sort(c.out)
	c.printf("%s", status(resp.ErrorCode))
}

func (c groupCommand) deleteGroup() {
	resp := send[*kmsg.DeleteGroupsResponse](c.command, anyNode, &kmsg.DeleteGroupsRequest{Groups: []string{c.text("group")}})
	c.printf("%s", status(resp.Groups[0].ErrorCode))
}

func (c groupCommand) deleteOffset() {
	resp := send[*kmsg.OffsetDeleteResponse](c.command, anyNode, &kmsg.OffsetDeleteRequest{Group: c.text("group"), Topics: []kmsg.OffsetDeleteRequestTopic{{
		Topic: c.text("topic"), Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: c.partition().index}},
	}}})
	c.printf("%s", status(resp.ErrorCode))
	for _, t := range resp.Topics {
		c.printf("partition: %s", status(t.Partitions[0].ErrorCode))
	}
}
