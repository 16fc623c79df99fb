package run

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/run/faults"
	"purgelab/traces"
)

// The trace header lists the disk faults that damaged data without returning an error. The
// specification does not model them, so it may be unable to validate such a trace.
func TestTraceTellsOfSilentDisks(t *testing.T) {
	header := func(plan *faults.Plan) (traces.Header, *Result) {
		r := mustRun(t, Settings{Seed: 1, Ops: 120, Plan: plan})
		var b bytes.Buffer
		require.NoError(t, r.WriteTrace(&b))
		tr, err := traces.Read(&b, "trace")
		require.NoError(t, err)
		return tr.Header, r
	}
	h, _ := header(&faults.Plan{})
	require.Empty(t, h.Silent)
	for rule, want := range map[string]string{
		"drop-write path=p0/gen-*/seg-*.log nth=2":              "drop-write",
		"misdirect path=p0/gen-*/seg-*.log by=-512 times=3":     "misdirect",
		"bit-flip op=write path=p0/gen-*/seg-*.log at=70 nth=2": "bit-flip",
	} {
		h, r := header(&faults.Plan{Faults: []faults.Fault{{At: 300, For: 900, Kind: faults.Lie, Rule: rule, Replicas: []int{2}}}})
		require.Positive(t, r.Faults[faults.Lie], rule)
		require.Equal(t, []string{want}, h.Silent, rule)
	}
	var r Result
	r.Effects.FlippedReads, r.Effects.StaleReads = 1, 1
	require.Equal(t, []string{"bit-flip", "stale-read"}, r.silent())
}
