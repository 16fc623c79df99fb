package rundir

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/run"
	"purgelab/linearizability/run/invariant"
	"purgelab/linearizability/verdict"
)

// A rejected trace and a non-linearizable history need different replay commands.
func TestReplayOfChecks(t *testing.T) {
	var r Run
	r.record.Settings = run.Settings{Seed: 7}
	require.NoError(t, r.record.Settings.Complete())
	r.record.Results = []verdict.Result{{Property: "Linearizable", Verdict: verdict.Fail}, {Property: run.TraceAccepted, Verdict: verdict.Fail}}
	got := r.checks()
	require.Len(t, got, 2)
	require.Equal(t, "purgelab run --seed 7", got[0].Replay)
	require.Equal(t, "purgelab sweep --seeds 7..7 --traces", got[1].Replay)
}

func TestViolationsArePlacedInTime(t *testing.T) {
	r := Run{dir: t.TempDir()}
	require.NoError(t, r.record.Settings.Complete())
	require.NoError(t, os.WriteFile(filepath.Join(r.dir, run.TraceFile), []byte(`{"format":"purgelab-trace","version":1,"design":"ordered","replicas":3,"partitions":2}
{"t":3,"replica":1,"action":"Boot"}
{"t":5,"replica":2,"partition":1,"action":"Boot"}
{"t":6,"replica":3,"action":"Boot"}`), 0o644))
	r.record.Millis = 99
	r.record.Violations = []invariant.Violation{{Property: "OffsetUnique", At: 40}, {Property: "OffsetUnique", At: 50, Replica: 1}}
	r.record.Results = []verdict.Result{
		{Property: "AckDurable", Verdict: verdict.Pass},
		{Property: "NoStuckReplica", Verdict: verdict.Fail},
		{Property: "OffsetUnique", Verdict: verdict.Fail},
		{Property: "Linearizable", Verdict: verdict.Fail, Reason: "partition 2: duplicate: m1 twice", Shown: []verdict.Shown{{Call: 7001, Return: 9000}}},
		{Property: run.TraceAccepted, Verdict: verdict.Fail, Reason: "line 3 of trace.ndjson: no"},
	}
	var got []string
	for _, v := range r.violations() {
		got = append(got, fmt.Sprintf("%s at %d, partition %d, replica %d, event %d, %t %q", v.Property, v.At, v.Partition, v.Replica, v.Event, v.Answered, v.Promise))
	}
	require.Equal(t, []string{
		`OffsetUnique at 40, partition 0, replica 0, event 0, true ""`,
		`NoStuckReplica at 99, partition -1, replica 0, event 0, false ""`,
		`Linearizable at 9, partition 2, replica 0, event 0, false "an append stores each message once"`,
		`TraceAccepted at 5, partition 1, replica 2, event 2, false ""`,
	}, got)
}

// The run violates two properties in the same millisecond.
func TestPageLeadsWithTheSweepsViolation(t *testing.T) {
	r, err := run.Run(t.Context(), run.Settings{Seed: 22, Faults: "all", Defect: "duplicate-purge-wipes"})
	require.NoError(t, err)
	require.Equal(t, []string{"BoundaryAgreement", "RetryIdempotent"}, r.Violated())
	dir := t.TempDir()
	require.NoError(t, r.Write(dir))
	page, err := Page([]string{dir})
	require.NoError(t, err)
	first, _ := r.FirstFailure()
	require.Equal(t, "RetryIdempotent", first)
	require.Equal(t, first, page.Runs[0].Property)
	require.Equal(t, first, page.Runs[0].Violations[0].Property)
}

func TestSameSeedGivesTheSamePage(t *testing.T) {
	page := func() string {
		r, err := run.Run(t.Context(), run.Settings{Seed: 3, Design: "reset-record", Faults: "all", Ops: 100})
		require.NoError(t, err)
		dir := t.TempDir()
		require.NoError(t, Write(dir, r, nil))
		text, err := os.ReadFile(filepath.Join(dir, ReportFile))
		require.NoError(t, err)
		return string(text)
	}
	require.Equal(t, page(), page())
}
