package run

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/internal/seeds"
	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
	"purgelab/traces/tlc"
)

func traceJudge(t *testing.T) *TraceJudge {
	t.Helper()
	tool, err := tlc.Find(context.Background(), "../../.tools", io.Discard)
	require.NoError(t, err)
	return &TraceJudge{Tool: tool, Spec: "../../spec"}
}

// The trace of every run is validated, and the sweep cannot be resumed without --traces.
func TestSweepJudgesTraces(t *testing.T) {
	suite.Integration(t)
	s := Settings{Faults: "all", Ops: 40}
	w := &Sweep{Settings: s, From: 1, To: 4, Jobs: 2, Out: t.TempDir(), Traces: traceJudge(t)}
	sum, err := w.Run(context.Background())
	require.NoError(t, err)
	require.Equal(t, verdict.Pass, sum.Verdict())

	w.Traces = nil
	_, err = w.Run(context.Background())
	require.ErrorContains(t, err, "--traces=true, not --traces=false")
}

// A rejected trace fails its run, and the run directory holds the explanation.
func TestSweepKeepsRejectedTraces(t *testing.T) {
	suite.Integration(t)
	s := Settings{Faults: "all", Ops: 40, Defect: "local-boundary"}
	w := &Sweep{Settings: s, From: 1, To: seeds.OrFewer(uint64(4), 1), Out: t.TempDir(), Traces: traceJudge(t)}
	sum, err := w.Run(context.Background())
	require.NoError(t, err)
	require.Equal(t, verdict.Fail, sum.Verdict())
	require.Contains(t, sum.Reds[0].Violated, TraceAccepted)
	text, err := os.ReadFile(filepath.Join(sum.Reds[0].Dir, RejectedFile))
	require.NoError(t, err)
	require.Contains(t, string(text), "the specification (Ordered) does not allow this event")
	require.Contains(t, string(text), fmt.Sprintf("replay   purgelab sweep --seeds %d..%[1]d --traces --ops 40 --faults all --defect local-boundary\n", sum.Reds[0].Seed))
}

// An undecided trace leaves its run undecided, and a TLC that cannot start leaves the
// sweep undecided.
func TestUndecidedTraces(t *testing.T) {
	suite.Integration(t)
	r := mustRun(t, Settings{Seed: 1, Ops: 20})
	none := *r
	none.Trace = []observe.Event{}
	judge := traceJudge(t)
	decided, err := judge.decide(context.Background(), 1, []*Result{r, &none})
	require.NoError(t, err)
	require.Equal(t, []*Result{r, &none}, decided)
	require.Equal(t, verdict.Pass, r.Verdict)
	require.Equal(t, verdict.Undecided, none.Verdict)
	reason := undecided.NothingToValidate.Because("nothing to validate: no replica applied an op (Materialize, PurgeComplete)")
	require.Equal(t, verdict.LeftUndecided(TraceAccepted, reason), none.Results[len(none.Results)-1])

	judge.Tool.Java = "/nowhere/java"
	sum, err := (&Sweep{Settings: Settings{Ops: 20}, From: 1, To: 2, Traces: judge}).Run(context.Background())
	require.Error(t, err)
	require.Equal(t, verdict.Undecided, sum.Verdict())
	require.Zero(t, sum.Runs)
}

// The command that replays a failed or undecided run includes trace validation only if the verdict
// comes from trace validation alone. This holds in the sweep's summary and in run.json.
func TestReplayOfARejectedTrace(t *testing.T) {
	const traced, plain = "purgelab sweep --seeds 7..7 --traces --ops 20", "purgelab run --seed 7 --ops 20"
	r := mustRun(t, Settings{Seed: 7, Ops: 20})
	require.Equal(t, plain, r.replay())
	whole := r.Results
	for _, v := range []verdict.Verdict{verdict.Fail, verdict.Undecided} {
		r.Verdict, r.Results = v, append(slices.Clone(whole), verdict.Result{Property: TraceAccepted, Verdict: v})
		rec, err := r.Record()
		require.NoError(t, err)
		require.Equal(t, traced, rec.Replay)
		r.Results = slices.Insert(r.Results, 0, verdict.Result{Property: "AckDurable", Verdict: v})
		rec, err = r.Record()
		require.NoError(t, err)
		require.Equal(t, plain, rec.Replay)
	}
}

// Each trace is validated once, in a batch. Early batches are small, and a slow sweep does
// not wait for a full one.
func TestTracesWait(t *testing.T) {
	of := func(events int) *Result { return &Result{Trace: make([]observe.Event, events)} }
	var w traceBatch
	at := time.Unix(1000, 0)
	for enough := firstBatchEvents; enough < 4*maxBatchEvents; enough *= 2 {
		enough := min(enough, maxBatchEvents)
		a, b := of(enough-1), of(1)
		require.Empty(t, w.put(a, at))
		require.Equal(t, []*Result{a, b}, w.put(b, at))
	}
	a, b := of(1), of(1)
	require.Empty(t, w.put(a, at.Add(maxBatchDelay))) // the first anew
	require.Equal(t, []*Result{a}, w.take())
	require.Empty(t, w.take())

	require.Empty(t, w.put(a, at))
	require.Equal(t, []*Result{a, b}, w.put(b, at.Add(maxBatchDelay)))
}

// An interrupt during validation keeps the runs that had already failed. The others are
// repeated.
func TestInterruptedTraces(t *testing.T) {
	ctx, stop := context.WithCancel(context.Background())
	stop()
	nobody := &TraceJudge{Tool: tlc.Tool{Java: "/nowhere/java"}}
	failing, passing := &Result{Verdict: verdict.Fail}, &Result{Verdict: verdict.Pass}
	decided, err := nobody.decide(ctx, 1, []*Result{passing, failing})
	require.NoError(t, err)
	require.Equal(t, []*Result{failing}, decided)
	require.Empty(t, failing.Results) // nothing is said of its trace

	ctx, stop = context.WithCancel(context.Background())
	w := &Sweep{Settings: Settings{Ops: 40, Faults: "all", Defect: "local-boundary"}, From: 1, To: 3, Jobs: 1, Traces: nobody, Observe: func(r *Result) {
		if r.Settings.Seed == 2 {
			stop()
		}
	}}
	sum, err := w.Run(ctx)
	require.NoError(t, err)
	require.Equal(t, []bool{true, false, false}, sum.Done)
	require.Equal(t, verdict.Fail, sum.Verdict())
}
