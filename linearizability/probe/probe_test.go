package probe

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/verdict"
)

// natsBugs lists the kinds of request that a probe of the linked NATS server must leave out to pass. A consumer's count
// shows nats-pending-after-keep, which TestLinkedNATSShowsItsBugs replays.
var natsBugs = []string{"count-pending"}

// testOptions describe a short probe. Its temporary files go to a directory of their own,
// which must be empty when the test ends.
func testOptions(t *testing.T, target string) Options {
	o := Defaults(target)
	o.Out, o.Clients, o.Duration, o.FaultInterval = t.TempDir(), 4, time.Second, 50*time.Millisecond
	if target == "nats" {
		o.Without = natsBugs
	}
	scratch := t.TempDir()
	t.Setenv("TMPDIR", scratch)
	t.Cleanup(func() {
		left, err := os.ReadDir(scratch)
		require.NoError(t, err)
		require.Empty(t, left, "the probe left files behind")
	})
	return o
}

func mustRun(t *testing.T, o Options) *Result {
	t.Helper()
	r, err := Run(t.Context(), o)
	require.NoError(t, err)
	return r
}

func readFile(t *testing.T, path ...string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return b
}

// operationLines counts the lines of a history that belong to client operations.
func operationLines(history []byte) int {
	return bytes.Count(history, []byte("\n")) - bytes.Count(history, []byte(`{"process":"nemesis"`))
}

var serverStart = regexp.MustCompile(`(?m)^\[(\d+)\] .*Starting (?:nats-server|purgelabd)`)

// requireServersEnded fails the test if a server process whose ID appears in the log of node 1
// is still running.
func requireServersEnded(t *testing.T, logs string) {
	t.Helper()
	ids := serverStart.FindAllSubmatch(readFile(t, logs, "node-1.log"), -1)
	require.NotEmpty(t, ids)
	for _, id := range ids {
		pid, err := strconv.Atoi(string(id[1]))
		require.NoError(t, err)
		require.ErrorIs(t, syscall.Kill(pid, 0), syscall.ESRCH, "process %d is still running", pid)
	}
}

// requireNotWritten checks that no output file holds a secret.
func requireNotWritten(t *testing.T, out, secret string) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(out, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			require.False(t, bytes.Contains(readFile(t, path), []byte(secret)), "%s holds the secret", path)
		}
		return err
	}))
}

// onServers runs a test on purgelabd. Only the nightly suite also runs it on NATS, whose own races can
// change a verdict.
func onServers(t *testing.T, test func(*testing.T, Options)) {
	t.Run("purgelabd", func(t *testing.T) {
		// The wrapper logs the process ID, as nats-server does.
		wrapper := filepath.Join(t.TempDir(), "purgelabd")
		text := fmt.Sprintf("#!/bin/sh\necho \"[$$] Starting purgelabd\" >&2\nexec '%s' \"$@\"\n", suite.Purgelabd(t))
		require.NoError(t, os.WriteFile(wrapper, []byte(text), 0o755))
		o := testOptions(t, "purgelabd")
		o.ServerBin, o.Rate = wrapper, 300
		test(t, o)
	})
	t.Run("nats", func(t *testing.T) {
		suite.Nightly(t)
		test(t, testOptions(t, "nats"))
	})
}

func TestServerPassesUnderPauses(t *testing.T) { onServers(t, testPassesUnderPauses) }

func testPassesUnderPauses(t *testing.T, o Options) {
	o.Faults, o.Duration = []string{"pause"}, 2*time.Second
	r := mustRun(t, o)
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
	require.Contains(t, r.Version, o.Target)
	require.Positive(t, r.Effective()["pause"])
	requireServersEnded(t, r.Logs)

	history := readFile(t, o.Out, HistoryFile)
	require.Equal(t, 2*r.Operations, operationLines(history))
	require.Equal(t, len(r.Faults), bytes.Count(history, []byte(`"f":"pause"`)))
	require.Equal(t, r.Settled, bytes.Count(history, []byte(`"f":"settled"`)))
	require.Zero(t, r.Fences, "a paused server keeps its requests")
	consumes := map[string]string{"nats": "settle", "purgelabd": "store-bookmark"}[o.Target]
	for _, f := range []string{"append", "poll", "purge", consumes, "list-offsets"} {
		require.True(t, bytes.Contains(history, []byte(`"type":"ok","f":"`+f+`"`)), f)
	}
	require.Equal(t, len(r.Faults), bytes.Count(readFile(t, o.Out, FaultsFile), []byte("\n")))
	require.Contains(t, string(readFile(t, o.Out, ReportFile)), r.Version)
	var stored Result
	require.NoError(t, json.Unmarshal(readFile(t, o.Out, ResultFile), &stored))
	if len(r.Evidence.Excused) == 0 { // the file omits an empty map
		r.Evidence.Excused = nil
	}
	require.Equal(t, *r, stored)
}

// Each kind of fault takes effect on a real broker. Pass or fail depends on the broker's bugs, so
// these cases require only a verdict.
func TestFaultsTakeEffect(t *testing.T) {
	suite.Integration(t)
	for _, c := range []struct {
		fault string
		nodes int
	}{{"kill-purge", 1}, {"restart", 1}, {"kill-leader", 3}, {"partition", 3}} {
		t.Run(c.fault, func(t *testing.T) {
			onServers(t, func(t *testing.T, o Options) {
				o.Faults, o.Nodes, o.Duration = []string{c.fault}, c.nodes, 2*time.Second
				r := mustRun(t, o)
				require.Positive(t, r.Effective()[c.fault], r.Reason)
				require.NotEqual(t, verdict.Undecided, r.Verdict, r.Reason)
				if c.nodes > 1 {
					require.Zero(t, r.Fences, "a surviving node may hold a request")
				} else if c.fault == "kill-purge" && r.Unknown > o.Clients { // so a restart followed one of them
					require.Positive(t, r.Fences)
				}
				if c.fault != "partition" {
					starts := serverStart.FindAll(readFile(t, r.Logs, r.Faults[0].Nodes[0]+".log"), -1)
					require.Greater(t, len(starts), 1)
				}
				requireServersEnded(t, r.Logs)
			})
		})
	}
}

func TestInterruptCleansUp(t *testing.T) { onServers(t, testInterruptCleansUp) }

func testInterruptCleansUp(t *testing.T, o Options) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o.Faults, o.Duration = []string{"pause"}, time.Hour
	o.Progress = func(time.Duration, Counts) { cancel() }
	r, err := Run(ctx, o)
	require.NoError(t, err)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Equal(t, "interrupted", r.Reason)
	require.Equal(t, 2*r.Operations, operationLines(readFile(t, o.Out, HistoryFile)))
	requireServersEnded(t, r.Logs)
}

func TestEveryRequestedFaultRuns(t *testing.T) { onServers(t, testEveryRequestedFaultRuns) }

func testEveryRequestedFaultRuns(t *testing.T, o Options) {
	o.Faults, o.FaultInterval, o.Duration = []string{"restart", "kill-all"}, 1000*time.Hour, time.Millisecond
	r := mustRun(t, o)
	require.Equal(t, map[string]int{"restart": 1, "kill-all": 1}, r.Effective(), r.Reason)
	require.NotContains(t, r.Reason, "never took effect")
	require.NotEqual(t, verdict.Undecided, r.Verdict, r.Reason)
}

func TestFaultThatNeverFiresIsUndecided(t *testing.T) {
	o := testOptions(t, "nats") // which has no bookmarks
	o.Faults, o.Duration, o.SettleTimeout, o.Rate = []string{"pause", "kill-bookmark"}, 100*time.Millisecond, time.Second, 100
	r := mustRun(t, o)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Regexp(t, "never took effect.*: kill-bookmark$", r.Reason)
	require.Positive(t, r.Effective()["pause"])
}

func TestServerThatExitsIsUndecided(t *testing.T) {
	o := testOptions(t, "nats")
	o.ServerBin = "false"
	r := mustRun(t, o)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, "node-1 exited by itself (exit status 1)")
}

func TestOutputDirectoryIsProtected(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, result.Claim(dir, false))
	for _, name := range []string{ReducedFile, "notes.txt"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o644))
	}
	require.ErrorContains(t, result.Claim(dir, false), "holds an earlier probe")
	require.NoError(t, result.Claim(dir, true))
	require.NoFileExists(t, filepath.Join(dir, ReducedFile))
	require.FileExists(t, filepath.Join(dir, "notes.txt"))

	other := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(other, LogsDir), 0o755))
	require.ErrorContains(t, result.Claim(other, true), "which no probe wrote")
	require.DirExists(t, filepath.Join(other, LogsDir))
}
