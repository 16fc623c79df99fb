package main

import (
	"path/filepath"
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
