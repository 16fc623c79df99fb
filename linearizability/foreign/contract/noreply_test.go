package contract

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWritesThatExpectNoReply(t *testing.T) {
	const (
		used = "calm / Produce payloads=a position=0 / Fetch at=0 records=0=a"
		sent = " outcome=info no_reply=true"
	)
	c := find(t, "kafka")
	assertResults(t, c, used, map[string]string{
		thrice("Produce payloads=b" + sent + " / "):                            "pass",
		thrice("Produce payloads=b outcome=info / "):                           "undecided: failed or timed out",
		"Produce payloads=b partition=1" + sent + " / Fetch at=0 partition=1":  "pass",
		"Produce payloads=b" + sent + " / Fetch at=1 records=1=b / Fetch at=1": "fail",
	})
	assertResults(t, c, "calm / Produce payloads=b"+sent, map[string]string{"Fetch at=0": "undecided: no append was acknowledged"})

	report := reportOf(t, c, loadScript(t, shorthand.Replace(used+" / Produce payloads=b"+sent)))
	require.Contains(t, report.NotJudged, NotJudged{"loss of writes that expect no reply", "nothing promises that they took effect (1 in this history)"})
}

func TestNegativeCommit(t *testing.T) {
	assertResults(t, find(t, "kafka"), usedTopic, map[string]string{
		"OffsetCommit key=g at=-2 / OffsetFetch key=g position=-2":                           "pass",
		"OffsetCommit key=g at=-2 / OffsetFetch key=g position=-3":                           "fail",
		"OffsetCommit key=g at=-2 / OffsetCommit key=g at=1 / OffsetFetch key=g position=-2": "fail: bookmark rewound",
	})
}
