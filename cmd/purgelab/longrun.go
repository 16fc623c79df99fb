package main

import (
	"cmp"
	"fmt"
	"os"
	"runtime/debug"

	"github.com/spf13/cobra"

	"purgelab/linearizability/run"
)

// What a run with three replicas needs per million operations; see docs/benchmarks.md.
const (
	memoryGiBPerMillion = 1.5
	diskGBPerMillion    = 1.0
)

// longRunGCPercent keeps a million operations within memoryGiBPerMillion.
const longRunGCPercent = 60

// runOnce makes the run of "purgelab run". A long run keeps its records in temporary files
// in out, unless the log needs them. The caller must close the result.
func runOnce(cmd *cobra.Command, s run.Settings, out string) (*run.Result, error) {
	if logger(cmd).IsDebug() {
		return run.Run(cmd.Context(), s)
	}
	if s.Ops > run.LongOps && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(longRunGCPercent)
	}
	if millions := float64(s.Ops) / 1e6; millions > 1 {
		fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: %d operations need up to %.0f GiB of memory, because the checker holds the whole history, "+
			"and %.0f GB of temporary files in %s; a sweep of shorter runs needs neither\n",
			s.Ops, millions*memoryGiBPerMillion, millions*diskGBPerMillion, cmp.Or(out, os.TempDir()))
	}
	return run.Stream(cmd.Context(), s, out)
}
