package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/internal/doctest"
	"purgelab/linearizability/powerfs"
	"purgelab/linearizability/suite"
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

// The broker guide's searches take minutes, so each gets a time limit, after which any verdict is
// possible. The commands for the reader's own broker cannot run here; only their flags are checked.
func TestBrokerGuide(t *testing.T) {
	suite.E2E(t, "nats")
	suite.E2E(t, "redis")
	if !powerfs.Available() {
		suite.Unsupported(t, powerfs.ErrUnavailable)
	}
	t.Setenv("PATH", suite.Installed(t, "redis", "bin")+string(filepath.ListSeparator)+os.Getenv("PATH"))
	ownBrokers := []string{"./new-server", "log.py", "nisshi"}
	dir := t.TempDir()
	for _, step := range doctest.ReadGuide(t, "../../docs/brokers.md") {
		mentions := func(text string) bool { return strings.Contains(step.Text, text) }
		switch {
		case slices.ContainsFunc(ownBrokers, mentions):
			requireProbeFlags(t, step.Text)
		case mentions("go install"):
			// The probe's tests build this release with the same flags, so it is compiled only once.
			step.Text = strings.Replace(step.Text, "go install", "GOTOOLCHAIN=auto go install -gcflags='github.com/nats-io/nats-server/v2/server=-N -l'", 1)
			step.Follow(t, dir)
		case mentions("purgelab probe nats"), mentions("purgelab probe exec") && !suite.Exhaustive():
			step.Text = strings.NewReplacer("--exhaustive", "--exhaustive --time-limit 3s", "1..20", "1..1 --shrink-timeout 3s").Replace(step.Text)
			code, out, errs := step.Run(t, dir)
			require.NotEqual(t, exitUsage, code, "%s printed:\n%s%s", step.Text, out, errs)
			require.Regexp(t, `(?ms)^broker .*^verdict `, out, "%s printed:\n%s", step.Text, errs)
		default:
			step.Follow(t, dir)
		}
	}
}

// requireProbeFlags requires that the probe has the flags on the first line of its command in a script.
func requireProbeFlags(t *testing.T, script string) {
	line := regexp.MustCompile(`purgelab probe .*`).FindString(script)
	args := strings.Fields(regexp.MustCompile(`'[^']*'?`).ReplaceAllString(line, "quoted"))
	require.NotEmpty(t, args, script)
	cmd, flags, err := newRootCmd().Find(args[1:])
	require.NoError(t, err)
	require.NoError(t, cmd.ParseFlags(flags), script)
}
