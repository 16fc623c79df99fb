package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/run"
)

func TestLongRunsStateTheirCost(t *testing.T) {
	warning := func(s run.Settings) string {
		var b strings.Builder
		warnOfCost(&b, &s, "out")
		return b.String()
	}
	require.Empty(t, warning(run.Settings{Ops: 1_000_000, Faults: "all", CompactOps: 1000}))
	require.Contains(t, warning(run.Settings{Ops: 1_000_000, Faults: "all"}), "without --compact-ops")
	require.Contains(t, warning(run.Settings{Ops: 10_000_000, Faults: "none"}), "need about 15.0 GiB of memory, 10.0 GiB of temporary files in out")
}
