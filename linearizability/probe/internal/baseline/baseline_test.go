package baseline

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/history"
	"purgelab/linearizability/probe/internal/judging"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/run"
	"purgelab/linearizability/verdict"
)

// The reads of a broker that has lost its only message, and one that is wrong in another way.
var (
	emptyFirst = [3]string{"poll", `{"strategy":"first","max":1}`, `{"records":[]}`}
	emptyLast  = [3]string{"poll", `{"strategy":"last","max":1}`, `{"records":[]}`}
	rightEnd   = [3]string{"list-offsets", `{"which":"latest"}`, `{"position":2}`}
	wrongEnd   = [3]string{"list-offsets", `{"which":"latest"}`, `{"position":1}`}
)

// failedRun appends a message that may expire after 500 µs. Its first read follows at once, and the others after a delay.
func failedRun(t *testing.T, delay int, reads ...[3]string) *run.Probe {
	var text strings.Builder
	for i, o := range append([][3]string{{"append", `{"payloads":["m1"]}`, `{"position":1}`}}, reads...) {
		at := 10 * i
		if i > 1 {
			at += delay
		}
		fmt.Fprintf(&text, `{"process":0,"type":"invoke","f":%q,"value":%s,"time":%d}`+"\n", o[0], o[1], at)
		fmt.Fprintf(&text, `{"process":0,"type":"ok","f":%q,"value":%s,"time":%d}`+"\n", o[0], o[2], at+1)
	}
	h, err := contract.LoadStream("history", strings.NewReader(text.String()))
	require.NoError(t, err)
	c, err := contract.Declared(&history.Declaration{Semantics: "nats", Limits: history.Limits{Age: "500"}})
	require.NoError(t, err)
	o := judging.Judge(t.Context(), judging.Recording{Contract: &c, History: h})
	require.Equal(t, verdict.Fail, o.Verdict, o.Err)
	return &run.Probe{History: h, Topic: run.Topic{Contract: c}, Result: &result.Result{Verdict: o.Verdict, Violations: o.Violations}}
}

func TestRunThatEndsEarlyIsOldIfTheBaselineHasItsReplies(t *testing.T) {
	var record Record
	record.Add(failedRun(t, 1000, emptyFirst, emptyLast, rightEnd))
	require.Empty(t, record.Regressions(t.Context(), failedRun(t, 0, emptyFirst, emptyLast)))
	require.NotEmpty(t, record.Regressions(t.Context(), failedRun(t, 1000, emptyFirst, wrongEnd)))
}

func TestSlowRunOfTheBaselineHidesNoQuickOne(t *testing.T) {
	var record Record
	own := failedRun(t, 0, emptyFirst, emptyLast, rightEnd)
	record.Add(failedRun(t, 1000, emptyFirst, emptyLast))
	require.NotEmpty(t, record.Regressions(t.Context(), own))
	record.Add(failedRun(t, 0, emptyFirst, emptyLast))
	require.Empty(t, record.Regressions(t.Context(), own))
}
