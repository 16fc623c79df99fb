package sweeps

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/output"
	"purgelab/linearizability/run"
)

func TestDifferentSweepsHaveDifferentDirectories(t *testing.T) {
	a, b := run.Settings{Design: "ordered"}, run.Settings{Design: "ordered", Faults: "all"}
	dir := DefaultDir(&a, 1, 9, false)
	require.Equal(t, dir, DefaultDir(&a, 1, 9, false))
	require.NotEqual(t, dir, DefaultDir(&b, 1, 9, false))
	require.NotEqual(t, dir, DefaultDir(&a, 1, 8, false))
	require.NotEqual(t, dir, DefaultDir(&a, 1, 9, true))
}

// A finished sweep starts over, so that its verdict comes from the current program.
// An interrupted sweep resumes unless fresh is set.
func TestPrepare(t *testing.T) {
	sweep := func(state string) string {
		dir := t.TempDir()
		require.NoError(t, output.Stream(filepath.Join(dir, "sweep.json"), output.Unedited, output.Bytes(state)))
		require.NoError(t, os.Mkdir(filepath.Join(dir, "seed-3"), 0o755))
		return dir
	}
	for _, tc := range []struct {
		state       string
		fresh, kept bool
	}{
		{`{"flags":[],"runs":2,"done":[true,true]}`, false, false},
		{`{"flags":[],"runs":1,"done":[true,false]}`, false, true},
		{`{"flags":[],"runs":1,"done":[true,false]}`, true, false},
		{`{"flags":torn`, true, false},
	} {
		dir := sweep(tc.state)
		require.NoError(t, Prepare(dir, tc.fresh))
		_, err := os.Stat(filepath.Join(dir, "seed-3"))
		require.Equal(t, tc.kept, err == nil)
	}
	require.ErrorContains(t, Prepare(sweep(`{"flags":torn`), false), "sweep.json")
	require.NoError(t, Prepare(t.TempDir(), false))
}
