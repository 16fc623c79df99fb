package kafkarecord

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
)

// These lists have every mode of the Kafka mock.
var (
	correctModes = []string{"correct", "correct-old", "correct-strict", "correct-no-groups", "long-polls", "short-segments", "slow", "redpanda"}
	// The final read shows these, although no client reads anything.
	lossyModes = []string{
		"sql-error", "no-headers", "wrong-range", "start-not-stored", "straddle", "compressed-straddle", "zstd-straddle", "straddle-keys", "straddle-headers",
		"earliest-batch-base", "fetch-below-start", "stale-log-start", "all-partitions", "other-topic", "own-commits", "sibling-commits",
	}
	brokenModes = []string{
		"empty-beyond-end", "minus-one", "negative", "beyond-end", "below-start", "latest-regresses", "earliest-last-row",
		"time-index", "time-index-raw", "sibling-fails", "start-not-durable", "all-topics", "producer-state", "fetch-watermark", "old-version",
	}
	// These end the connection, garble the reply or time out. That prevents a pass, but so could the network.
	silentModes = []string{"panic", "snappy-fatal", "garbled-creation", "garbled-deletion", "large-times-out"}
	// The contract does not exclude these.
	unjudgedModes = map[string]string{
		"retriable":          "it is correct, and may leave a history undecided",
		"error-after-commit": "an error leaves the outcome unknown",
		"unknown-fatal":      "a request for an unknown topic need not be served",
		"compact-accepted":   "the contract has no policies",
		"error-watermark":    "the other fields of an error mean nothing",
		"earliest-timestamp": "the timestamp of a bound means nothing",
		"blocks-produce":     "it is only slow",
		"start-not-synced":   "it needs a power loss",
		"correct-no-cleaner": "it is correct, and differs only on a compacted topic",
		"cleans-only-new":    "it needs passes of the cleaner",
		"value-returns":      "it needs passes of the cleaner",
		"aborted-replaces":   "it needs passes of the cleaner",
		"cleans-open":        "it needs passes of the cleaner",
		"abort-forgotten":    "it needs passes of the cleaner",
		"marker-ignored":     "it needs a restart",
		"deadlock":           "it needs a race with a transaction",
		"lso-below-start":    "transactions are not checked",
		"aborted-visible":    "transactions are not checked",

		"first-deletion-unanswered": "a lost reply leaves the outcome unknown, and the retry succeeds",
	}
)

// mockPatience is short, because the mock never lags.
const mockPatience = time.Second

// rawClient sends requests to one broker, and leaves their replies to the recorder.
type rawClient struct {
	t      *testing.T
	broker *kgo.Broker
}

func newRawClient(t *testing.T, r *Recorder, options ...kgo.Opt) rawClient {
	return rawClient{t, newClient(t, r.Address(), options...).SeedBrokers()[0]}
}

func (c rawClient) send(requests ...kmsg.Request) {
	for _, req := range requests {
		_, _ = c.broker.Request(c.t.Context(), req)
	}
}

// writeAndCut reads nothing.
func writeAndCut(c rawClient) {
	c.send(
		createRequest("other", 1), produceRequest("other", 0, -1, batchAt(0, "xyz")),
		createRequest("t", 2), produceRequest("t", 1, -1, batchAt(0, "uvw", compressed(kgo.SnappyCompression()))),
		produceRequest("t", 0, -1, batchAt(0, "ab", numbered(7, 0))),
		produceRequest("t", 0, -1, batchAt(2, "cde", numbered(7, 2), compressed(kgo.ZstdCompression()))),
		produceRequest("t", 0, -1, batchAt(5, "fg", compressed(kgo.Lz4Compression()))),
		commitRequest("t", 0, 4), commitRequest("t", 1, 1),
		deleteRecordsRequest("t", 3),
	)
}

// useEverything sends each kind of request, at each end of the log, and restarts the broker.
func useEverything(t *testing.T, r *Recorder, mock *node) {
	c, old := newRawClient(t, r), newRawClient(t, r, kgo.MaxVersions(kversion.V2_0_0()))
	look := func() {
		c.send(listOffsetsRequest("t", 0, earliest), listOffsetsRequest("t", 0, latest), listOffsetsRequest("t", 0, 0), fetchRequest("t", 7, 0))
	}
	writeAndCut(c)
	c.send(produceRequest("t", 0, -1, batchAt(2, "cde", numbered(7, 2))), fetchRequest("t", 4, 9), fetchRequest("t", 2, 0))
	for _, cutoffs := range [][]int64{{1}, {-5}, {99}, {4, 99}} {
		c.send(deleteRecordsRequest("t", cutoffs...))
		look()
	}
	old.send(deleteRecordsRequest("t", 5))
	c.send(deleteRecordsRequest("t", -1))
	look()
	if strings.Contains(strings.Join(mock.args, " "), "start-not-durable") {
		kill(mock.process)
		mock.start()
		mock.awaitListening(t)
		c = newRawClient(t, r)
	}
	for i := range 3 {
		c.send(createRequest(fmt.Sprint("empty", i), 1))
	}
	c.send(deleteRequest("empty0"))
}

func recordMock(t *testing.T, mode string, workload func(*testing.T, *Recorder, *node)) (o outcome) {
	mock := startMock(t, mode)
	r := start(t, mockPatience, mock.address)
	t.Run("clients", func(t *testing.T) { workload(t, r, mock) }) // they close with this test
	return finish(t, r)
}

func eachMode(t *testing.T, modes []string, test func(t *testing.T, mode string)) {
	suite.Integration(t)
	for _, mode := range modes {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			test(t, mode)
		})
	}
}

func TestCorrectMocksPass(t *testing.T) {
	eachMode(t, correctModes, func(t *testing.T, mode string) {
		o := recordMock(t, mode, useEverything)
		o.requirePass(t)
		require.GreaterOrEqual(t, o.Evidence.Messages, 6, "the final read finds those that are not deleted")
	})
}

func TestFinalReadShowsLosses(t *testing.T) {
	eachMode(t, lossyModes, func(t *testing.T, mode string) {
		recordMock(t, mode, func(t *testing.T, r *Recorder, _ *node) { writeAndCut(newRawClient(t, r)) }).requireFail(t, "")
	})
}

func TestBrokenMocksFail(t *testing.T) {
	eachMode(t, brokenModes, func(t *testing.T, mode string) { recordMock(t, mode, useEverything).requireFail(t, "") })
}

func TestSilentMocksDoNotPass(t *testing.T) {
	eachMode(t, silentModes, func(t *testing.T, mode string) {
		o := recordMock(t, mode, func(t *testing.T, r *Recorder, mock *node) {
			useEverything(t, r, mock)
			c := newRawClient(t, r)
			c.send(produceRequest("other", 0, -1, batchAt(3, strings.Repeat("x", 10_001))))
			for range stalledFetches {
				c.send(deleteRecordsRequest("other", -1))
			}
		})
		require.NotEqual(t, verdict.Fail, o.Total.Verdict, "%s", o)
		require.True(t, o.Total.Verdict == verdict.Undecided || len(o.Errors) > 0, "%s", o)
	})
}

func TestRetriableErrorsDoNotFail(t *testing.T) {
	eachMode(t, []string{"slow,retriable"}, func(t *testing.T, mode string) {
		o := recordMock(t, mode, func(t *testing.T, r *Recorder, _ *node) {
			c := newRawClient(t, r)
			c.send(createRequest("t", 1), createRequest("t", 1))
			for i := range int64(200) {
				c.send(produceRequest("t", 0, -1, batchAt(i, "a")), fetchRequest("t", i), commitRequest("t", 0, i), deleteRecordsRequest("t", i/2))
			}
		})
		require.Contains(t, o.text, "REQUEST_TIMED_OUT")
		require.NotEqual(t, verdict.Fail, o.Total.Verdict, "%s", o)
	})
}

func TestEveryModeOfTheMockIsListed(t *testing.T) {
	suite.Integration(t)
	out, err := exec.Command(mockProgram(t), "-list").Output()
	require.NoError(t, err)
	var modes, listed []string
	for line := range strings.Lines(string(out)) {
		modes = append(modes, strings.Fields(line)[0])
	}
	for mode := range unjudgedModes {
		listed = append(listed, mode)
	}
	for mode := range harmfulModes {
		listed = append(listed, mode)
	}
	for _, some := range [][]string{correctModes, lossyModes, brokenModes, silentModes} {
		listed = append(listed, some...)
	}
	require.ElementsMatch(t, modes, listed)
}
