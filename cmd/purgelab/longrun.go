package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"runtime/debug"

	"github.com/spf13/cobra"

	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
)

// The memory and disk space, in bytes, that a simulated run with three replicas needs per million
// operations, as measured with "purgelab run --seed 1 --clients 16 --ops 1000000".
const (
	memoryPerMillion = 1536 << 20
	diskPerMillion   = 1 << 30
	// heapPerMillion sets the Go runtime's soft memory limit. It is below memoryPerMillion because
	// the runtime can overshoot.
	heapPerMillion = 1350 << 20
)

// longRunGCPercent is the garbage collection target of a run that keeps its records on disk. Its heap
// stays small, so the default target would spend a fifth of the time on collections.
const longRunGCPercent = 300

// slowRestartOps is the number of operations above which a run spends most of its time replaying
// whole journals when replicas restart.
const slowRestartOps = 200_000

// runOnce executes the simulation for "purgelab run". To save memory, a long run keeps its records
// in temporary files in the directory out, unless debug logging is on. The caller must close the
// result.
func runOnce(cmd *cobra.Command, s run.Settings, out string) (*run.Result, error) {
	warnOfCost(cmd.ErrOrStderr(), &s, cmp.Or(out, os.TempDir()))
	if logger(cmd).IsDebug() {
		return run.Run(cmd.Context(), s)
	}
	if s.Ops > run.LongOps && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(longRunGCPercent)
	}
	if s.Ops > run.LongOps && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(int64(heapPerMillion * max(1, float64(s.Ops)/1e6) * max(1, float64(s.Replicas)/3)))
	}
	return run.Stream(cmd.Context(), s, out)
}

// warnOfCost tells the user, before a long run starts, how much memory, disk and time it needs.
func warnOfCost(w io.Writer, s *run.Settings, dir string) {
	if millions := float64(s.Ops) / 1e6; millions > 1 {
		fmt.Fprintf(w, "purgelab: %d operations need about %.1f GiB of memory, %.1f GiB of temporary files in %s, and a --timeout of %.0fs; "+
			"a sweep of shorter runs needs far less\n", s.Ops, millions*memoryPerMillion/(1<<30), millions*diskPerMillion/(1<<30), dir, millions*30)
	}
	if s.Ops > slowRestartOps && s.CompactOps == 0 && s.Faults != string(faults.None) {
		fmt.Fprintln(w, "purgelab: without --compact-ops every restart reads the whole journal, so time grows with the square of --ops")
	}
}
