package kafkaapi_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/kafkaapi"
	"purgelab/cmd/purgelabd/internal/servertest"
)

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
