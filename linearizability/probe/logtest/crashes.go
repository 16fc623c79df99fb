package logtest

import (
	"cmp"
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/search"
	"purgelab/linearizability/verdict"
)

const (
	defaultTimeLimit = 30 * time.Second
	// afterFailure is how long a test looks for other failures once it has met one, and shrinkTimeout how long it then shrinks them.
	afterFailure, shrinkTimeout = 5 * time.Second, time.Minute
)

// TestCrashes runs Config.TestCrashes with the default configuration.
func TestCrashes(t *testing.T, open func(t *testing.T, dir string) Log) {
	t.Helper()
	Config{}.TestCrashes(t, open)
}

// TestCrashes tests what a log does about crashes and I/O errors. For each short script that ends with a
// deletion, it kills the log's process before each file system call and after each reply, opens the log on every state that a
// power loss can leave there on ext4, and makes each call fail. The log must keep what it has acknowledged, and delete all or nothing.
//
// The function open must open the log in dir, which is empty at first, and must fail t if it cannot. A log may
// refuse to open after a failed call or a torn write, unless the request reported success after its call had failed.
// The test counts such refusals, and does not fail.
//
// The directory lies on a simulated disk, which needs Linux with FUSE; see Config.SkipWithoutFUSE.
// The log runs in a child process, which is
// the test program started again for this test alone. Whatever the test does before it calls TestCrashes
// therefore runs in each child too, and no cleanup runs there.
func (c Config) TestCrashes(t *testing.T, open func(t *testing.T, dir string) Log) {
	t.Helper()
	c.testCrashes(t, open, powerfs.Available)
}

func (c Config) testCrashes(t *testing.T, open func(t *testing.T, dir string) Log, hasFUSE func() bool) {
	t.Helper()
	call := countCall(t)
	if isChild() {
		c.serve(t, call, open)
		return
	}
	log := &child{Config: c, test: t.Name(), call: call}
	if hasFUSE() {
		log.disk = powerfs.FUSE
	}
	r, err := log.search(t.Context(), func(report string, _ *search.SweepResult) { t.Helper(); t.Error(report) })
	if err != nil {
		t.Fatal("logtest: ", err)
	}
	t.Log(log.summary(r))
	if r.Verdict == verdict.Undecided {
		t.Error("logtest: the test has shown nothing: ", cmp.Or(r.Reason, "a script was undecided, or the test was interrupted"))
	}
	const untested = "logtest: TestCrashes only killed the log after each request. It tested no power loss, no I/O error and no crash " +
		"within a request, because that needs FUSE on Linux: access to /dev/fuse, and root or fusermount3"
	if log.disk == "" && c.SkipWithoutFUSE {
		t.Skip(untested)
	} else if log.disk == "" {
		t.Fatal(untested + "; Config.SkipWithoutFUSE accepts that")
	}
}

func (c *child) steps() int { return cmp.Or(c.Steps, 3) }

func (c *child) faults() []string {
	names := []string{fault.KillCall.Verb, fault.PowerCall.Verb, fault.ErrorCall.Verb}
	if c.disk == "" {
		names = []string{fault.Kill.Verb}
	} else if c.NoFsync {
		names = []string{fault.KillCall.Verb}
	}
	if c.Concurrent {
		return append(names, fault.HoldCall.Verb)
	}
	return names
}

// search runs the stages of an exhaustive probe on the log. It reports each kind of failure once, with the result so far.
func (c *child) search(ctx context.Context, report func(string, *search.SweepResult)) (_ *search.SweepResult, err error) {
	if err := checkSteps(c.steps()); err != nil {
		return nil, err
	}
	if c.CallWindow < 0 || c.MaxFreeDelay < 0 {
		return nil, errors.New("Config.CallWindow and Config.MaxFreeDelay must not be negative")
	}
	c.accepted, err = newAccepted(c.Config)
	if err != nil {
		return nil, err
	}
	x := &search.Exhaustive{Options: config.Defaults("logtest"), Steps: c.steps(), TimeLimit: max(cmp.Or(c.TimeLimit, defaultTimeLimit), 1), CallWindow: c.CallWindow}
	x.Faults, x.MaxFreeDelay, x.ShrinkTimeout = c.faults(), c.MaxFreeDelay, shrinkTimeout
	x.ShareLogs = true // the directory is temporary, and only the test prints its logs
	if x.Out, err = os.MkdirTemp("", "purgelab-logtest-"); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(x.Out)) }()

	reports := &reporter{player: &player{child: c, options: x.Options}, report: report, reported: map[string]bool{}}
	x.Updated = func(r *search.SweepResult) { reports.failures(ctx, r, false) }
	harness := search.Harness{Player: reports.player, AfterFailure: afterFailure, Configure: func(p *crashstate.Plan) {
		p.WindowOption, p.Bystander, p.OnlySkews, p.Restart = "Config.CallWindow", c.shares, c.disk == "", fault.Kill
		p.OnlyExt4 = !c.POSIX
	}}
	r, err := harness.Run(ctx, x)
	if err == nil {
		reports.failures(ctx, r, true)
		reports.undecided(r)
		c.acceptedLines, err = c.accepted.finish(r.Verdict == verdict.Pass)
	}
	return r, err
}
