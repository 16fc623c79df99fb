package tlc

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// sharedTool returns a tool with a pool, whichever supported jar the tests run with.
func sharedTool(t *testing.T) Tool {
	found := tool(t)
	found.Build = mavenBuild.name
	shared, release := found.Shared()
	t.Cleanup(release)
	return shared
}

// A JVM is kept after a verdict, and ended after an error or a cancellation. Package models compares the
// results of real models in any order.
func TestSharedJVM(t *testing.T) {
	suite.Integration(t)
	shared := sharedTool(t)
	check := func(ctx context.Context, module, config string) *Result {
		res, err := Run(ctx, shared, Options{Dir: "testdata", Module: module, Config: config, Heap: "512m", Short: true})
		require.NoError(t, err)
		return res
	}
	require.EqualValues(t, 35, check(t.Context(), "Lamp.tla", "pass.cfg").Distinct)
	first := shared.pool.idle[0]
	require.Equal(t, "Settles", check(t.Context(), "Blink.tla", "loop.cfg").Property)
	require.Equal(t, "Settles", check(t.Context(), "Blink.tla", "loop.cfg").Property)
	require.Equal(t, []*session{first}, shared.pool.idle)

	broken := check(t.Context(), "Syntax.tla", "syntax.cfg")
	require.Equal(t, CodeParse, broken.Code)
	require.Contains(t, broken.Reason, "Parse Error")
	require.Empty(t, shared.pool.idle)
	require.NotNil(t, first.cmd.ProcessState, "the JVM has ended")

	ended, end := context.WithCancel(t.Context())
	end()
	require.Equal(t, Undecided, check(ended, "Lamp.tla", "pass.cfg").Verdict)
	require.Empty(t, shared.pool.idle)
}

func TestKeptJVMOutlivesItsToolAndATemporaryDirectory(t *testing.T) {
	suite.Integration(t)
	release := KeepJVMs()
	defer release()
	var used []*session
	for _, name := range []string{"first", "second"} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("TMPDIR", t.TempDir())
			shared := sharedTool(t)
			res, err := Run(t.Context(), shared, Options{Dir: "testdata", Module: "Lamp.tla", Config: "pass.cfg", Heap: "512m", Short: true})
			require.NoError(t, err)
			require.EqualValues(t, 35, res.Distinct)
			used = append(used, shared.pool.idle...)
		})
	}
	require.Len(t, used, 2)
	require.Same(t, used[0], used[1])
	require.DirExists(t, used[0].scratch)

	release()
	require.NotNil(t, used[0].cmd.ProcessState, "the JVM has ended")
	require.NoDirExists(t, used[0].scratch)
	require.False(t, sharedTool(t).pool.closed, "a later tool has its own pool")
}

func TestOnlySharedJVMsOptimizeShortRuns(t *testing.T) {
	suite.Integration(t)
	shared := sharedTool(t)
	o := Options{Dir: "testdata", Module: "Lamp.tla", Config: "pass.cfg", Heap: "512m", Short: true}
	for _, used := range []Tool{shared, shared.Optimizing()} {
		res, err := Run(t.Context(), used, o)
		require.NoError(t, err)
		require.EqualValues(t, 35, res.Distinct)
	}
	require.Len(t, shared.pool.idle, 2)
	require.Contains(t, shared.pool.idle[0].command, noOptimizingCompiler)
	require.NotContains(t, shared.pool.idle[1].command, noOptimizingCompiler)
	require.Contains(t, tool(t).Optimizing().javaFlags(o), noOptimizingCompiler)
}

func TestOtherJarsShareNoJVM(t *testing.T) {
	own := tool(t)
	own.Build = "TLC 2.20 of a user"
	own, release := own.Shared()
	defer release()
	require.Nil(t, own.pool)
	res, err := Run(t.Context(), own, Options{
		Dir: "testdata", Module: "Lamp.tla", Config: "invariant.cfg", Heap: "512m", Short: true, Explain: Config{Invariants: []string{"NeverTwice"}},
	})
	require.NoError(t, err)
	require.Equal(t, "NeverTwice", res.Property)
	require.NotEmpty(t, res.Failure.Conditions)
}
