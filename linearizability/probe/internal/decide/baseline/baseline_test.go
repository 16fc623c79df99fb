package baseline

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/history"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/verdict"
)

// The reads of a broker that has lost its only message, and one that is wrong in another way.
var (
	emptyFirst = [3]string{"poll", `{"strategy":"first","max":1}`, `{"records":[]}`}
	emptyLast  = [3]string{"poll", `{"strategy":"last","max":1}`, `{"records":[]}`}
	rightEnd   = [3]string{"list-offsets", `{"which":"latest"}`, `{"position":2}`}
	wrongEnd   = [3]string{"list-offsets", `{"which":"latest"}`, `{"position":1}`}
)

// expiring appends a message that may expire after 500 µs. Its first read follows at once, and the others after a delay.
func expiring(t *testing.T, delay int, reads ...[3]string) *play.Recording {
	return failedRun(t, "500", delay, append([][3]string{{"append", `{"payloads":["m1"]}`, `{"position":1}`}}, reads...))
}

func failedRun(t *testing.T, maxAge string, delay int, exchanges [][3]string) *play.Recording {
	var text strings.Builder
	for i, o := range exchanges {
		at := 10 * i
		if o[0] == "count" { // a counter must be right only once the broker has settled
			fmt.Fprintf(&text, `{"type":"info","process":"nemesis","f":"settled","time":%d}`+"\n", at-1)
		}
		if i > 1 {
			at += delay
		}
		fmt.Fprintf(&text, `{"process":0,"type":"invoke","f":%q,"value":%s,"time":%d}`+"\n", o[0], o[1], at)
		fmt.Fprintf(&text, `{"process":0,"type":"ok","f":%q,"value":%s,"time":%d}`+"\n", o[0], o[2], at+1)
	}
	h, err := contract.LoadStream("history", strings.NewReader(text.String()))
	require.NoError(t, err)
	c, err := contract.Declared(&history.Declaration{Semantics: "nats", Limits: history.Limits{Age: maxAge}})
	require.NoError(t, err)
	o := runner.Check(t.Context(), runner.Observations{Contract: &c, History: h})
	require.Equal(t, verdict.Fail, o.Verdict, o.Err)
	return &play.Recording{History: h, Topic: play.Topic{Contract: c}, Result: &result.Result{Verdict: o.Verdict, Violations: o.Violations}}
}

// newFacts returns the reasons of the violations that own has and old lacks.
func newFacts(own, old *play.Recording) (reasons []string) {
	f := Of(own)
	violations, _ := f.Violations(Unmatched([]Replay{f.Observe(old)}))
	for _, v := range violations {
		reasons = append(reasons, v.Reason)
	}
	return reasons
}

func TestRunThatEndsEarlyIsOldIfTheBaselineHasItsReplies(t *testing.T) {
	old := expiring(t, 1000, emptyFirst, emptyLast, rightEnd)
	require.Empty(t, newFacts(expiring(t, 0, emptyFirst, emptyLast), old))
	require.NotEmpty(t, newFacts(expiring(t, 1000, emptyFirst, wrongEnd), old))
}

func TestSlowRunOfTheBaselineHidesNoQuickOne(t *testing.T) {
	own := expiring(t, 0, emptyFirst, emptyLast, rightEnd)
	require.NotEmpty(t, newFacts(own, expiring(t, 1000, emptyFirst, emptyLast)))
	require.Empty(t, newFacts(own, expiring(t, 0, emptyFirst, emptyLast)))
}

func pollOf(messages ...int) [3]string {
	var records []string
	for _, n := range messages {
		records = append(records, fmt.Sprintf(`{"at":%d,"p":"m%[1]d","t":170000000000%[1]d}`, n))
	}
	return [3]string{"poll", `{"strategy":"first","max":9}`, `{"records":[` + strings.Join(records, ",") + `]}`}
}

func countOf(fields string) [3]string { return [3]string{"count", `{}`, "{" + fields + "}"} }

// afterPurge appends m1 to m5, reads them, and purges m1 and m2.
func afterPurge(t *testing.T, reads ...[3]string) *play.Recording {
	return failedRun(t, "", 0, append([][3]string{
		{"append", `{"payloads":["m1","m2","m3","m4","m5"],"subject":"a"}`, `{"position":1}`}, pollOf(1, 2, 3, 4, 5), {"purge", `{"at":3}`, `{}`},
	}, reads...))
}

func TestFactsOfOneReplyAreComparedApart(t *testing.T) {
	for name, c := range map[string]struct {
		worse, better [3]string
		want          string
	}{
		"two counters":                   {countOf(`"count":3,"hole_count":1,"subject_count":2`), countOf(`"count":3,"hole_count":1,"subject_count":1`), "num_subjects is 2"},
		"a time beside a count":          {countOf(`"count":5,"oldest_time":1700000000001`), countOf(`"count":5,"oldest_time":1700000000003`), "first_ts"},
		"a count beside a gauge":         {countOf(`"count":4,"hole_count":1`), countOf(`"count":3,"hole_count":1`), "the count is 4"},
		"two purged messages":            {pollOf(1, 2, 3, 4, 5), pollOf(1, 3, 4, 5), "m2 was read"},
		"two lost messages":              {pollOf(5), pollOf(4, 5), "m4"},
		"a loss beside a purged message": {pollOf(1, 3, 5), pollOf(1, 3, 4, 5), "m4"},
	} {
		t.Run(name, func(t *testing.T) {
			worse, better := afterPurge(t, c.worse), afterPurge(t, c.better)
			require.Empty(t, newFacts(better, worse), "a fix is no regression")
			require.False(t, Of(worse).IsRepeatedBy(better))
			reasons := newFacts(worse, better)
			require.Len(t, reasons, 1)
			require.Contains(t, reasons[0], c.want)
		})
	}
}

func TestRightPartOfAWrongReplyMayChange(t *testing.T) {
	old := afterPurge(t, countOf(`"count":3,"hole_count":1,"stored_bytes":90`))
	require.Empty(t, newFacts(afterPurge(t, countOf(`"count":3,"hole_count":1,"stored_bytes":120`)), old))
}

func TestViolationQuotesTheReplyAsItCame(t *testing.T) {
	f := Of(afterPurge(t, pollOf(1, 3, 5)))
	violations, _ := f.Violations(Unmatched([]Replay{f.Observe(afterPurge(t, pollOf(1, 3, 4, 5)))}))
	require.Contains(t, violations[0].Shown[len(violations[0].Shown)-1].Answer, "1=m1")
}

func TestCorrectedCountAddsNoViolation(t *testing.T) {
	own := afterPurge(t, countOf(`"count":5,"stored_bytes":150`), [3]string{"append", `{"payloads":["m6"],"subject":"a"}`, `{"position":6}`}, countOf(`"count":6,"stored_bytes":180`))
	reasons := newFacts(own, afterPurge(t, pollOf(5)))
	require.Len(t, reasons, 1)
	require.Contains(t, reasons[0], "the count is 5")
}

func TestCorrectedReplyIsNoEvidence(t *testing.T) {
	require.Zero(t, Of(afterPurge(t, pollOf(1, 2, 3, 4, 5), countOf(`"count":5`))).Evidence().PurgesSeen)
	require.Equal(t, 1, Of(afterPurge(t, pollOf(3, 4, 5), countOf(`"count":5`))).Evidence().PurgesSeen)
}
