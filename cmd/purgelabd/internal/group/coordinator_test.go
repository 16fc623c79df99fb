package group

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/model/op"
)

const session, rebalanceTimeout = 10_000, 60_000

// driver runs a Coordinator on a log in memory.
type driver struct {
	*testing.T
	*Coordinator
	start   op.Offset
	log     []op.Payload
	clock   Millis
	topics  map[string]Topic
	ticket  Ticket
	answers map[Ticket]kmsg.Response
	starts  int

	connection *Connection // of the next requests
}

func newDriver(t *testing.T, log ...op.Payload) *driver {
	d := &driver{T: t, log: log, topics: map[string]Topic{"t": {1, 4}}, answers: map[Ticket]kmsg.Response{}}
	d.failOver()
	return d
}

func (d *driver) load() *Coordinator {
	c := New(fmt.Sprint(d.starts))
	for i, p := range d.log {
		require.NoError(d, c.Replay(d.start+op.Offset(i), p))
	}
	c.Start(d.start+op.Offset(len(d.log)), d.clock)
	c.SetTopics(d.topics)
	return c
}

func (d *driver) failOver() {
	d.starts++
	d.Coordinator = d.load()
}

// flush stores the coordinator's new records and answers, and compacts the log when that is due.
func (d *driver) flush() {
	out := d.Ready()
	require.Equal(d, d.start+op.Offset(len(d.log)), out.At)
	d.log = append(d.log, out.Records...)
	for _, a := range out.Answers {
		require.Nil(d, d.answers[a.Ticket], "a request is answered twice")
		d.answers[a.Ticket] = a.Body
	}
	if d.Compact() {
		out = d.Ready()
		d.start, d.log = out.At, out.Records
	}
}

func (d *driver) step(req kmsg.Request) Ticket {
	d.ticket++
	d.Step(Request{Ticket: d.ticket, Now: d.clock, ClientID: "c", Connection: d.connection, Body: req})
	return d.ticket
}

func (d *driver) do(req kmsg.Request) kmsg.Response {
	ticket := d.step(req)
	d.flush()
	return d.answers[ticket]
}

func (d *driver) wait(time Millis) {
	d.clock += time
	d.Tick(d.clock)
	d.flush()
}

func joinRequest(id string) *kmsg.JoinGroupRequest {
	return &kmsg.JoinGroupRequest{
		Version: 3, Group: "g", MemberID: id, SessionTimeoutMillis: session, RebalanceTimeoutMillis: rebalanceTimeout,
		ProtocolType: consumerProtocol, Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
	}
}

func assignment(topic string, partitions ...int32) []byte {
	return (&kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: topic, Partitions: partitions}}}).AppendTo(nil)
}

// pair forms a stable group in generation 2. Only its leader, a, has a partition.
func (d *driver) pair() (a, b string) {
	a = d.do(joinRequest("")).(*kmsg.JoinGroupResponse).MemberID
	d.step(joinRequest(""))
	b = d.do(joinRequest(a)).(*kmsg.JoinGroupResponse).Members[1].MemberID
	d.step(&kmsg.SyncGroupRequest{Group: "g", MemberID: b, Generation: 2})
	d.do(&kmsg.SyncGroupRequest{Group: "g", MemberID: a, Generation: 2, GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{
		{MemberID: a, MemberAssignment: assignment("t", 0)}, {MemberID: b, MemberAssignment: assignment("t")},
	}})
	return a, b
}

func (d *driver) beat(id string, generation int32) error {
	return kerr.ErrorForCode(d.do(&kmsg.HeartbeatRequest{Group: "g", MemberID: id, Generation: generation}).(*kmsg.HeartbeatResponse).ErrorCode)
}

func commitRequest(group, id string, generation, index int32, offset int64, metadata string) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Group: group, MemberID: id, Generation: generation, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: index, Offset: offset, Metadata: &metadata}},
	}}}
}

func commitError(resp kmsg.Response) error {
	return kerr.ErrorForCode(resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}

func (d *driver) fetch(group string, index int32) kmsg.OffsetFetchResponseTopicPartition {
	req := &kmsg.OffsetFetchRequest{Group: group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{index}}}}
	return d.do(req).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]
}

func TestSessionsExpire(t *testing.T) {
	d := newDriver(t)
	a, b := d.pair()
	d.wait(session - 1)
	require.NoError(t, d.beat(a, 2))
	d.wait(1)
	require.Equal(t, kerr.UnknownMemberID, d.beat(b, 2))
	require.Equal(t, kerr.RebalanceInProgress, d.beat(a, 2))

	d.wait(session)
	require.Equal(t, empty, d.groups["g"].state)
	d.wait(emptyRetention)
	require.Empty(t, d.groups)
	require.Empty(t, d.load().groups)
}

func TestSuccessorKeepsTheGeneration(t *testing.T) {
	d := newDriver(t)
	a, b := d.pair()
	d.clock += 100 * session
	d.failOver()
	for range 10 {
		d.wait(session - 1)
		require.NoError(t, d.beat(b, 2))
		require.NoError(t, commitError(d.do(commitRequest("g", a, 2, 0, 5, ""))))
	}
	require.Equal(t, assignment("t", 0), d.do(&kmsg.SyncGroupRequest{Group: "g", MemberID: a, Generation: 2}).(*kmsg.SyncGroupResponse).MemberAssignment)
}

func TestMemberThatNeverRejoinsIsRemoved(t *testing.T) {
	d := newDriver(t)
	a, b := d.pair()
	waiting := d.step(joinRequest(a))
	for range rebalanceTimeout / 5000 {
		require.Equal(t, kerr.RebalanceInProgress, d.beat(b, 2))
		require.Nil(t, d.answers[waiting])
		d.wait(5000)
	}
	require.Len(t, d.answers[waiting].(*kmsg.JoinGroupResponse).Members, 1)
	require.Equal(t, kerr.UnknownMemberID, commitError(d.do(commitRequest("g", b, 2, 0, 5, ""))))
}

func TestLeaderThatNeverAssignsIsRemoved(t *testing.T) {
	d := newDriver(t)
	a, b := d.pair()
	d.step(joinRequest(a))
	d.do(joinRequest(b))
	waiting := d.step(&kmsg.SyncGroupRequest{Group: "g", MemberID: b, Generation: 3})
	for range rebalanceTimeout / 5000 {
		require.NoError(t, d.beat(a, 3))
		require.Nil(t, d.answers[waiting])
		d.wait(5000)
	}
	require.Equal(t, syncRefusal(kerr.RebalanceInProgress), d.answers[waiting])
	require.Equal(t, b, d.do(joinRequest(b)).(*kmsg.JoinGroupResponse).LeaderID)
}

func TestPositionsEndWithTheirTopic(t *testing.T) {
	for _, failOver := range []bool{false, true} {
		d := newDriver(t)
		a, b := d.pair()
		require.NoError(t, commitError(d.do(commitRequest("g", a, 2, 0, 5, ""))))
		d.topics = map[string]Topic{"t": {2, 4}}
		d.SetTopics(d.topics)
		if failOver {
			d.failOver()
		}
		require.Equal(t, kerr.UnknownTopicOrPartition, commitError(d.do(commitRequest("g", a, 2, 0, 6, ""))))
		require.NoError(t, d.beat(b, 2), "it had no partition")

		// A cooperative member keeps its position through a rebalance.
		d.step(joinRequest(a))
		d.do(joinRequest(b))
		d.do(&kmsg.SyncGroupRequest{Group: "g", MemberID: a, Generation: 3, GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: a, MemberAssignment: assignment("t", 0)}}})
		require.Equal(t, kerr.UnknownTopicOrPartition, commitError(d.do(commitRequest("g", a, 3, 0, 6, ""))))
		require.Equal(t, kerr.UnknownMemberID, d.beat(a, 3))
		require.Equal(t, kerr.RebalanceInProgress, d.beat(b, 3))
		require.EqualValues(t, -1, d.fetch("g", 0).Offset)
		require.Zero(t, d.commitBytes)
	}
}

func TestRefusedCommitsKeepNoMemberAlive(t *testing.T) {
	d := newDriver(t)
	a, _ := d.pair()
	d.SetTopics(map[string]Topic{"t": {2, 4}})
	for range minSessionTimeout / 1000 {
		require.Equal(t, kerr.UnknownTopicOrPartition, commitError(d.do(commitRequest("g", a, 2, 0, 6, ""))))
		d.wait(1000)
	}
	require.Equal(t, kerr.UnknownMemberID, commitError(d.do(commitRequest("g", a, 2, 0, 6, ""))))
}

func TestDeletedGroupFreesItsRoom(t *testing.T) {
	d := newDriver(t)
	metadata := strings.Repeat("m", maxMetadataBytes)
	commit := func(group string, offset int64) error {
		return commitError(d.do(commitRequest(group, "", -1, 0, offset, metadata)))
	}
	for i := range maxCommitBytes / commitSize("0000", metadata) {
		require.NoError(t, commit(fmt.Sprintf("%04d", i), 1))
	}
	require.Equal(t, kerr.InvalidCommitOffsetSize, commit("more", 1))
	require.NoError(t, commit("0000", 2), "an update needs no room")
	d.do(&kmsg.DeleteGroupsRequest{Groups: []string{"0001"}})
	d.failOver()
	require.NoError(t, commit("more", 1))
	require.Equal(t, kerr.InvalidCommitOffsetSize, commit("0001", 1))
}

func TestMembersAreBounded(t *testing.T) {
	d := newDriver(t)
	join := func(group string) error {
		req := joinRequest("")
		req.Group, req.Protocols[0].Metadata = group, make([]byte, maxGroupBytes/2)
		if resp := d.do(req); resp != nil {
			return kerr.ErrorForCode(resp.(*kmsg.JoinGroupResponse).ErrorCode)
		}
		return nil
	}
	for i := range 2*maxMemberBytes/maxGroupBytes - 1 {
		require.NoError(t, join(fmt.Sprint(i)))
		require.Equal(t, kerr.GroupMaxSizeReached, join(fmt.Sprint(i)))
	}
	require.Equal(t, kerr.GroupMaxSizeReached, join("more"))
	d.wait(session)
	require.NoError(t, join("more"))
}

func TestOffsetsWaitUntilTheEndOfTheirEpochIsKnown(t *testing.T) {
	d, known := newDriver(t), true
	d.SetEpochs(func(string, int32, int32) (int64, bool) { return 10, known })
	require.NoError(t, commitError(d.do(commitRequest("g", "", -1, 0, 10, ""))))
	known = false
	require.Equal(t, kerr.CoordinatorLoadInProgress, commitError(d.do(commitRequest("g", "", -1, 0, 5, ""))))
	require.Equal(t, kerr.CoordinatorLoadInProgress.Code, d.fetch("g", 0).ErrorCode)
	known = true
	require.EqualValues(t, 10, d.fetch("g", 0).Offset)
}
