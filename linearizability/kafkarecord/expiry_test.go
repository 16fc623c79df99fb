package kafkarecord

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"purgelab/linearizability/foreign/contract"
)

// recordExpiries lets Kafka remove records and a commit by itself. The client has version 3 of CreateTopics, whose reply
// lacks the settings, and deletes its topics.
func recordExpiries(t *testing.T, broker string) {
	r := start(t, realPatience, broker)
	client := newClient(t, r.Address(), kgo.MaxVersions(kversion.V2_0_0()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	admin, direct := kadm.NewClient(client), kadm.NewClient(newClient(t, broker))
	cases := map[string]struct {
		dated   time.Time
		configs map[string]*string
		altered string
	}{
		"expires-of-2020":  {dated: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)},
		"expires-of-1970":  {dated: time.UnixMilli(0)},
		"expires-by-age":   {configs: map[string]*string{"retention.ms": new("300")}},
		"expires-by-size":  {configs: map[string]*string{"retention.bytes": new("0")}},
		"expires-by-alter": {altered: "retention.ms"},
	}
	for topic, c := range cases {
		createTopic(t, admin, topic, 1, c.configs)
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("a"), Timestamp: c.dated}).FirstErr())
		if c.altered != "" {
			_, err := admin.AlterTopicConfigsState(t.Context(), []kadm.AlterConfig{{Name: c.altered, Value: new("1")}}, topic)
			require.NoError(t, err)
		}
	}
	commit := commitRequest("expires-by-age", 0, 1)
	commit.Group, commit.RetentionTimeMillis = "expires", 300
	resp, err := client.Request(t.Context(), commit)
	require.NoError(t, err)
	require.Zero(t, resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	require.Eventually(t, func() bool {
		commits, _ := direct.FetchOffsets(t.Context(), commit.Group) // an error says that the group has gone
		return len(commits) == 0
	}, time.Minute, 50*time.Millisecond)
	for topic := range cases {
		require.Eventually(t, func() bool {
			starts, err := direct.ListStartOffsets(t.Context(), topic)
			return err == nil && starts[topic][0].Offset == 1
		}, time.Minute, 50*time.Millisecond, topic)
		_, err := admin.DeleteTopic(t.Context(), topic)
		require.NoError(t, err)
	}
	client.Close()
	o := finish(t, r)
	o.requirePass(t)
	require.Equal(t, contract.Tally{Acknowledged: 5, ReadBack: 1, Removed: 4}, o.Account.Records)
	require.Equal(t, contract.Tally{Acknowledged: 1, Removed: 1}, o.Account.Commits)
}
