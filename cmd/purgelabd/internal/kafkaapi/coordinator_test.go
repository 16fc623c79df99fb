package kafkaapi_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/broker"
	"purgelab/cmd/purgelabd/internal/kafkaapi"
	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// A deposed group coordinator's writes have no effect. Two servers on one node play the
// coordinator and its successor.
func TestDeposedCoordinatorIsFenced(t *testing.T) {
	addr, node := serve(t, kafkaapi.Config{Budget: listen.NewBudget(64 << 20)})
	deposed, successor := dial(t, addr), dial(t, node.Kafka)
	deposed.awaitCoordinator()
	member := deposed.joinAlone("g", "t")
	commit := commitRequest("g", "t", 0, 5, "")
	commit.MemberID, commit.Generation = member, 1
	require.Equal(t, "ok", errorName(successor.commit(commit)), "the successor knows the member")
	require.Equal(t, kerr.NotCoordinator.Code, deposed.describeGroup("g").ErrorCode, "a read is confirmed too")
	require.Equal(t, "Stable", deposed.describeGroup("g").State)

	successor.do(&kmsg.LeaveGroupRequest{Group: "g", Members: []kmsg.LeaveGroupRequestMember{{MemberID: member}}})
	commit.Topics[0].Partitions[0].Offset = 99
	require.Equal(t, "NOT_COORDINATOR", errorName(deposed.commit(commit)))
	require.Equal(t, "UNKNOWN_MEMBER_ID", errorName(deposed.commit(commit)))
	require.EqualValues(t, 5, deposed.committed("g", "t"))
}

func TestCommitsOfVersion1AreRead(t *testing.T) {
	n := servertest.Start(t, servertest.Options{}).Nodes[0]
	w := dial(t, n.Kafka)
	w.create("t", 1)
	topic, _ := n.Broker.Topic("t")
	_, err := n.Broker.CreateTopic(t.Context(), broker.TopicConfig{Name: kafkaapi.OffsetsTopic, Design: new(replica.Advance)})
	require.NoError(t, err)
	w.awaitTopic(kafkaapi.OffsetsTopic, 1)
	record := kbin.AppendUint32(kbin.AppendString(kbin.AppendInt64([]byte{1}, -1), "g"), topic.ID)
	record = kbin.AppendString(kbin.AppendInt32(kbin.AppendInt64(kbin.AppendInt32(record, 0), 42), -1), "")
	_, err = n.Broker.Do(t.Context(), kafkaapi.OffsetsTopic, 0, &op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(record)}})
	require.NoError(t, err)
	require.EqualValues(t, 42, w.committed("g", "t"))
}

func TestCommitsSurviveCompactionAndFailover(t *testing.T) {
	const partitions, commits = 5, 60
	c := servertest.Start(t, servertest.Options{Nodes: 3})
	ctx, client := newClient(t, c.KafkaAddrs())
	admin := kadm.NewClient(client)
	_, err := admin.CreateTopics(ctx, partitions, 3, nil, "t")
	require.NoError(t, err)
	metadata := strings.Repeat("m", 4000)
	commit := func(group string, at int64) {
		var offsets kadm.Offsets
		for p := range int32(partitions) {
			offsets.Add(kadm.Offset{Topic: "t", Partition: p, At: at, LeaderEpoch: -1, Metadata: metadata + strconv.Itoa(int(p))})
		}
		eventually(t, "a commit", func() bool { return admin.CommitAllOffsets(ctx, group, offsets) == nil })
	}
	commit("idle", 7)
	for i := range int64(commits) {
		commit("busy", i)
	}

	coordinator := leaderOf(t, c, kafkaapi.OffsetsTopic)
	log, _ := coordinator.Broker.Topic(kafkaapi.OffsetsTopic)
	require.Less(t, int(log.Partitions[0].End-log.Partitions[0].Start), 100, "%d commits were appended", partitions*commits)
	follower := dial(t, c.Nodes[coordinator.ID%3].Kafka)
	require.Error(t, kerr.ErrorForCode(follower.do(&kmsg.OffsetFetchRequest{Group: "busy"}).(*kmsg.OffsetFetchResponse).ErrorCode))

	coordinator.Stop()
	for group, want := range map[string]int64{"idle": 7, "busy": commits - 1} {
		var offsets kadm.OffsetResponses
		eventually(t, "a coordinator", func() bool {
			// For this request, franz-go keeps a coordinator that it cannot reach.
			_, client := newClient(t, []string{follower.RemoteAddr().String()})
			defer client.Close()
			offsets, err = kadm.NewClient(client).FetchOffsets(ctx, group)
			return err == nil
		})
		require.Len(t, offsets["t"], partitions)
		for p, got := range offsets["t"] {
			require.Equal(t, want, got.At, group)
			require.Equal(t, metadata+strconv.Itoa(int(p)), got.Metadata)
		}
	}
}
