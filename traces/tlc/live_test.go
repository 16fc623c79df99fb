package tlc

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// tool finds TLC as users do; without Java or Maven the test fails and says
// what to install.
func tool(t *testing.T) Tool {
	t.Helper()
	found, err := Find(context.Background(), "../../.tools", os.Stderr)
	require.NoError(t, err)
	return found
}

func TestLiveRuns(t *testing.T) {
	suite.Integration(t)
	tlc := tool(t)
	for _, c := range []struct {
		module, config string
		verdict        Verdict
		property       string
	}{
		{"Lamp.tla", "pass.cfg", Pass, ""},
		{"Lamp.tla", "refinement.cfg", Fail, "NeverUnplugged"},
		{"Blink.tla", "loop.cfg", Fail, "Settles"},
		{"Syntax.tla", "syntax.cfg", Undecided, ""},
	} {
		if !suite.Exhaustive() && c.module != "Lamp.tla" {
			continue // TestRecordedVerdicts covers TLC's output for the others
		}
		keep := t.TempDir()
		res, err := Run(context.Background(), tlc, Options{
			Dir: "testdata", Module: c.module, Config: c.config, Heap: "512m", Short: true, Timeout: time.Minute, Coverage: true, Keep: keep,
		})
		require.NoError(t, err)
		require.Equal(t, c.verdict, res.Verdict, "%s: %s", c.config, res.Reason)
		require.Equal(t, c.property, res.Property, c.config)
		if c.verdict == Pass {
			require.EqualValues(t, 35, res.Distinct)
			require.Equal(t, 7, res.Depth)
			require.Len(t, res.Coverage, 3)
		}
		kept, err := filepath.Glob(filepath.Join(keep, "*.txt"))
		require.NoError(t, err)
		require.Len(t, kept, 1)
	}
}

// A liveness check runs with one TLC worker, but a safety PROPERTY keeps all its workers.
func TestLivenessHasOneWorker(t *testing.T) {
	suite.Integration(t)
	for _, c := range []struct {
		module, config, property string
		workers                  int
	}{{"Blink.tla", "loop.cfg", "Settles", 1}, {"Lamp.tla", "refinement.cfg", "NeverUnplugged", 2}} {
		if !suite.Exhaustive() && c.workers > 1 {
			continue
		}
		keep := t.TempDir()
		res, err := Run(t.Context(), tool(t), Options{Dir: "testdata", Module: c.module, Config: c.config, Heap: "512m", Short: true, Workers: 2, Keep: keep, Name: "out"})
		require.NoError(t, err)
		require.Equal(t, c.property, res.Property, res.Reason)
		require.Equal(t, c.workers, res.Workers)
		out, err := os.ReadFile(filepath.Join(keep, "out.txt"))
		require.NoError(t, err)
		require.Contains(t, string(out), fmt.Sprintf("with %d worker", c.workers))
	}
}

func TestLiveSimulation(t *testing.T) {
	res, err := Run(context.Background(), tool(t), Options{
		Dir: "testdata", Module: "Blink.tla", Config: "simulatepass.cfg", Heap: "512m", Short: true, Timeout: time.Minute, Simulate: 5, Depth: 8, Seed: 3,
	})
	require.NoError(t, err)
	require.Equal(t, Pass, res.Verdict, res.Reason)
	require.EqualValues(t, 41, res.Generated)
}

func TestInfiniteRecursionEndsASimulation(t *testing.T) {
	suite.Integration(t)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"Loop.tla": "---- MODULE Loop ----\nVARIABLE x\nRECURSIVE F(_)\nF(n) == F(x)\nInit == x = 0\nNext == x' = F(x)\n====\n",
		"Loop.cfg": "INIT Init NEXT Next",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o666))
	}
	res, err := Run(t.Context(), tool(t), Options{Dir: dir, Module: "Loop.tla", Config: "Loop.cfg", Short: true, Timeout: time.Minute, Simulate: 1})
	require.NoError(t, err)
	require.Equal(t, Undecided, res.Verdict)
	require.Contains(t, res.Reason, "StackOverflowError")
}

func TestTimeoutIsUndecided(t *testing.T) {
	res, err := Run(context.Background(), tool(t), Options{
		Dir: "testdata", Module: "Lamp.tla", Config: "pass.cfg", Heap: "512m", Short: true, Timeout: 20 * time.Millisecond,
	})
	require.NoError(t, err)
	require.Equal(t, Undecided, res.Verdict)
	require.Contains(t, res.Reason, "no verdict after")
}
