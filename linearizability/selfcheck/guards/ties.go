package guards

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"purgelab/traces/tlc/models"
)

// ties returns the tests that tie the TLA+ specification to traces and Go code, for use in mutation
// testing of the specification. They validate sample traces, replay TLC-generated steps on the Go
// replicas, run TLC's counterexamples in the simulator, and compare the specification with the Go
// model of a partition.
func ties(root string, list []models.Model) ([]check, error) {
	out, err := traceChecks(root)
	if err != nil {
		return nil, err
	}
	for _, m := range list {
		test := "TestGroups"
		if m.Module == "SIMAgreedLog.tla" {
			test = "TestAgreedLog"
		} else if !strings.Contains(m.Module, "Group") {
			continue
		}
		if m.Samples() && strings.HasPrefix(m.Module, "SIM") {
			out = append(out, testCheck("replay of "+m.Name, "traces/replay", pattern(test, m.Name, follows), m.Module, m.Cfg))
		}
	}
	for _, r := range []struct{ design, model, module string }{
		{"ordered", "two ops", "SIMOrdered"}, {"ordered", "three ops", "SIMOrdered"}, {"ordered", "transfers", "SIMTransfer"},
		{"ordered in-place", "two ops", "SIMOrdered"}, {"ordered in-place", "transfers", "SIMTransfer"},
		{"advance", "two ops", "SIMAdvance"}, {"advance", "three ops", "SIMAdvance"}, {"advance", "transfers", "SIMTransferAdvance"},
		{"reset-record", "two ops", "SIMResetRecord"}, {"reset-record", "transfers", "SIMTransferReset"},
	} {
		out = append(out, testCheck("replay of "+r.design+", "+r.model, "traces/replay", pattern("TestEveryTransition", r.design, r.model, follows), r.module+".tla", r.module+".cfg"))
	}
	for _, r := range []struct{ defect, module string }{
		{"settled-at-proposal", "SIMLiveness"}, {"stale-pull-kept", "SIMTransferLiveness"}, {"suspects-unheard", "SIMRecovery"},
	} {
		out = append(out, testCheck("round trip of "+r.defect, "linearizability/run/scenario", pattern("TestFoundAgain", "defect-"+r.defect), r.module+".tla", "defects/"+r.defect+".cfg"))
	}
	return append(out, testCheck("model ≡ specification", "model", pattern("TestModelIsSpec", follows), "MCPartition.tla",
		"MCPartition.cfg", "MCPartitionContinue.cfg", "MCPartitionSessionsFew.cfg", "MCPartitionSuccession.cfg")), nil
}

// follows is the name of the Go subtest that replays TLC-generated steps and compares the Go code's
// states with the specification's. Mutation testing of the specification runs only this subtest. Its
// siblings measure coverage, so a mutation could fail them even though all states agree.
const follows = "follows"

// testCheck wraps a Go test for use in mutation testing of the TLA+ specification. The parameters
// "pkg" and "run" select the test. "module" and "cfgs" name the TLA+ module and the TLC
// configurations that the test reads.
func testCheck(name, pkg, run, module string, cfgs ...string) check {
	c := check{name: name, kind: Tie, pkg: pkg, modules: []string{strings.TrimSuffix(module, ".tla")}, configs: cfgs}
	c.run = func(ctx context.Context, w *workspace) (string, error) { return w.test(ctx, pkg, run) }
	return c
}

// pattern returns the -test.run pattern of a test and its nested subtests.
func pattern(names ...string) string {
	return "^" + strings.ReplaceAll(strings.Join(names, "$/^"), " ", "_") + "$"
}

const testTimeout = 10 * time.Minute

var (
	// failed matches the message of a panic, of testify, or of a test's last log line.
	failed = []*regexp.Regexp{
		regexp.MustCompile(`\npanic: ([^\n\[]*\w)`),
		regexp.MustCompile(`(?s)\n\s+Error:[ \t]*([^\s].*?)\n\s+(?:Test:|--- )`),
		regexp.MustCompile(`(?s).*\n\s+\w+_test\.go:\d+:[ \t]*([^\s].*?)\n\s*(?:--- |FAIL)`),
	}
	timedOut = regexp.MustCompile(`panic: test timed out|no verdict after|exit code \d+`)
	// evaluationError matches TLC's messages for an expression that it cannot evaluate.
	evaluationError = regexp.MustCompile(`TLC threw|Attempted to|attempted to|cannot be evaluated|was not able to evaluate`)
)

// test runs a Go test against the workspace's copy of the specification.
func (w *workspace) test(ctx context.Context, pkg, run string) (string, error) {
	program, err := w.tests.binary(ctx, pkg)
	if err != nil {
		return "", err
	}
	cmd := exec.CommandContext(ctx, program, "-test.v", "-test.run", run, "-test.timeout", testTimeout.String(), "-test.failfast")
	cmd.Dir = w.in(filepath.FromSlash(pkg))
	cmd.Env = append(cmd.Environ(), "PURGELAB_SUITE=nightly") // so that the test runs all its cases
	cmd.WaitDelay = 5 * time.Second
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	switch {
	case err == nil && strings.Count(string(out), "=== RUN") <= strings.Count(run, "/"):
		return "", fmt.Errorf("%s has no test %s", pkg, run)
	case err == nil:
		return "", nil
	case ctx.Err() != nil || !errors.As(err, &exit) || !exit.Exited(): // killed by a signal
		return "", fmt.Errorf("%s: %w", run, errors.Join(err, ctx.Err()))
	}
	if timedOut.Match(out) {
		return "", errTimeout
	}
	return failureMessage(string(out)), nil
}

// failureMessage extracts the message from the output of a failed test.
func failureMessage(out string) string {
	if evaluationError.MatchString(out) {
		return unevaluable
	}
	for _, r := range failed {
		if f := r.FindStringSubmatch(out); f != nil {
			return f[1]
		}
	}
	return out
}

// programs builds Go test binaries on first use and keeps them. Mutation testing runs the same
// binaries against many altered copies of the TLA+ specification.
type programs struct {
	root, dir string
	mu        sync.Mutex
}

// binary returns the path of a package's test binary.
func (p *programs) binary(ctx context.Context, pkg string) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	file := filepath.Join(p.dir, strings.ReplaceAll(pkg, "/", "-")+".test")
	if _, err := os.Stat(file); err == nil {
		return file, nil
	}
	cmd := exec.CommandContext(ctx, "go", "test", "-c", "-o", file, "./"+pkg)
	cmd.Dir = p.root
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the tests of %s: %w: %s", pkg, err, out)
	}
	return file, nil
}
