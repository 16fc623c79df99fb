package kafkaapi_test

import (
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/kafkaapi"
	"purgelab/cmd/purgelabd/internal/servertest"
)

// versions has the highest version of each Kafka API that purgelabd supports.
var versions = map[kmsg.Key]int16{
	kmsg.Produce: 8, kmsg.Fetch: 12, kmsg.ListOffsets: 6, kmsg.DeleteRecords: 2, kmsg.Metadata: 9, kmsg.CreateTopics: 6,
	kmsg.DeleteTopics: 5, kmsg.InitProducerID: 4, kmsg.FindCoordinator: 3, kmsg.OffsetCommit: 8, kmsg.OffsetFetch: 7, kmsg.ApiVersions: 4,
	kmsg.JoinGroup: 9, kmsg.SyncGroup: 5, kmsg.Heartbeat: 4, kmsg.LeaveGroup: 5, kmsg.OffsetDelete: 0, kmsg.ListGroups: 5,
	kmsg.DescribeGroups: 6, kmsg.DeleteGroups: 2, kmsg.DescribeConfigs: 4, kmsg.DescribeCluster: 2, kmsg.OffsetForLeaderEpoch: 4,
}

// wire is a test's raw Kafka connection, without the retries and routing of a client library.
type wire struct {
	net.Conn
	t *testing.T
}

func dial(t *testing.T, addr string) *wire {
	c, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return &wire{c, t}
}

func encode(req kmsg.Request) []byte {
	req.SetVersion(versions[kmsg.Key(req.Key())])
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, req, 7)
}

func (w *wire) send(req kmsg.Request) {
	_, err := w.Write(encode(req))
	require.NoError(w.t, err)
}

func (w *wire) receive(req kmsg.Request) kmsg.Response {
	require.NoError(w.t, w.SetReadDeadline(time.Now().Add(servertest.Patience)))
	var head struct{ Size, Correlation int32 }
	require.NoError(w.t, binary.Read(w, binary.BigEndian, &head))
	require.EqualValues(w.t, 7, head.Correlation)
	body := make([]byte, head.Size-4)
	_, err := io.ReadFull(w, body)
	require.NoError(w.t, err)
	resp := req.ResponseKind()
	if resp.IsFlexible() && kmsg.Key(req.Key()) != kmsg.ApiVersions {
		body = body[1:]
	}
	require.NoError(w.t, resp.ReadFrom(body))
	return resp
}

func (w *wire) do(req kmsg.Request) kmsg.Response {
	w.send(req)
	return w.receive(req)
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(servertest.Patience); !done(); time.Sleep(10 * time.Millisecond) {
		require.True(t, time.Now().Before(deadline), "timed out waiting for %s", what)
	}
}

func errorName(code int16) string {
	if code == 0 {
		return "ok"
	}
	return kerr.TypedErrorForCode(code).Message
}

func (w *wire) createTopic(topic kmsg.CreateTopicsRequestTopic, validateOnly bool) int16 {
	req := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: 30_000, ValidateOnly: validateOnly}
	return w.do(req).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode
}

// create creates a topic on a single node, and waits until it is served.
func (w *wire) create(name string, partitions int32) {
	require.Zero(w.t, w.createTopic(kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: -1}, false))
	w.awaitTopic(name, partitions)
}

func (w *wire) awaitTopic(name string, partitions int32) {
	for p := range partitions {
		eventually(w.t, "a leader", func() bool { return w.listOffset(name, p, -1).ErrorCode == 0 })
	}
}

func (w *wire) listOffset(topic string, partition int32, timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
		{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: timestamp},
	}}}
	return w.do(req).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
}

// newBatch returns a record batch without a producer ID. Its base timestamp is 0, so each record's
// timestamp equals its TimestampDelta64.
func newBatch(records ...kmsg.Record) kmsg.RecordBatch {
	b := kmsg.RecordBatch{
		Magic: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: int32(len(records)), LastOffsetDelta: int32(len(records) - 1),
	}
	for i, r := range records {
		r.OffsetDelta = int32(i)
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records, b.MaxTimestamp = r.AppendTo(b.Records), max(b.MaxTimestamp, r.TimestampDelta64)
	}
	return b
}

func batchOfSizes(sizes ...int) kmsg.RecordBatch {
	var records []kmsg.Record
	for _, n := range sizes {
		records = append(records, kmsg.Record{Value: make([]byte, n)})
	}
	return newBatch(records...)
}

// produceRequest returns a Produce request that sends the i-th batch to partition i.
func produceRequest(topic string, batches ...kmsg.RecordBatch) *kmsg.ProduceRequest {
	t := kmsg.ProduceRequestTopic{Topic: topic}
	for i, b := range batches {
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: int32(i), Records: kafkaapi.SealBatch(b)})
	}
	return &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{t}}
}

func produced(resp kmsg.Response) []kmsg.ProduceResponseTopicPartition {
	return resp.(*kmsg.ProduceResponse).Topics[0].Partitions
}

// fetchRequest returns a Fetch request that reads partition i from the i-th offset.
func fetchRequest(topic string, partitionBytes int32, offsets ...int64) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic}}
	for i, offset := range offsets {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = int32(i), offset, partitionBytes
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	return req
}

func fetched(resp kmsg.Response) []kmsg.FetchResponseTopicPartition {
	return resp.(*kmsg.FetchResponse).Topics[0].Partitions
}

// recordsOf decodes the records from an offset on, as a consumer does.
func recordsOf(t *testing.T, p kmsg.FetchResponseTopicPartition, from int64) []*kgo.Record {
	decoded, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: from}, &p, kgo.DefaultDecompressor(), nil)
	require.NoError(t, decoded.Err)
	return decoded.Records
}

func commitRequest(group, topic string, partition int32, offset int64, metadata string) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition, Offset: offset, LeaderEpoch: -1, Metadata: &metadata}},
	}}}
}

func (w *wire) commit(req *kmsg.OffsetCommitRequest) int16 {
	return w.do(req).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
}

// awaitCoordinator waits until a single node serves committed offsets.
func (w *wire) awaitCoordinator() {
	eventually(w.t, "the coordinator", func() bool {
		return w.do(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}).(*kmsg.FindCoordinatorResponse).ErrorCode == 0 &&
			w.do(&kmsg.OffsetFetchRequest{Group: "g"}).(*kmsg.OffsetFetchResponse).ErrorCode == 0
	})
}

// committed returns the group's committed offset for partition 0 of the topic.
func (w *wire) committed(group, topic string) int64 {
	req := &kmsg.OffsetFetchRequest{Group: group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}}
	p := w.do(req).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]
	require.Equal(w.t, "ok", errorName(p.ErrorCode))
	return p.Offset
}

// joinAlone forms generation 1 of a group whose only member has partition 0, and returns its ID.
func (w *wire) joinAlone(group, topic string) string {
	join := &kmsg.JoinGroupRequest{
		Group: group, SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 600_000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
	}
	join.MemberID = w.do(join).(*kmsg.JoinGroupResponse).MemberID
	w.do(join)
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: topic, Partitions: []int32{0}}}}
	resp := w.do(&kmsg.SyncGroupRequest{Group: group, MemberID: join.MemberID, Generation: 1, GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{
		{MemberID: join.MemberID, MemberAssignment: assignment.AppendTo(nil)},
	}})
	require.Equal(w.t, "ok", errorName(resp.(*kmsg.SyncGroupResponse).ErrorCode))
	return join.MemberID
}

func (w *wire) describeGroup(name string) kmsg.DescribeGroupsResponseGroup {
	return w.do(&kmsg.DescribeGroupsRequest{Groups: []string{name}}).(*kmsg.DescribeGroupsResponse).Groups[0]
}

func (w *wire) deleteTopic(name string) int16 {
	return w.do(&kmsg.DeleteTopicsRequest{TopicNames: []string{name}, TimeoutMillis: 30_000}).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode
}

func (w *wire) deleteRecords(topic string, cutoff int64) kmsg.DeleteRecordsResponseTopicPartition {
	return w.do(&kmsg.DeleteRecordsRequest{TimeoutMillis: 30_000, Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: cutoff}},
	}}}).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0]
}
