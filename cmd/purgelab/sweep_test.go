package main

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/batch"
	"purgelab/internal/output"
	"purgelab/internal/suite"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
)

// A sweep prints similar failures as one group with a representative seed, and shortens a long
// list of other seeds.
func TestFailureGroupsArePrinted(t *testing.T) {
	var failures []run.Failure
	for seed := uint64(1); seed <= 30; seed++ {
		failures = append(failures, run.Failure{Seed: seed, Verdict: verdict.Fail, Property: "OffsetUnique", Reason: "OffsetUnique: op 7", Steps: 100 - seed, Replay: "purgelab run"})
	}
	failures = append(failures, run.Failure{Seed: 31, Verdict: verdict.Fail, Property: "AckDurable", Reason: "op 9 is gone", Steps: 1, Replay: "purgelab run --seed 31", Dir: "out/seed-31"})
	var b bytes.Buffer
	printGroups(&b, run.Groups(failures), nil)
	require.Equal(t, `
1 run: fail AckDurable, shortest is seed 31
  op 9 is gone
  purgelab run --seed 31
  out/seed-31

30 runs: fail OffsetUnique, shortest is seed 30
  op 7
  purgelab run
  also seeds 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, and 9 more
`, b.String())
	require.Equal(t, 2, strings.Count(b.String(), "shortest"))

	all := []run.PolicySweep{
		{Settings: run.Settings{Design: "ordered"}, Summary: &run.Summary{Reds: failures[:2]}},
		{Settings: run.Settings{Design: "advance"}, Summary: &run.Summary{Reds: failures[2:]}},
	}
	b.Reset()
	require.NoError(t, printPolicies(&b, all))
	text := b.String()
	require.Contains(t, text, "\n30 runs: fail OffsetUnique, shortest is seed 30\n  op 7\n  purgelab run\n")
	require.Equal(t, 2, strings.Count(text, "shortest"))
	require.Less(t, strings.Index(text, "AckDurable"), strings.Index(text, "OffsetUnique"), "the shortest first")
}

// An interrupted sweep keeps its finished runs, and repeating the command gives the same result
// as an uninterrupted one. If it has seen a violation, it fails and is not undecided.
func TestInterruptedSweep(t *testing.T) {
	suite.Integration(t)
	t.Chdir(t.TempDir())
	sweep := func(ctx context.Context, args ...string) (code int, out, log string) {
		var o, l bytes.Buffer
		code = execute(ctx, append([]string{"sweep", "--seeds", "1..100", "--faults", "all", "--ops", "40", "--jobs", "1", "--out", "out"}, args...), &o, &l)
		return code, o.String(), l.String()
	}
	bad := []string{"--defect", "sessions-lost-at-purge"}
	code, want, _ := sweep(context.Background(), bad...)
	require.Equal(t, exitViolated, code)
	require.NoError(t, os.RemoveAll("out"))
	code, out, log := sweep(interruptOnceThere(t, "out/seed-*"), bad...)
	require.Equal(t, exitViolated, code)
	require.Regexp(t, `\nverdict fail: \d+ pass, [1-9]\d* fail, 0 undecided, [1-9]\d* not run\n$`, out)
	require.Regexp(t, `^purgelab: interrupted: \d+ runs? left; repeat the command to resume\nsee: purgelab help interrupted\n$`, log)
	code, out, log = sweep(context.Background(), bad...)
	require.Equal(t, exitViolated, code)
	require.Equal(t, want, out)
	require.Regexp(t, `^purgelab: resuming: \d+ of 100 runs are already done\n$`, log)

	require.NoError(t, os.RemoveAll("out"))
	code, _, log = sweep(interruptOnceThere(t, "out/sweep.json"))
	require.Equal(t, exitUndecided, code)
	require.Contains(t, log, "left; repeat the command to resume\n")
	code, out, log = sweep(context.Background())
	require.Equal(t, exitPass, code)
	require.Contains(t, log, " of 100 runs are already done\n")
	require.Contains(t, out, "verdict pass: 100 pass, 0 fail, 0 undecided, 0 not run\n")
}

// The saved results of an interrupted sweep count only for the same executable and the same plan.
func TestSweepResumesOnlyItsOwnResults(t *testing.T) {
	t.Chdir(t.TempDir())
	const sweep = "sweep --seeds 1..2 --ops 5 --faults plan.json --out out"
	edit := func(file, old, new string) {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Contains(t, string(text), old)
		defer output.Force()() // the result must count as purgelab's
		require.NoError(t, output.Stream(file, output.Unedited, output.Bytes(bytes.Replace(text, []byte(old), []byte(new), 1))))
	}
	interrupt := func() { edit("out/sweep.json", `[true,true],"runs":2`, `[true,false],"runs":1`) }
	require.NoError(t, os.WriteFile("plan.json", []byte(`{"network": {"loss": 0.01}}`), 0o644))
	outputOf(t, exitPass, sweep)
	interrupt()
	require.Contains(t, outputOf(t, exitPass, sweep), "resuming: 1 of 2")

	interrupt()
	edit("out/sweep.json", batch.Build(), "another")
	require.Contains(t, outputOf(t, exitUsage, sweep), "started by another build")

	outputOf(t, exitPass, sweep+" --fresh")
	interrupt()
	edit("plan.json", "0.01", "0.02")
	require.Contains(t, outputOf(t, exitUsage, sweep), "another fault plan")
}

// interruptOnceThere returns a context that is cancelled soon after a file matching pattern
// appears.
func interruptOnceThere(t *testing.T, pattern string) context.Context {
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		for found := false; !found && ctx.Err() == nil; time.Sleep(time.Millisecond) {
			names, _ := filepath.Glob(pattern)
			found = len(names) > 0
		}
		stop()
	}()
	return ctx
}
