package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/doctest"
	"purgelab/internal/suite"
)

// The tests of the guides do what a reader does: they start in an empty directory outside the checkout,
// save each file, and run each command in a shell. TestMain has put purgelab on the PATH.

const tutorialPage = "tutorial.md"

// If a change to the simulator alters the tutorial's run, sweep with the same flags for a seed that
// reports a "lost append". Then update the text, and take docs/failure-page.png from that run's page.
func TestTutorial(t *testing.T) {
	suite.Integration(t)
	dir := t.TempDir()
	for _, step := range doctest.ReadGuide(t, "../../docs/"+tutorialPage) {
		step.Follow(t, dir)
	}
}

func TestDesignChangeGuide(t *testing.T) {
	suite.Integration(t)
	clone := t.TempDir()
	for _, dir := range []string{"cmd", "docs", "impl", "internal", "linearizability", "model", "spec", "traces"} {
		require.NoError(t, os.CopyFS(filepath.Join(clone, dir), os.DirFS(filepath.Join("../..", dir))))
	}
	for _, file := range []string{"go.mod", "go.sum"} {
		text, err := os.ReadFile(filepath.Join("../..", file))
		require.NoError(t, err)
		doctest.Step{File: file, Text: string(text)}.Follow(t, clone)
	}
	for _, step := range doctest.ReadGuide(t, "../../docs/design-change.md") {
		// The counts depend on the runs of the seeds, so only the words and the exit code are compared.
		code, out, errs := step.Run(t, clone)
		require.Equal(t, step.Exit, code, "%s printed:\n%s%s", step.Text, out, errs)
		for _, shown := range step.Output {
			require.True(t, printsStart(out, strings.TrimSuffix(shown, "…")), "%s did not print %q:\n%s", step.Text, shown, out)
		}
	}
}

// printsStart reports whether some line of out begins with the words of shown, apart from their numbers.
func printsStart(out, shown string) bool {
	want := strings.Fields(shown)
	for line := range strings.Lines(out) {
		words := strings.Fields(line)
		if len(words) >= len(want) && doctest.Agree([]string{strings.Join(want, " ")}, []string{strings.Join(words[:len(want)], " ")}) {
			return true
		}
	}
	return false
}

func TestVerifyGuide(t *testing.T) {
	suite.Integration(t)
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	samples := map[string]string{
		"purgelab spec check agreed-log --set MaxTerm=3": "purgelab spec check agreed-log --set MaxTerm=2",
		"purgelab spec prove":                            "purgelab spec prove " + filepath.Join(root, "spec", "Purge.tla"),
	}
	dir := t.TempDir()
	for _, step := range doctest.ReadGuide(t, "../../docs/verify.md") {
		if sample, long := samples[step.Text]; long && !suite.Exhaustive() {
			step.Text = sample
		}
		step.Follow(t, dir)
	}
}
