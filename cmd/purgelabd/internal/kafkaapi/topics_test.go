package kafkaapi_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/kafkaapi"
	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/cmd/purgelabd/internal/servertest"
)

func (w *wire) recreate(topic string) {
	require.Zero(w.t, w.deleteTopic(topic))
	w.create(topic, 1)
}

func (w *wire) metadata(topic string, create bool) kmsg.MetadataResponseTopic {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, AllowAutoTopicCreation: create}
	return w.do(req).(*kmsg.MetadataResponse).Topics[0]
}

func TestSuccessorStartsAfresh(t *testing.T) {
	w := dial(t, servertest.Start(t, servertest.Options{}).Nodes[0].Kafka)
	w.create("t", 1)
	w.awaitCoordinator()
	w.do(produceRequest("t", batchOfSizes(1, 1)))
	require.EqualValues(t, 2, produced(w.do(sequenced(0, 1)))[0].BaseOffset)
	commit := commitRequest("g", "t", 0, 3, "")
	commit.MemberID, commit.Generation = w.joinAlone("g", "t"), 1
	require.Zero(t, w.commit(commit))

	w.recreate("t")
	require.Equal(t, "UNKNOWN_TOPIC_OR_PARTITION", errorName(w.commit(commit)), "the member's position is in the predecessor")
	require.EqualValues(t, -1, w.committed("g", "t"))
	require.Zero(t, produced(w.do(sequenced(0, 1)))[0].BaseOffset, "the batch is not taken for a retry")
	require.EqualValues(t, 1, w.listOffset("t", 0, -1).Offset)
}

// After losing its membership, aiokafka commits its position in the deleted topic without a generation.
func TestRemovedMemberCannotCommitWithoutAGeneration(t *testing.T) {
	addr := servertest.Start(t, servertest.Options{}).Nodes[0].Kafka
	consumer, admin := dial(t, addr), dial(t, addr)
	admin.create("t", 1)
	consumer.awaitCoordinator()
	member := consumer.joinAlone("g", "t")
	admin.recreate("t")
	beat := consumer.do(&kmsg.HeartbeatRequest{Group: "g", MemberID: member, Generation: 1})
	require.Equal(t, "UNKNOWN_MEMBER_ID", errorName(beat.(*kmsg.HeartbeatResponse).ErrorCode))
	require.Equal(t, "UNKNOWN_MEMBER_ID", errorName(consumer.commit(commitRequest("g", "t", 0, 10, ""))))
	require.EqualValues(t, -1, admin.committed("g", "t"))
	require.Equal(t, "ok", errorName(admin.commit(commitRequest("g", "t", 0, 3, ""))))
}

// A group member that has committed offset 3 of a deleted topic still reads all five records of
// the re-created one.
func TestGroupReadsAllOfTheSuccessor(t *testing.T) {
	addrs := servertest.Start(t, servertest.Options{}).KafkaAddrs()
	w := dial(t, addrs[0])
	w.create("t", 1)
	w.do(produceRequest("t", batchOfSizes(1, 1, 1)))
	ctx, client := newClient(t, addrs, append(quickGroup, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.FetchMaxWait(pace))...)
	consume(ctx, t, client, 3)
	require.NoError(t, client.CommitUncommittedOffsets(ctx))
	client.PauseFetchTopics("t")

	w.recreate("t")
	w.do(produceRequest("t", batchOfSizes(2, 2, 2, 2, 2)))
	client.ResumeFetchTopics("t")
	for seen := map[int64]bool{}; len(seen) < 5; {
		for _, r := range client.PollFetches(ctx).Records() {
			seen[r.Offset] = true
		}
		require.NoError(t, ctx.Err(), "saw only %v", seen)
	}
}

func TestDelayedProduceMissesTheSuccessor(t *testing.T) {
	node := servertest.Start(t, servertest.Options{}).Nodes[0]
	addr, api := serveOn(t, node, kafkaapi.Config{Budget: listen.NewBudget(64 << 20)})
	admin, producer := dial(t, node.Kafka), dial(t, addr)
	admin.create("t", 1)
	release := api.HoldBatches()
	req := produceRequest("t", batchOfSizes(1))
	producer.send(req)
	eventually(t, "the look-up", func() bool {
		stacks := make([]byte, 1<<20)
		for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
			if strings.Contains(stack, "[chan send") && strings.Contains(stack, "(*request).prepare") {
				return true
			}
		}
		return false
	})
	admin.recreate("t")
	release()
	require.Equal(t, "NOT_LEADER_FOR_PARTITION", errorName(produced(producer.receive(req))[0].ErrorCode))
	require.Zero(t, admin.listOffset("t", 0, -1).Offset)
}

func TestNodeWithoutMajorityDeniesNoTopic(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, servertest.Options{Nodes: 3})
	n := c.Nodes[0]
	require.Zero(t, dial(t, n.Kafka).createTopic(kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: 1, ReplicationFactor: 3}, false))
	for _, n := range c.Nodes {
		n.Stop()
	}
	n.Start()
	// Each request waits for the majority, so all are sent at once.
	list, lister := &kmsg.MetadataRequest{}, dial(t, n.Kafka)
	lister.send(list)
	var checks []func()
	expect := func(want string, req kmsg.Request, code func(kmsg.Response) int16) {
		w := dial(t, n.Kafka)
		w.send(req)
		checks = append(checks, func() { require.Equal(t, want, errorName(code(w.receive(req))), "%T", req) })
	}
	const topic = "created-meanwhile"
	expect("LEADER_NOT_AVAILABLE", &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(topic)}}},
		func(r kmsg.Response) int16 { return r.(*kmsg.MetadataResponse).Topics[0].ErrorCode })
	expect("NOT_LEADER_FOR_PARTITION", produceRequest(topic, batchOfSizes(1)), func(r kmsg.Response) int16 { return produced(r)[0].ErrorCode })
	expect("NOT_LEADER_FOR_PARTITION", fetchRequest(topic, 1, 0), func(r kmsg.Response) int16 { return fetched(r)[0].ErrorCode })
	expect("REQUEST_TIMED_OUT", &kmsg.DeleteTopicsRequest{TopicNames: []string{topic}},
		func(r kmsg.Response) int16 { return r.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode })
	expect("REQUEST_TIMED_OUT", &kmsg.CreateTopicsRequest{ValidateOnly: true, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}}},
		func(r kmsg.Response) int16 { return r.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode })
	expect("COORDINATOR_NOT_AVAILABLE", commitRequest("g", topic, 0, 0, ""),
		func(r kmsg.Response) int16 { return r.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode })
	expect("COORDINATOR_NOT_AVAILABLE", &kmsg.ListGroupsRequest{}, func(r kmsg.Response) int16 { return r.(*kmsg.ListGroupsResponse).ErrorCode })
	for _, check := range checks {
		check()
	}
	lister.requireClosed("a list of all topics")

	c.Nodes[1].Start()
	c.AwaitReady()
	w := dial(t, n.Kafka)
	require.Len(t, w.do(list).(*kmsg.MetadataResponse).Topics, 1)
	require.Equal(t, "UNKNOWN_TOPIC_OR_PARTITION", errorName(w.metadata(topic, false).ErrorCode))
}

func TestPartitionLimit(t *testing.T) {
	n := servertest.Start(t, servertest.Options{Args: autoCreate}).Nodes[0]
	w := dial(t, n.Kafka)
	create := func(validateOnly bool, partitions ...int32) (codes []string) {
		req := &kmsg.CreateTopicsRequest{ValidateOnly: validateOnly}
		for i, n := range partitions {
			req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: string(rune('a' + i)), NumPartitions: n, ReplicationFactor: 1})
		}
		for _, t := range w.do(req).(*kmsg.CreateTopicsResponse).Topics {
			codes = append(codes, errorName(t.ErrorCode))
		}
		return codes
	}
	for _, validateOnly := range []bool{true, false} {
		require.Equal(t, []string{"ok", "INVALID_PARTITIONS", "ok"}, create(validateOnly, server.MaxPartitions-1, 2, 1))
	}
	require.Equal(t, "UNKNOWN_TOPIC_OR_PARTITION", errorName(w.metadata("more", true).ErrorCode))
	require.Contains(t, n.Log(), "cannot create a topic on first use")

	w.awaitCoordinator()
	require.Zero(t, w.commit(commitRequest("g", "c", 0, 1, "")))
	w.recreate("c") // the offsets topic has not taken its room
}

func autoCreate(int) []string { return []string{"--kafka-auto-create"} }

func TestTopicsAreCreatedOnFirstUse(t *testing.T) {
	w := dial(t, servertest.Start(t, servertest.Options{}).Nodes[0].Kafka)
	require.Equal(t, "UNKNOWN_TOPIC_OR_PARTITION", errorName(w.metadata("t", true).ErrorCode), "without the flag")

	addrs := servertest.Start(t, servertest.Options{Args: autoCreate}).KafkaAddrs()
	w = dial(t, addrs[0])
	require.Equal(t, "UNKNOWN_TOPIC_OR_PARTITION", errorName(w.metadata("t", false).ErrorCode), "without the client's consent")
	require.Equal(t, "INVALID_TOPIC_EXCEPTION", errorName(w.metadata("a/b", true).ErrorCode))
	ctx, client := newClient(t, addrs, kgo.AllowAutoTopicCreation())
	require.NoError(t, client.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())
	topics, err := kadm.NewClient(client).ListTopics(ctx)
	require.NoError(t, err)
	require.Equal(t, []string{"t"}, topics.Names())
	require.Len(t, topics["t"].Partitions, 1)
}
