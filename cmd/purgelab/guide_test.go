package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/powerfs"
	"purgelab/linearizability/suite"
)

// The tests of the guides do what a reader does: they start in an empty directory outside the checkout,
// save each file, and run each command in a shell. TestMain has put purgelab on the PATH.

const tutorialPage = "tutorial.md"

// measured matches a line with a duration or a version, whose numbers vary.
var measured = regexp.MustCompile(`\d\.\d`)

// maskedIfMeasured keeps the numbers of all other lines, because a guide's text explains them.
func maskedIfMeasured(line string) string {
	if measured.MatchString(line) {
		return masked(line)
	}
	return strings.Join(strings.Fields(line), " ")
}

// run runs the step's command in dir.
func (s guideStep) run(t *testing.T, dir string) (code int, stdout, stderr string) {
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", s.text)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &errs
	err := cmd.Run()
	require.NotNil(t, cmd.ProcessState, err)
	t.Logf("%.1f CPU s: %s", (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(), s.text)
	return cmd.ProcessState.ExitCode(), out.String(), errs.String()
}

// follow takes the step in dir, and requires the exit code and the output that the page shows.
func (s guideStep) follow(t *testing.T, dir string) {
	if s.file != "" {
		require.NoError(t, os.WriteFile(filepath.Join(dir, s.file), []byte(s.text), 0o644))
		return
	}
	code, out, errs := s.run(t, dir)
	require.Equal(t, s.exit, code, "%s printed:\n%s%s", s.text, out, errs)
	printed := strings.Split(strings.TrimRight(out, "\n"), "\n")
	assert.True(t, len(s.output) == 0 || agreeAfter(maskedIfMeasured, s.output, printed), "%s printed:\n%s", s.text, out)
}

// If a change to the simulator alters the tutorial's run, sweep with the same flags for a seed that
// reports a "lost append". Then update the text, and take docs/failure-page.png from that run's page.
func TestTutorial(t *testing.T) {
	suite.Integration(t)
	dir := t.TempDir()
	for _, step := range readGuide(t, tutorialPage) {
		step.follow(t, dir)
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
	for _, step := range readGuide(t, "verify.md") {
		if sample, long := samples[step.text]; long && !suite.Exhaustive() {
			step.text = sample
		}
		step.follow(t, dir)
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
	for _, step := range readGuide(t, "brokers.md") {
		mentions := func(text string) bool { return strings.Contains(step.text, text) }
		switch {
		case slices.ContainsFunc(ownBrokers, mentions):
			requireProbeFlags(t, step.text)
		case mentions("go install"):
			// The probe's tests build this release with the same flags, so it is compiled only once.
			step.text = strings.Replace(step.text, "go install", "GOTOOLCHAIN=auto go install -gcflags='github.com/nats-io/nats-server/v2/server=-N -l'", 1)
			step.follow(t, dir)
		case mentions("purgelab probe nats"), mentions("purgelab probe exec") && !suite.Exhaustive():
			step.text = strings.NewReplacer("--exhaustive", "--exhaustive --time-limit 3s", "1..20", "1..1 --shrink-timeout 3s").Replace(step.text)
			code, out, errs := step.run(t, dir)
			require.NotEqual(t, exitUsage, code, "%s printed:\n%s%s", step.text, out, errs)
			require.Regexp(t, `(?ms)^broker .*^verdict `, out, "%s printed:\n%s", step.text, errs)
		default:
			step.follow(t, dir)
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
