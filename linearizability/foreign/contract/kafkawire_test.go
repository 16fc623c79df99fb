package contract

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict"
)

func requireKafkaVerdicts(t *testing.T, before string, scripts map[string]verdict.Verdict) {
	for script, want := range scripts {
		total := reportOf(t, find(t, "kafka"), loadScript(t, before+script)).Total
		require.Equal(t, want, total.Verdict, "%s\n%s", script, total.Reason)
	}
}

func TestFetchReturnsWholeBatches(t *testing.T) {
	requireKafkaVerdicts(t, "Produce payloads=a;b;c position=0\n", map[string]verdict.Verdict{
		"Fetch at=1 records=0=a;1=b;2=c":                                                      verdict.Pass,
		"Fetch at=1 records=a;b;c":                                                            verdict.Pass,
		"DeleteRecords at=2\nFetch at=2 records=0=a;1=b;2=c":                                  verdict.Pass,
		"Produce payloads=d position=3\nFetch at=1 max=3 records=0=a;1=b;2=c":                 verdict.Pass,
		"Produce payloads=d position=3 call=11\nFetch at=3 records=0=a;1=b;2=c;3=d":           verdict.Pass,
		"Produce payloads=d position=3\nDeleteRecords at=3\nFetch at=3 records=2=c;3=d":       verdict.Fail,
		"DeleteRecords at=2\nFetch at=1 records=0=a;1=b;2=c":                                  verdict.Fail,
		"Fetch at=1 records=0=x;1=b;2=c":                                                      verdict.Fail,
		"Fetch at=1 records=0=a;2=c":                                                          verdict.Fail,
		"Fetch at=1 records=0=a":                                                              verdict.Fail,
		"OffsetCommit key=g at=1\nDeleteRecords at=2\nFetch key=g code=1":                     verdict.Pass,
		"OffsetCommit key=g at=1\nDeleteRecords at=2\nFetch key=g records=2=c":                verdict.Fail,
		"OffsetCommit key=g at=1\nDeleteRecords at=2\nFetch key=g reset=earliest records=2=c": verdict.Pass,
	})
}

func TestTimestampOfListOffsets(t *testing.T) {
	const produced = "Produce payloads=a position=0 timestamp=100\nProduce payloads=b position=1 timestamp=200\nProduce payloads=c position=2 timestamp=-1\n"
	requireKafkaVerdicts(t, produced, map[string]verdict.Verdict{
		"ListOffsets timestamp=-1 position=3\nListOffsets timestamp=-2 position=0": verdict.Pass,
		"list-offsets timestamp=-1 position=3":                                     verdict.Pass,
		"ListOffsets at_time=-2 timestamp=-1 position=0":                           verdict.Pass,
		"ListOffsets which=timestamp at_time=-1 position=3":                        verdict.Pass,
		"ListOffsets timestamp=150 position=1":                                     verdict.Pass,
		"ListOffsets timestamp=150 position=0":                                     verdict.Fail,
		"ListOffsets timestamp=-1 position=0":                                      verdict.Fail,
	})
	for _, row := range []string{"ListOffsets timestamp=-3", "ListOffsets at_time=-5", "list-offsets which=timestamp at_time=-3"} {
		_, err := Check(t.Context(), strings.NewReader(sequentialTable(row)), "kafka")
		require.ErrorContains(t, err, "is no time to Kafka", row)
	}
}

// An error has one meaning, whichever of its names a history uses, and whichever field.
func TestErrorsInEveryForm(t *testing.T) {
	for forms, want := range map[string]verdict.Verdict{
		"UNKNOWN_SERVER_ERROR -1 UnknownServerException":              verdict.Fail,
		"OUT_OF_ORDER_SEQUENCE_NUMBER 45 OutOfOrderSequenceException": verdict.Fail,
		"PRODUCER_FENCED 90 ProducerFencedException":                  verdict.Pass,
		"INVALID_RECORD 87 InvalidRecordException":                    verdict.Pass,
		"UNKNOWN_PRODUCER_ID 59 UnknownProducerIdException":           verdict.Undecided,
		"REQUEST_TIMED_OUT 7 TimeoutException":                        verdict.Undecided,
	} {
		names := strings.Fields(forms)
		for _, field := range []string{
			"code=" + names[0], "code=" + names[1], "code=" + names[2], "error_code=" + names[1],
			"outcome=fail error=" + names[2], "outcome=fail error_reply=" + names[0],
		} {
			script := "fault-free process=nemesis\nProduce payloads=a position=0 session=7 sequence=0"
			for n := range 3 {
				script += fmt.Sprintf("\nProduce payloads=x%d session=7 sequence=1 %s\nProduce payloads=y%[1]d session=8 sequence=%[1]d", n, field)
			}
			requireKafkaVerdicts(t, "", map[string]verdict.Verdict{script: want})
		}
	}
}

func TestProducerThatSkipsASequenceNumberIsRightlyRefused(t *testing.T) {
	const refused = "Produce payloads=x session=7 sequence=N code=45\nFetch at=0 records=0=a\n"
	before := "fault-free process=nemesis\nProduce payloads=a position=0 session=7 sequence=0\n"
	for sequence, want := range map[string]verdict.Verdict{"1": verdict.Fail, "2": verdict.Undecided} {
		requireKafkaVerdicts(t, before, map[string]verdict.Verdict{strings.TrimSpace(strings.Repeat(strings.Replace(refused, "N", sequence, 1), 3)): want})
	}
}

func TestNumbersAreCodesOnlyOfKafka(t *testing.T) {
	table := sequentialTable("append payloads=a code=0")
	_, err := Check(t.Context(), strings.NewReader(table), "kafka")
	require.NoError(t, err)
	_, err = Check(t.Context(), strings.NewReader(table), "iggy")
	require.ErrorContains(t, err, "code: a number is an error code of Kafka")
}

func TestRecreationUnderTheSameName(t *testing.T) {
	const old = "Produce payloads=a position=0\nProduce payloads=p position=0 partition=1\n"
	for _, recreation := range []string{"recreate-topic", "DeleteTopics\nCreateTopics", "DeleteTopics code=7\nCreateTopics code=36\nCreateTopics"} {
		requireKafkaVerdicts(t, old+recreation+"\n", map[string]verdict.Verdict{
			"Produce payloads=b position=0\nFetch at=0 records=0=b":                                         verdict.Pass,
			"Produce payloads=q position=0 partition=1\nFetch at=0 partition=1 records=0=q":                 verdict.Pass,
			"Produce payloads=b position=0\n" + recreation + "\nProduce payloads=c position=0":              verdict.Pass,
			"Produce payloads=b position=1 call=25 return=80\nFetch at=0 call=25 return=80 records=0=a;1=b": verdict.Pass,
			"Produce payloads=b call=25 outcome=info\nFetch at=0 records=0=b":                               verdict.Pass,
			"Produce payloads=b call=21 return=22 code=UNKNOWN_SERVER_ERROR\nFetch at=0 records=0=b":        verdict.Fail,
			"settled process=nemesis\nFetch at=0 records=0=a":                                               verdict.Fail,
			"settled process=nemesis\nProduce payloads=b position=1":                                        verdict.Fail,
		})
	}
	requireKafkaVerdicts(t, "fault-free process=nemesis\n"+old, map[string]verdict.Verdict{
		"DeleteTopics\nFetch at=0 code=3\nFetch at=0 code=3\nFetch at=0 code=3": verdict.Pass,
		"DeleteTopics\nFetch at=0 records=0=a":                                  verdict.Undecided,
		"DeleteTopics code=TOPIC_AUTHORIZATION_FAILED\nFetch at=0":              verdict.Fail,
		"CreateTopics code=TOPIC_ALREADY_EXISTS\nFetch at=0":                    verdict.Fail,
	})
	total := reportOf(t, find(t, "kafka"), loadScript(t, "Produce payloads=a position=0 topic=t\nrecreate-topic\nFetch at=0 records=0=a")).Total
	require.Contains(t, total.Reason, "partition t-0#2: unexpected message: a was read here, but it was appended to the topic before it was deleted")
}

func TestTwoFieldsThatMayNameTheLog(t *testing.T) {
	check := func(semantics, a, b string) error {
		_, err := Check(t.Context(), strings.NewReader(sequentialTable("append payloads=a position=0 "+a+"\nappend payloads=b position=0 "+b)), semantics)
		return err
	}
	require.ErrorContains(t, check("kafka", "topic=t stream_id=1", "topic=t stream_id=3"), `both "topic" and "stream_id" may name the log`)
	require.ErrorContains(t, check("iggy", "topic=t queue=1", "topic=t queue=3"), `both "topic" and "queue" may name the log`)
	require.ErrorContains(t, check("kafka", "name=orders", "name=audit"), `field "name" may identify a log`)
	require.NoError(t, check("iggy", "topic=t stream_id=1", "topic=t stream_id=3"))
	require.NoError(t, check("kafka", "topic=t stream=s name=x", "topic=u stream=s name=y"))
	require.Contains(t, loadScript(t, "purge topic=t topic_id=1\npurge topic=t topic_id=2").Readings, "the fields topic and topic_id together as the name of a log")
}

func TestExcerptShowsWhenAnErrorCame(t *testing.T) {
	h := loadScript(t, "Produce payloads=a code=UNKNOWN_SERVER_ERROR return=17.5\nFetch at=0 records=0=a\nDeleteRecords at=1\nFetch at=0 records=0=a")
	_, _, _, returned := reportOf(t, find(t, "kafka"), h).Total.Shown[0].Labels()
	require.Equal(t, "17.5", returned)
}

func TestErrorDependsOnItsRequestAndReporter(t *testing.T) {
	assertResults(t, find(t, "kafka"), usedTopic, map[string]string{
		thrice("Produce payloads=b code=CORRUPT_MESSAGE / OffsetCommit key=g at=1 / "): "pass",
		thrice("Fetch at=0 code=CORRUPT_MESSAGE / OffsetCommit key=g at=1 / "):         `fail: like "poll at 0" failed in a row, the last one cited with "CORRUPT_MESSAGE"`,
		thrice("Fetch at=0 code=MESSAGE_TOO_LARGE / OffsetCommit key=g at=1 / "):       "undecided",
		"OffsetCommit key=g at=0 code=3 / OffsetFetch key=g position=0":                "fail",
		"Produce payloads=b code=NOT_ENOUGH_REPLICAS / Fetch at=1 records=1=b":         "fail: failed append read",
		"Produce payloads=b code=NotEnoughReplicasException / Fetch at=1 records=1=b":  "pass",
	})
	assertResults(t, find(t, "kafka"), "calm / Produce payloads=a position=0 process=old / DeleteTopics / CreateTopics / Produce payloads=b position=0", map[string]string{
		thrice("Produce payloads=c code=UNKNOWN_TOPIC_ID process=old / Fetch at=0 records=0=b / "): "pass",
		thrice("Produce payloads=c code=UNKNOWN_TOPIC_ID process=new / Fetch at=0 records=0=b / "): "undecided",
	})
}

func TestBoundsOfAFetch(t *testing.T) {
	const trimmed = "Produce payloads=a;b position=0 / DeleteRecords at=1"
	assertResults(t, find(t, "kafka"), trimmed, map[string]string{
		"Fetch at=1 records=1=b start=1 end=2":                                   "pass",
		"Fetch at=1 records=1=b start=-1 end=-1":                                 "pass",
		"Fetch at=1 records=1=b start=0 end=2":                                   "fail: deletion had no effect",
		"Fetch at=1 records=1=b start=1 end=3":                                   "fail: the log ends at 2",
		"Fetch at=1 records=1=b start=1 end=1":                                   "fail: latest regressed",
		"Produce payloads=c position=2 return=99 / Fetch at=2 records=2=c end=2": "pass",
	})
	assertResults(t, find(t, "kafka", "short-polls"), trimmed, map[string]string{
		"Fetch at=1 end=1 / Fetch at=1 records=1=b": "pass",
		"settled / Fetch at=1 records=1=b end=1":    "fail",
	})
	report := reportOf(t, find(t, "continue"), loadScript(t, "append payloads=a position=0\npoll strategy=first records=0=a end=7"))
	require.Contains(t, fmt.Sprint(report.NotJudged), "start and end of a successful poll")
}

func TestKeyOfARecord(t *testing.T) {
	c := find(t, "kafka")
	c.Limits.PerSubject = 1
	assertResults(t, c, "Produce payloads=a position=0 key=k", map[string]string{
		"Produce payloads=b position=1 key=k / Fetch at=0 key=k records=1=b":                                "pass",
		"Produce payloads=b position=1 key=l / Fetch at=0 key=l records=1=b":                                "fail: lost append",
		"Produce payloads=b position=1 key=l / OffsetCommit group=g at=1 / Fetch group=g key=l records=1=b": "pass",
	})
}
