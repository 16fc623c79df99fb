package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/doctest"
	"purgelab/internal/suite"
)

// smallBroker has the files that the guide tells its reader to copy.
const smallBroker = "testdata/small-broker"

// firstFailure matches the line of progress with which a search reports that its verdict is certain.
var firstFailure = regexp.MustCompile(`fail in [1-9]`)

// The guide's searches take minutes, so the test shortens them, and changes nothing else. A search whose verdict the guide
// states must reach that verdict, and the nightly suite runs it in full.
func TestBrokerGuide(t *testing.T) {
	suite.E2E(t, "nats")
	suite.E2E(t, "redis")
	if !powerfs.Available() {
		suite.Unsupported(t, powerfs.ErrUnavailable)
	}
	suite.SetPath(t, suite.Installed(t, "redis", "bin"), filepath.Dir(suite.Purgelabd(t)))
	dir := t.TempDir()
	checkout := natsCheckout(t, suite.NATSRelease(t, "2.15.3")) // the track record needs this build, too
	for _, step := range doctest.ReadGuide(t, "../../docs/brokers.md") {
		mentions := func(text string) bool { return strings.Contains(step.Text, text) }
		statesVerdict := mentions("--out out/nats") || mentions("redis-server") || mentions("log.py")
		if mentions("log.py") {
			require.NoError(t, os.CopyFS(dir, os.DirFS(smallBroker)))
			requireScriptShowsTheBug(t, step)
		}
		switch {
		case mentions(recordInGuide): // see TestRecordGuide
		case mentions("cleanup=compact"): // see TestKafkaIsSearchedForWhatCompactionForgets
			requireProbeFlags(t, step.Text)
		case mentions("git worktree"):
			require.NotEqual(t, exitViolated, sampleSearch(t, step, checkout), "the branch equals its base")
			require.FileExists(t, filepath.Join(checkout, "out", "probe.xml"))
		case mentions("git bisect"):
			requireBisectFindsCommit(t, step, checkout)
		case statesVerdict && suite.Exhaustive():
			step.Output = nil // the machine's speed decides which scripts run
			step.Follow(t, dir)
		case statesVerdict && step.Exit == exitViolated:
			step.Output, step.InterruptAt = nil, firstFailure
			step.Follow(t, dir)
		case statesVerdict:
			step.Text = strings.Replace(step.Text, "--steps 2", "--steps 1", 1)
			step.Follow(t, dir)
		case mentions("purgelab probe"):
			sampleSearch(t, step, dir)
		default:
			step.Follow(t, dir)
		}
	}
}

// sampleSearch runs a search with a time limit, and returns its exit code.
func sampleSearch(t *testing.T, step doctest.Step, dir string) int {
	step.Text = strings.NewReplacer("--exhaustive", "--exhaustive --time-limit 3s", "1..20", "1..1 --shrink-timeout 3s").Replace(step.Text)
	code, out, errs := step.Run(t, dir)
	t.Log(out)
	require.NotEqual(t, exitUsage, code, errs)
	require.Regexp(t, `(?ms)^broker .*^verdict `, out, errs)
	return code
}

// requireScriptShowsTheBug replays the script that the guide shows as the result of a search of smallBroker. The script
// must fail, and pass once the log fsyncs its start before it unlinks its messages.
func requireScriptShowsTheBug(t *testing.T, search doctest.Step) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(smallBroker)))
	script := "purgelab script 1\ntarget exec\n"
	for _, line := range search.Output {
		if strings.HasPrefix(line, " ") {
			script += strings.TrimSpace(line) + "\n"
		}
	}
	doctest.Step{File: "script.txt", Text: script}.Follow(t, dir)
	replay := strings.Replace(search.Text, "--exhaustive --faults power-call", "--replay script.txt --out out --force", 1)
	doctest.Step{Text: replay, Exit: exitViolated}.Follow(t, dir)

	source, err := os.ReadFile(filepath.Join(dir, "log.py"))
	require.NoError(t, err)
	const unlink = "self.unlink_deleted_batches()"
	fixed := strings.Replace(string(source), unlink, "fsync(self.start_file); "+unlink, 1)
	doctest.Step{File: "log.py", Text: fixed}.Follow(t, dir)
	doctest.Step{Text: replay}.Follow(t, dir)
}

// natsCheckout returns a Git repository with one commit, origin/main, whose program runs the given server.
func natsCheckout(t *testing.T, server string) string {
	t.Setenv("NATS_SERVER", server)
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	checkout := filepath.Join(t.TempDir(), "nats")
	require.NoError(t, os.CopyFS(checkout, os.DirFS("testdata/nats-wrapper")))
	doctest.Step{Text: `go mod init wrapper
		git init
		git config user.name test
		git config user.email test@example.com
		git add .
		git commit -m base
		git update-ref refs/remotes/origin/main HEAD`}.Follow(t, checkout)
	return checkout
}

// requireBisectFindsCommit adds commits to the checkout, of which the fifth loses data. The third does not compile, and
// is the first that Git tries.
func requireBisectFindsCommit(t *testing.T, bisect doctest.Step, checkout string) {
	source, err := os.ReadFile(filepath.Join(checkout, "main.go"))
	require.NoError(t, err)
	for _, value := range []string{"false", "false", "undefined", "false", "true", "true"} {
		changed := strings.Replace(string(source), "losesData = false", "losesData = "+value, 1)
		doctest.Step{File: "main.go", Text: changed}.Follow(t, checkout)
		doctest.Step{Text: "git commit --all --allow-empty -m " + value}.Follow(t, checkout)
	}
	doctest.Step{Text: "git tag culprit HEAD~1"}.Follow(t, checkout)
	doctest.Step{File: "script.txt", Text: "purgelab script 1\ntarget nats\nappend m1\nkill all\n"}.Follow(t, checkout)

	bisect.Follow(t, checkout)

	doctest.Step{Text: "git describe --tags refs/bisect/bad", Output: []string{"culprit"}}.Follow(t, checkout)
	doctest.Step{Text: "git bisect log | grep -c '^# skip'", Output: []string{"1"}}.Follow(t, checkout)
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
