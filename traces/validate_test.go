package traces

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

var toyTraces = NewTraceSet(func(t *testing.T) (list []*Trace) {
	seeds := uint64(12)
	if !suite.Exhaustive() {
		seeds = 2
	}
	for seed := range seeds {
		list = append(list, toyTrace(t, seed, 3, 250))
	}
	return list
})

func TestLegalTracesAreAccepted(t *testing.T) {
	toyTraces.RequireAccepted(t)
	for _, r := range toyTraces.Reports(t) {
		require.Equal(t, 4, r.Pieces)
	}
}

var silentlyCorrupted = NewTraceSet(func(t *testing.T) []*Trace {
	list := []*Trace{
		readSample(t, "testdata/accepted/one-replica.ndjson"),
		readSample(t, "testdata/rejected/reset-bookmark-back-at-boot.ndjson"),
		readSample(t, "testdata/rejected/purge-begin-dropped.ndjson"),
	}
	if !suite.Exhaustive() {
		list[1] = readSample(t, "testdata/rejected/marker-forgotten.ndjson") // also a boot, and inBatch
	}
	for _, tr := range list {
		tr.Header.Silent = []string{"drop-write"}
	}
	return list
})

// In a run with silent disk corruption, a valid trace is still accepted. A rejected Boot event makes
// the verdict undecided, because the disk may be at fault. Any other rejection is still a failure.
func TestSilentDisksAreNotBlamedOnReplicas(t *testing.T) {
	out := silentlyCorrupted.Reports(t)
	require.Equal(t, tlc.Fail, out[2].Verdict)
	require.Equal(t, tlc.Pass, out[0].Verdict, out[0].Reason)
	require.Equal(t, tlc.Undecided, out[1].Verdict)
	require.Contains(t, out[1].Reason, "silent disk corruption (drop-write), which may be why it rejects the boot on line")
	require.Less(t, out[1].Judged, out[1].Steps) // those behind that line are not
}

// After an interrupt, finished results are kept and the rest is undecided.
func TestInterruptedValidation(t *testing.T) {
	suite.Integration(t)
	tool := FindTLC(t)
	one := readSample(t, "testdata/accepted/one-replica.ndjson")
	ctx, stop := context.WithCancel(context.Background())
	left := 3 // pieces of a group come first
	out, err := Validate(ctx, tool, Options{Spec: "../spec", Batch: 1, Progress: func(int, int) {
		left--
		if left == 0 {
			stop()
		}
	}}, []*Trace{one, one})
	require.NoError(t, err)
	require.Equal(t, 2, out[0].Pieces)
	require.Equal(t, tlc.Pass, out[0].Verdict, out[0].Reason)
	require.Equal(t, tlc.Undecided, out[1].Verdict)
	require.Contains(t, out[1].Reason, "context canceled")
	require.Equal(t, out[0].Steps, out[0].Judged)
	require.Equal(t, out[0].Steps, out[1].Steps)
	require.Positive(t, out[1].Judged) // the group
	require.Less(t, out[1].Judged, out[1].Steps)
}

// In JSON, a rejection's lines have the keys of a trace event, plus the line number.
func TestRejectionInJSON(t *testing.T) {
	text, err := json.Marshal(Rejection{Line: 9, Last: Line{Number: 8, Event: observe.Event{Action: Boot, Replica: 2}}})
	require.NoError(t, err)
	require.Contains(t, string(text), `"last":{"line":8,"t":0,"replica":2,"partition":0,"action":"Boot",`)
	text, err = json.Marshal(Rejection{Line: 2})
	require.NoError(t, err)
	require.NotContains(t, string(text), `"last"`) // nothing was explained before it
}

// Progress is reported after each part of a long trace, and after an interrupt the report says how
// many steps were accepted.
func TestInterruptedBetweenParts(t *testing.T) {
	suite.Integration(t)
	tool := FindTLC(t)
	ctx, stop := context.WithCancel(context.Background())
	want := []int{20, 40, 60} // parts of the group piece, which is validated first
	if !suite.Exhaustive() {
		want = want[:2]
	}
	var reported []int
	out, err := Validate(ctx, tool, Options{Spec: "../spec", Part: 20, Batch: 1, Progress: func(done, all int) {
		if reported = append(reported, done); len(reported) == len(want) {
			stop()
		}
	}}, []*Trace{readSample(t, "testdata/accepted/one-replica.ndjson")})
	require.NoError(t, err)
	require.Equal(t, want, reported[:len(want)])
	require.Equal(t, tlc.Undecided, out[0].Verdict)
	require.Regexp(t, `partition 0, all replicas: .*context canceled.* \(\d+ of its \d+ steps were accepted\)`, out[0].Reason)
	require.Equal(t, out[0].Steps, reported[len(reported)-1]) // interrupted steps count as finished
	require.Equal(t, want[len(want)-1], out[0].Judged)
}
