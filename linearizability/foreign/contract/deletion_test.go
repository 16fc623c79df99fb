package contract

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict"
)

// shorthand expands the scripts of assertResults.
var shorthand = strings.NewReplacer(
	" / ", "\n", "settled", "settled process=nemesis", "calm", "fault-free process=nemesis", "fence", "fence process=nemesis",
	"consume", "Fetch process=consumer",
)

// assertResults checks scripts whose rows are separated by a slash. Each maps to its verdict, and to a part of the reason.
func assertResults(t *testing.T, c Contract, before string, scripts map[string]string) {
	t.Helper()
	for script, want := range scripts {
		total := reportOf(t, c, loadScript(t, shorthand.Replace(before+" / "+script))).Total
		wanted, reason, _ := strings.Cut(want, ": ")
		assert.True(t, wanted == total.Verdict.String() && strings.Contains(total.Reason, reason), "%s\nwant %s\ngot %s", script, want, total)
	}
}

// thrice repeats rows, each of which ends with a slash.
func thrice(rows string) string { return strings.Repeat(rows, repeatedFailures) }

const usedTopic = "calm / Produce payloads=a position=0 / Fetch at=0 records=0=a / OffsetCommit key=g at=1"

func TestDeletedTopicIsAbsent(t *testing.T) {
	assertResults(t, find(t, "kafka"), usedTopic+" / DeleteTopics / settled", map[string]string{
		thrice("Fetch at=0 code=3 / Produce payloads=b code=3 / DeleteTopics code=3 / ") + "OffsetFetch key=g position=-1": "pass",
		thrice("Fetch at=0 code=-1 / ") + "OffsetFetch key=g position=-1":                                                  "fail: keeps failing",

		"Produce payloads=b position=0 / CreateTopics code=36 / Fetch at=0 records=0=b": "pass",
		"Produce payloads=b position=0 / CreateTopics":                                  "fail: deleted topic served",
		"Fetch at=0 / CreateTopics":                                                     "fail: deleted topic served",
		"Fetch at=0 partition=1 code=1 / CreateTopics":                                  "fail: deleted topic served",
		"CreateTopics code=36 / CreateTopics":                                           "fail: deleted topic served",
		"Produce payloads=b position=1":                                                 "fail",
		"Fetch at=0 records=0=a":                                                        "fail: appended to the topic before it was deleted",
		"OffsetCommit key=g at=1 / OffsetFetch key=g position=-1":                       "fail: bookmark rewound",
		"CreateTopics code=36":                                                          "undecided: the deletion may have had no effect",
		"CreateTopics / CreateTopics":                                                   "undecided: succeeded although the topic existed",
		"CreateTopics / " + thrice("Fetch at=0 code=3 / "):                              "undecided: UNKNOWN_TOPIC_OR_PARTITION",
		thrice("CreateTopics code=-1 / "):                                               "undecided: UNKNOWN_SERVER_ERROR",
		thrice("CreateTopics code=-1 / ") + "CreateTopics":                              "pass",
	})
	assertResults(t, find(t, "kafka", "short-polls"), usedTopic, map[string]string{"DeleteTopics / settled / Fetch at=1 / CreateTopics": "pass"})
}

func TestKafkaDeletesLate(t *testing.T) {
	assertResults(t, find(t, "kafka"), usedTopic+" / DeleteTopics", map[string]string{
		"Fetch at=0 records=0=a / Fetch at=0 code=3":                                   "pass",
		"CreateTopics / Produce payloads=b position=1 / Produce payloads=c position=0": "pass",
		"CreateTopics / OffsetFetch key=g position=1 / OffsetFetch key=g position=-1":  "pass",
		"CreateTopics / Fetch at=0 records=0=a / ListOffsets at_time=-1 position=0":    "pass",
		"CreateTopics / Fetch at=0 records=0=a / ListOffsets at_time=-2 position=0":    "undecided: only a delay",
		"OffsetFetch key=g position=1 / Fetch at=0 code=3":                             "undecided: only a delay",
		"OffsetFetch key=g position=-1 / OffsetFetch key=g position=1":                 "fail",
		"Fetch at=0 records=0=x / CreateTopics / Produce payloads=b position=0":        "fail: x",
		"CreateTopics / Produce payloads=b position=5":                                 "fail: no other timing",
		"CreateTopics / Produce payloads=b position=0 / Fetch at=0 records=0=a":        "undecided: unless a slow broker",
		"CreateTopics / Produce payloads=b position=0 / Produce payloads=c position=0": "fail: position reused",

		"CreateTopics / Produce payloads=b / DeleteRecords at=-1 / Fetch at=0 records=0=b":           "undecided: unless a slow broker",
		"CreateTopics / settled / Produce payloads=b / DeleteRecords at=-1 / Fetch at=0 records=0=b": "fail",

		"CreateTopics / Produce payloads=b position=0 / settled / Fetch at=0 records=0=a": "fail: a was read here",
		"CreateTopics / Produce payloads=b position=0 / Fetch at=0 records=0=x":           "fail: x",
		"CreateTopics / Produce payloads=b position=0 / Fetch at=0":                       "fail: lost append",

		// The producer's first attempt reaches the old topic.
		"Produce payloads=b position=0 return=99 / Fetch at=1 records=1=b / CreateTopics": "pass",
		// The second topic is empty when it is deleted.
		"CreateTopics / DeleteTopics / CreateTopics / Produce payloads=b position=0 / Produce payloads=c position=0": "undecided: or was lost",
		"CreateTopics / DeleteTopics / CreateTopics / Produce payloads=b position=0 / settled / Fetch at=0":          "undecided: or was lost",
		"CreateTopics / DeleteTopics / CreateTopics / settled / Produce payloads=b position=0 / Fetch at=0":          "fail: lost append",
	})
	assertResults(t, find(t, "kafka", "stale-reads"), usedTopic+" / DeleteTopics / CreateTopics / Produce payloads=b position=0", map[string]string{
		"Fetch at=0 records=0=a / Fetch at=0 records=0=b": "pass",
		"settled / Fetch at=0 records=0=a":                "fail",
	})
}

func TestConsumerLagsBehindADeletion(t *testing.T) {
	const recreated = "Produce payloads=a;b;c;d position=0 / consume at=0 records=0=a;1=b;2=c / DeleteTopics / CreateTopics / Produce payloads=x;y position=0"
	assertResults(t, find(t, "kafka", "short-polls"), recreated, map[string]string{
		"consume at=3 / consume at=3 / consume at=0 records=0=x;1=y":           "pass",
		"settled / consume at=3 / consume at=0 records=0=x;1=y":                "pass",
		"consume at=3 / consume at=3":                                          "undecided: may be stuck",
		"consume at=3 / Fetch at=0 records=0=x;1=y":                            "undecided: may be stuck",
		"settled / consume at=9 / consume at=0 records=0=x;1=y":                "fail",
		"consume at=0 records=0=x;1=y / settled / consume at=3 / consume at=2": "fail",

		// The consumer resets its position during a poll.
		"consume at=3 records=1=y":                                              "pass",
		"Produce payloads=z;v;w position=2 / consume at=3 records=4=w":          "undecided: unless the consumer reset",
		"settled / consume at=0 records=0=x;1=y / consume at=2 records=1=y;2=x": "fail",

		// It has fetched d before the deletion.
		"consume at=3 records=3=d / consume at=0 records=0=x;1=y": "pass",
		"consume at=2 records=2=c / consume at=0 records=0=x;1=y": "undecided: unless a slow broker",
		"consume at=0 records=0=x / consume at=1 records=1=b":     "fail",
	})
	assertResults(t, find(t, "kafka"), recreated, map[string]string{
		"settled / consume at=3 / consume at=0 records=0=x;1=y": "fail",
		"consume at=3 records=1=y":                              "fail: in place of offset 3",
	})
}

func TestDeletionDelayIsBounded(t *testing.T) {
	const script = "Produce payloads=a position=0 call=1 return=2 / DeleteTopics call=3 return=4 / CreateTopics call=5 return=6 / " +
		"Produce payloads=b position=1 call=64 return=65 / Produce payloads=x position=0 call=66 return=67"
	for _, test := range []struct {
		unit, bound string
		want        verdict.Verdict
		reading     string
	}{
		{"", "", verdict.Undecided, ""},
		{"ms", "", verdict.Pass, "as 60ms; --max-purge-delay is 30s"},
		{"s", "", verdict.Undecided, ""},
		{"s", "1m", verdict.Pass, "as 60s; --max-purge-delay is 1m"},
		{"s", "59s", verdict.Fail, ""},
		{"", "59", verdict.Fail, ""},
	} {
		c := find(t, "kafka")
		c.TimeUnit, c.MaxPurgeDelay = test.unit, test.bound
		report := reportOf(t, c, loadScript(t, shorthand.Replace(script))).Resolved()
		assert.Equal(t, test.want, report.Total.Verdict, "%+v: %s", test, report.Total)
		assert.Contains(t, strings.Join(report.History.Readings, "\n"), test.reading)
	}
}

func TestCommitOutlivesItsTopic(t *testing.T) {
	assertResults(t, find(t, "kafka"), usedTopic, map[string]string{"DeleteTopics / settled / OffsetFetch key=g position=1": "fail: Kafka only tries"})
}

func TestDeletionOfUnknownOutcome(t *testing.T) {
	assertResults(t, find(t, "kafka"), usedTopic, map[string]string{
		"DeleteTopics code=7 / Produce payloads=b position=1":                                    "pass",
		"DeleteTopics code=7 / Produce payloads=b position=1 / Produce payloads=c position=0":    "pass",
		"DeleteTopics code=7 / Fetch at=0 records=0=a / " + thrice("Fetch at=0 code=3 / "):       "pass",
		"DeleteTopics code=7 / Produce payloads=b position=0 / Fetch at=0 records=0=a":           "undecided: unless a slow broker",
		"DeleteTopics code=7 / Produce payloads=b position=0 / settled / Fetch at=0 records=0=a": "fail",
		"DeleteTopics code=7 / CreateTopics / settled / Fetch at=0 records=0=a":                  "fail",
		"DeleteTopics code=7 / fence / settled / Fetch at=0 records=0=a / Fetch at=1 code=1":     "fail",
		"DeleteTopics code=UnknownTopicOrPartitionException / CreateTopics / Fetch at=0":         "pass",
		"DeleteTopics code=3 / Fetch at=0":                                                       "undecided: only a change of controller",
		"kill process=nemesis / DeleteTopics code=3 / Fetch at=0":                                "pass",
		thrice("DeleteTopics code=3 / ") + "Fetch at=0 records=0=a":                              "undecided: UNKNOWN_TOPIC",
		thrice("DeleteTopics code=-1 / ") + "Fetch at=0 records=0=a":                             "fail: keeps failing",
		thrice("DeleteTopics code=TOPIC_DELETION_DISABLED / CreateTopics code=36 / "):            "pass",

		// It deletes the next topic.
		"DeleteTopics code=7 / DeleteTopics / CreateTopics / Produce payloads=b position=0 / Produce payloads=c position=0": "pass",
		// It deletes only one partition.
		"Produce payloads=p position=0 partition=1 / DeleteTopics code=7 / fence / settled / Fetch at=1 code=1 / Fetch at=0 partition=1 records=0=p": "fail",
		// Too many outcomes to try
		thrice(thrice(thrice("DeleteTopics code=7 / "))) + "Produce payloads=b position=7": "undecided: could not be placed",
		thrice(thrice(thrice("DeleteTopics code=7 / "))) + "Fetch at=0 records=0=a;2=a":    "fail: in place of offset 1",
	})
}

func TestPlainDeletion(t *testing.T) {
	const used = "calm / append payloads=a position=1 / poll strategy=first records=1=a"
	assertResults(t, find(t, "nats"), used, map[string]string{
		"delete-topic / " + thrice("poll strategy=first outcome=fail error_reply=absent / "):     "pass",
		"delete-topic / create-topic / create-topic / append payloads=b position=1":              "pass",
		"delete-topic / poll strategy=first records=1=a":                                         "fail: deleted topic served",
		"delete-topic / append payloads=b position=1":                                            "fail: deleted topic served",
		"delete-topic / delete-topic partition=1 / create-topic / append payloads=b partition=1": "pass",
		"delete-topic / create-topic outcome=info / append payloads=b position=1":                "pass",
		"recreate-topic return=99 / poll strategy=first records=1=a / poll strategy=first":       "pass",
		"recreate-topic return=99 / poll strategy=first / poll strategy=first records=1=a":       "fail",
		"recreate-topic return=99 / poll strategy=first records=1=x":                             "fail",
		"delete-topic / " + thrice("create-topic outcome=fail error_reply=broken / "):            "undecided: broken",
		thrice("delete-topic outcome=fail error_reply=broken / "):                                "undecided: broken",
	})
	assertResults(t, find(t, "redis"), used, map[string]string{"delete-topic / poll strategy=first / append payloads=b position=1": "pass"})
}

func TestCertificateDoesNotHideADeletedTopic(t *testing.T) {
	c, script := find(t, "kafka"), shorthand.Replace(usedTopic+" / DeleteTopics / settled / Fetch at=0 code=%d / CreateTopics")
	right, wrong := loadScript(t, fmt.Sprintf(script, 3)), loadScript(t, fmt.Sprintf(script, 0))
	var certificate bytes.Buffer
	require.NoError(t, c.WriteCertificate(&certificate, right, reportOf(t, c, right).Partitions))
	for h, want := range map[*History]verdict.Verdict{right: verdict.Pass, wrong: verdict.Undecided} {
		result, _, err := c.VerifyCertificate(t.Context(), h, bytes.NewReader(certificate.Bytes()))
		require.NoError(t, err)
		require.Equal(t, want, result.Verdict, result.Reason)
	}
}
