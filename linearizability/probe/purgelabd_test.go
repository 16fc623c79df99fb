package probe

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict"
)

func buildPurgelabd(t testing.TB) string {
	path := filepath.Join(t.TempDir(), "purgelabd")
	out, err := exec.Command("go", "build", "-ldflags=-w", "-o", path, "purgelab/cmd/purgelabd").CombinedOutput()
	require.NoError(t, err, "%s", out)
	return path
}

// probeUntil doubles the duration until a probe has met what the test is about, which takes
// longer on a busy machine. It never repeats a probe that found a violation.
func probeUntil(t *testing.T, o Options, enough func(*Result) bool) *Result {
	for o.Force = true; ; o.Duration *= 2 {
		if r := run(t, o); r.Verdict == verdict.Fail || enough(r) || o.Duration > time.Minute {
			return r
		}
	}
}

func TestPurgelabd(t *testing.T) {
	program := buildPurgelabd(t)
	options := func(t *testing.T, nodes int, server Server, faults ...string) Options {
		o := testOptions(t, "purgelabd")
		o.ServerBin, o.Nodes, o.Server, o.Faults, o.Rate = program, nodes, server, faults, 300
		return o
	}
	t.Run("a cluster passes with state transfers", func(t *testing.T) {
		o := options(t, 3, Server{}, "kill-one", "partition", "pause")
		o.Duration, o.FaultInterval = 4*time.Second, 300*time.Millisecond
		r := probeUntil(t, o, func(r *Result) bool { return len(r.Effective()) == 3 && r.Transfers != nil && *r.Transfers > 0 })
		require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
		require.Equal(t, "restart", r.Semantics)
		require.Empty(t, r.Allow)
		require.Len(t, r.Effective(), 3)
		require.Positive(t, *r.Transfers)
	})
	t.Run("advance passes, with the program from PATH", func(t *testing.T) {
		t.Setenv("PATH", filepath.Dir(program))
		o := options(t, 1, Server{Design: "advance"}, "kill", "restart")
		o.ServerBin = ""
		r := probeUntil(t, o, func(r *Result) bool { return len(r.Faults) > 1 })
		require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
		require.Equal(t, "continue", r.Semantics)
	})
	t.Run("a defect fails", func(t *testing.T) {
		o := options(t, 1, Server{Design: "advance", Defect: "start-not-stored"})
		o.Clients, o.Rate = 1, 100
		r := probeUntil(t, o, func(*Result) bool { return false })
		require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	})
	t.Run("a missing program is a usage error", func(t *testing.T) {
		t.Setenv("PATH", t.TempDir())
		o := options(t, 1, Server{})
		o.ServerBin = ""
		_, err := Run(t.Context(), o)
		require.ErrorIs(t, err, ErrUsage)
		require.ErrorContains(t, err, "neither beside this program nor on PATH")
	})
}
