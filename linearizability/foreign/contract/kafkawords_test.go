package contract

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

func loadText(t *testing.T, text string) *History {
	h, err := LoadStream("history", strings.NewReader(text))
	require.NoError(t, err, text)
	return h
}

func TestTopicsAreSeparateLogs(t *testing.T) {
	const (
		correct = "append payloads=a position=0 F=orders\nappend payloads=b position=0 F=audit\n" +
			"poll strategy=first records=0=a F=orders\npoll strategy=first records=0=b F=audit"
		loses = "append payloads=a;b position=0 F=orders\ndelete-records at=1 F=audit\npoll strategy=first records=1=b F=orders"
	)
	for _, field := range []string{"topic", "Stream", "queue", "topicName", "topic_id"} {
		total := func(script string) verdict.Result {
			return reportOf(t, find(t, "kafka"), loadScript(t, strings.ReplaceAll(script, "F=", field+"="))).Total
		}
		require.Equal(t, verdict.Pass, total(correct).Verdict, field)
		require.Contains(t, total(loses).Reason, "partition orders-0: lost append", field)
	}
	for _, field := range []string{"shard", "log", "kafka_topic", "tenantId", "topic_partition", "topc"} {
		_, err := LoadStream("history", strings.NewReader(sequentialTable(strings.ReplaceAll(loses, "F=", field+"="))))
		require.ErrorContains(t, err, "may identify a log", field)
	}
	for _, field := range []string{"node", "backlog", "log_level", "queue_depth"} {
		require.Len(t, operation.ByPartition(loadScript(t, strings.ReplaceAll(loses, "F=", field+"=")).Foreign), 1, field)
	}
	_, err := LoadStream("history", strings.NewReader(sequentialTable(strings.ReplaceAll(loses, "F=", "topic=")+"\npurge")))
	require.ErrorContains(t, err, "history:5:1: topic: required on every operation")
	_, err = LoadStream("history", strings.NewReader(sequentialTable("purge stream=a\npurge queue=b")))
	require.ErrorContains(t, err, "queue: earlier operations name their log in another field")
}

func TestOneTopicKeepsItsPartitionNumbers(t *testing.T) {
	h := loadScript(t, "append payloads=a topic=orders partition=7 shard=x\npurge partition=7 shard=x\npurge partition=8 shard=y")
	require.EqualValues(t, 7, h.Foreign[1].Partition)
	require.Equal(t, "orders-8", h.PartitionName(8))
}

func TestTopicsInEveryFormat(t *testing.T) {
	line := func(kind, rest string) string { return `{"process":0,"type":"` + kind + `",` + rest + "}\n" }
	for _, text := range []string{
		line("invoke", `"f":"purge","topic":"a","time":1`) + line("ok", `"f":"purge","time":2`) + line("invoke", `"f":"purge","topic":"b","time":3`),
		line("invoke", `"f":"purge","value":{"queue":"a"},"time":1`) + line("ok", `"f":"purge","time":2`) + line("invoke", `"f":"purge","value":{"queue":"b"},"time":3`),
		line("invoke", `"f":"Fetch","value":{"offset":0},"time":1`) + line("ok", `"f":"Fetch","value":{"records":[{"p":"x","topic":"a"}]},"time":2`) +
			line("invoke", `"f":"purge","meta":{"topic":"b"},"time":3`),
		`{:process 0, :type :invoke, :f :send, :topic "a", :value [[:send 0 1]]} {:process 1, :type :invoke, :f :send, :topic "b", :value [[:send 0 2]]}`,
	} {
		h := loadText(t, text)
		require.Equal(t, []string{"a-0", "b-0"}, []string{h.PartitionName(h.Foreign[0].Partition), h.PartitionName(h.Foreign[1].Partition)}, text)
		require.NotContains(t, fmt.Sprint(h.Notes), "topic", text)
	}
	_, err := LoadStream("history", strings.NewReader(line("invoke", `"f":"purge","topic":"a","time":1`)+line("ok", `"f":"purge","topic":"b","time":2`)))
	require.ErrorContains(t, err, `topic: the operation names both "a" and "b"`)
}

func TestKafkaRequestNames(t *testing.T) {
	const produced = "PRODUCE payloads=a;b;c position=0\nfetch at=0 records=0=a;1=b;2=c\n"
	for script, want := range map[string]verdict.Verdict{
		"OffsetCommit key=g at=2\nOFFSET_FETCH key=g position=2\nFetch key=g records=2=c": verdict.Pass,
		"OffsetCommit key=g at=1\nFetch key=g records=2=c":                                verdict.Fail,
		"store-bookmark key=g at=1\nOffsetFetch key=g position=2":                         verdict.Pass,
		"OffsetFetch key=g position=-1":                                                   verdict.Pass,
		"OffsetCommit key=g at=1\nOffsetFetch key=g position=-1":                          verdict.Fail,
		"ListOffsets at_time=-1 position=3\nListOffsets at_time=-2 position=0":            verdict.Pass,
		"ListOffsets at_time=-1 position=0":                                               verdict.Fail,
		"DeleteRecords at=1 code=NONE\nFetch at=0 code=offset_out_of_range":               verdict.Pass,
		"Fetch at=0 code=OffsetOutOfRangeException":                                       verdict.Fail,
		"Fetch at=0 error=OFFSET_OUT_OF_RANGE":                                            verdict.Fail,
		"Fetch at=0 code=NOT_LEADER_OR_FOLLOWER":                                          verdict.Pass,
		"Produce payloads=d code=NOT_LEADER_OR_FOLLOWER\nFetch at=3 records=3=d":          verdict.Pass,
		"Produce payloads=d code=NOT_ENOUGH_REPLICAS\nFetch at=3 records=3=d":             verdict.Fail,
	} {
		require.Equal(t, want, reportOf(t, find(t, "kafka"), loadScript(t, produced+script)).Total.Verdict, script)
	}
}

func TestWrittenOffsetCommitKeepsItsMeaning(t *testing.T) {
	var text bytes.Buffer
	require.NoError(t, foreign.Write(&text, loadScript(t, "OffsetCommit key=g at=2").Foreign))
	require.True(t, loadText(t, text.String()).Foreign[0].Ask.NextOffset)
}

// The message expires 2,000 units of time after its append, and is missing from then on.
func TestDurationsNeedOnlyTheUnitOfTheTimes(t *testing.T) {
	const script = "append payloads=a position=1\npoll strategy=first max=1 records=1=a\npoll strategy=first max=1 call=2010 return=2011"
	for age, want := range map[string]verdict.Verdict{"2s ms": verdict.Pass, "3s ms": verdict.Fail, "2ms us": verdict.Pass, "2s us": verdict.Fail, "2000 s": verdict.Pass} {
		c := find(t, "nats")
		c.Limits.Age, c.TimeUnit, _ = strings.Cut(age, " ")
		require.Equal(t, want, reportOf(t, c, loadScript(t, script)).Total.Verdict, age)
	}
	c := find(t, "nats")
	c.Limits.Age = "2s"
	require.NoError(t, c.Validate(loadText(t, `{"process":"nemesis","type":"info","f":"contract","value":{"semantics":"nats","time_unit":"us"},"time":0}`)))
}

func TestTraceIsNoHistory(t *testing.T) {
	_, err := LoadStream("trace", strings.NewReader(`{"version":1, "format": "purgelab-trace"}`))
	require.ErrorContains(t, err, "this is a trace, not a client history: check it with 'purgelab trace validate'")
}
