package models

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
)

// TLC keeps static state. In a shared JVM, each model must give the result that it gives in a new one, whichever
// models ran before it. These use a symmetry with a view, liveness checks, a refinement and random draws.
func TestSharedJVMGivesTheSameResultsInAnyOrder(t *testing.T) {
	suite.Integration(t)
	sample := modelNamed(t, "random-ordered-group")
	sample.Count, sample.Situations = 2, ""
	list := []Model{sample}
	for _, name := range []string{"ordered-group-demo", "defect-settled-at-proposal", "liveness", "mutant-ordered-is-not-purge", "mutant-stale-cache"} {
		list = append(list, modelNamed(t, name))
	}
	result := func(tool tlc.Tool, m Model) []any {
		o := checkOne(t.Context(), tool, m, Options{Dir: specDir})
		require.Equal(t, tlc.Pass, o.Verdict, "%s: %s", m.Name, o.Problem)
		if r := o.Result; r.Property != "PurgeEventuallyApplied" {
			return []any{r.Property, r.Distinct, r.Generated, r.Depth, r.Trace, r.Output, o.Sample, o.Harm}
		}
		return []any{o.Got()} // a timer decides when TLC looks for the cycle
	}
	want := map[string][]any{}
	for _, m := range list {
		want[m.Name] = result(findTLC(t), m)
	}
	shared := sharedTLC(t)
	for _, i := range []int{0, 1, 2, 3, 4, 5, 3, 2, 0, 5, 4, 1, 3, 0} {
		require.Equal(t, want[list[i].Name], result(shared, list[i]), list[i].Name)
	}
}

// A shared JVM writes the XML of syntax trees without SANY's command.
func TestSharedJVMGivesTheSameOutline(t *testing.T) {
	suite.Integration(t)
	r, err := readRevision(tankDir)
	require.NoError(t, err)
	want, err := sany.ParseOutline(t.Context(), findTLC(t), r.modules, []string{"Tank"})
	require.NoError(t, err)
	got, err := sany.ParseOutline(t.Context(), sharedTLC(t), r.modules, []string{"Tank"})
	require.NoError(t, err)
	require.Equal(t, slices.Sorted(maps.Keys(want.Units)), slices.Sorted(maps.Keys(got.Units)))
	for id, u := range want.Units {
		require.Equal(t, u.Tree, got.Units[id].Tree, id)
	}
}

func TestOnlyLongListsUseTheOptimizingCompiler(t *testing.T) {
	all, err := Load(specDir)
	require.NoError(t, err)
	tier := func(name string) []Model {
		list, err := Select(all, name, nil)
		require.NoError(t, err)
		return list
	}
	require.True(t, isLong(tier("smoke"), 2))
	require.False(t, isLong(tier("smoke"), 16), "each JVM compiles for itself")
	require.False(t, isLong(tier("demo"), 1))
	require.False(t, isLong([]Model{{Seconds: 1}, {Seconds: 1000}}, 1), "a long model has a JVM of its own")
}

func TestCheckStartsTheOptimizingCompilerForALongList(t *testing.T) {
	m := modelNamed(t, "ordered-group-demo")
	m.Seconds = shortSeconds - 1
	for length, optimizes := range map[int]bool{1: false, longListSeconds/shortSeconds + 1: true} {
		tool, dir := findTLC(t), t.TempDir()
		tool.Java = filepath.Join(dir, "java")
		require.NoError(t, os.WriteFile(tool.Java, fmt.Appendf(nil, "#!/bin/sh\necho \"$@\" >>%q/arguments\n", dir), 0o777))
		Check(t.Context(), tool, slices.Repeat([]Model{m}, length), Options{Dir: specDir, Jobs: 1}, nil)
		arguments, err := os.ReadFile(filepath.Join(dir, "arguments"))
		require.NoError(t, err)
		require.Contains(t, string(arguments), "purgelab.Session")
		withoutCompiler := regexp.MustCompile(`TieredStopAtLevel.*purgelab\.Session`).Match(arguments)
		require.Equal(t, optimizes, !withoutCompiler, "%s", arguments)
	}
}
