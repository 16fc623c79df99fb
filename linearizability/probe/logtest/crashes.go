package logtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"purgelab/linearizability/check"
	outcomes "purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/powerfs"
	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
)

const (
	defaultTimeLimit = 30 * time.Second
	maxOvertime      = time.Minute
	// afterFailure is how long a test looks for other failures once it has reported one.
	afterFailure = 5 * time.Second
	// jobsPerCore is the number of scripts at a time for each core. A script mostly waits.
	jobsPerCore = 4
	// trimRounds is how often a script that has failed is replayed before it counts as not repeated.
	trimRounds = 2
)

// TestCrashes runs Config.TestCrashes with the default configuration.
func TestCrashes(t *testing.T, open func(t *testing.T, dir string) Log) {
	t.Helper()
	Config{}.TestCrashes(t, open)
}

// TestCrashes tests what a log does about crashes and I/O errors. For each short script that ends with a
// deletion, it kills the log's process before each file system call and after each reply, opens the log on every state that a
// power loss can leave there, and makes each call fail. The log must keep what it has acknowledged, and delete all or nothing.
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
	s, err := c.newCrashSearch(t.Context(), log)
	if err != nil {
		t.Fatal("logtest: ", err)
	}
	s.run(t.Context(), func(report string) { t.Helper(); t.Error(report) })
	t.Log(s.summary())
	if reason := s.whyUntested(t.Context()); reason != "" {
		t.Error("logtest: the test has shown nothing: ", reason)
	}
	const untested = "logtest: TestCrashes only killed the log after each request. It tested no power loss, no I/O error and no crash " +
		"within a request, because that needs FUSE on Linux: access to /dev/fuse, and root or fusermount3"
	if log.disk == "" && c.SkipWithoutFUSE {
		t.Skip(untested)
	} else if log.disk == "" {
		t.Fatal(untested + "; Config.SkipWithoutFUSE accepts that")
	}
}

// crashSearch is the state of one call of TestCrashes.
type crashSearch struct {
	*child
	plan     *crashstate.Plan
	steps    int
	deadline time.Time
	// reported holds the kinds of failure that have been printed, and similar counts the further failures.
	reported map[string]bool
	similar  int
	tally    outcomes.Tally
	evidence check.Evidence
}

func (c Config) newCrashSearch(ctx context.Context, log *child) (*crashSearch, error) {
	o := exhaustive.Options{Nodes: 1, Topics: 1, Steps: cmp.Or(c.Steps, 3), Faults: []*fault.Fault{fault.KillCall, fault.PowerCall, fault.ErrorCall}}
	if err := checkSteps(o.Steps); err != nil {
		return nil, err
	}
	if c.CallWindow < 0 || c.MaxFreeDelay < 0 {
		return nil, errors.New("Config.CallWindow and Config.MaxFreeDelay must not be negative")
	}
	if log.disk == "" {
		o.Faults = []*fault.Fault{fault.Kill}
	} else if c.NoFsync {
		o.Faults = []*fault.Fault{fault.KillCall}
	}
	if c.Concurrent {
		o.Faults = append(o.Faults, fault.HoldCall)
	}
	if err := log.inspect(ctx); err != nil {
		return nil, err
	}
	o.Default.Profile = log.profile
	scripts := exhaustive.New(o)
	if !scripts.HasPurges() {
		return nil, errors.New("the log implements neither Truncater nor Purger")
	}
	plan := crashstate.NewPlan(scripts)
	plan.Window, plan.WindowOption, plan.Bystander = c.CallWindow, "Config.CallWindow", log.shares
	plan.OnlySkews, plan.Restart = log.disk == "", fault.Kill
	return &crashSearch{
		child: log, steps: o.Steps, plan: plan, deadline: time.Now().Add(cmp.Or(c.TimeLimit, defaultTimeLimit)), reported: map[string]bool{},
	}, nil
}

// run plays the plan's scripts until the deadline, and reports each kind of failure once.
func (s *crashSearch) run(ctx context.Context, report func(string)) {
	if s.MaxFreeDelay > 0 {
		space := &script.Script{Nodes: 1, Steps: []script.Step{{Verb: script.CheckSpace, Delay: s.MaxFreeDelay}}}
		if o := s.play(ctx, &exhaustive.Case{Script: space}, nil)[0]; o.Verdict != verdict.Pass {
			report(strings.ReplaceAll(s.describe(o), "--max-free-delay", "Config.MaxFreeDelay"))
		}
	}
	done := make(chan []*outcome)
	for running := 0; ; running-- {
		for ; running < jobsPerCore*runtime.GOMAXPROCS(0) && s.goesOn(ctx); running++ {
			batch := s.plan.Next()
			if batch == nil {
				break
			}
			go func() { done <- s.play(ctx, batch[0], s.plan) }()
		}
		if running == 0 {
			return
		}
		for _, o := range <-done {
			if text := s.examine(ctx, o); text != "" {
				report(text)
			}
		}
	}
}

// goesOn reports whether another script may begin. On a busy machine the time limit may pass before the test has
// shown anything, so it then goes on for up to maxOvertime.
func (s *crashSearch) goesOn(ctx context.Context) bool {
	late := time.Since(s.deadline)
	return ctx.Err() == nil && (late < 0 || late < maxOvertime && s.whyUntested(ctx) != "")
}

// examine counts an outcome, and returns the report on it if it is a new kind of failure.
func (s *crashSearch) examine(ctx context.Context, o *outcome) string {
	if ctx.Err() != nil || s.plan.Absorbs(o.Run, o.Verdict) {
		return ""
	}
	if s.plan.Decided(o.Case); o.Verdict == verdict.Pass {
		s.tally[outcomes.Passed]++
		s.evidence = *check.TotalEvidence([]check.Result{{Evidence: &s.evidence}, {Evidence: o.Report.Evidence}})
		return ""
	}
	s.tally[outcomes.Failed]++
	kind := o.kind()
	if s.reported[kind] {
		s.similar++
		return ""
	}
	shown, note := s.trim(ctx, o), ""
	if shown == nil {
		shown, note = o, "\nThe script did not fail again when it ran alone."
	}
	known := s.reported[shown.kind()]
	if s.reported[kind], s.reported[shown.kind()] = true, true; known {
		s.similar++
		return ""
	}
	if time.Until(s.deadline) > afterFailure {
		s.deadline = time.Now().Add(afterFailure)
	}
	return s.describe(shown) + note
}

// trim returns the outcome of the plainest script that does the same harm alone, or nil.
func (s *crashSearch) trim(ctx context.Context, failed *outcome) *outcome {
	replay := func(ctx context.Context, candidate *script.Script) *outcome {
		o := s.play(ctx, &exhaustive.Case{Script: candidate}, nil)[0]
		if o.Verdict == verdict.Pass || o.harm() != failed.harm() || o.excused() {
			return nil
		}
		return o
	}
	shrinker := script.Shrinker{Jobs: jobsPerCore, FixedNodes: true, Fails: func(ctx context.Context, candidate *script.Script) bool { return replay(ctx, candidate) != nil }}
	whole := failed.Script
	if len(failed.Violations) > 0 {
		whole = whole.Until(failed.Played, triage.Harms(failed.Violations)[0])
	}
	var best *outcome
	if trimmed := shrinker.Trim(ctx, whole, trimRounds); trimmed != nil {
		best = replay(ctx, trimmed.Renamed())
	}
	if best == nil {
		return nil
	}
	if only := fault.OnlyPOSIX(best.Events); only != nil && *only && best.Journaled() != nil {
		best = cmp.Or(replay(ctx, best.Journaled()), best)
	}
	if traced := best.Traced(); traced != nil { // a fault between the requests lists no calls
		if o := replay(ctx, traced); o != nil {
			o.Case = best.Case
			return o
		}
	}
	return best
}

// describe returns the report on a script that did not pass.
func (s *crashSearch) describe(o *outcome) string {
	var text strings.Builder
	if describeVerdict(&text, o.Checked, s.first); o.output != "" {
		fmt.Fprintf(&text, "output of the log's process:\n%s\n", indent(o.output))
	}
	text.WriteString("script, after which the test opens the log and reads everything back:")
	for _, step := range o.Steps {
		text.WriteString("\n" + indent(step.String()))
	}
	if account := fault.Account(o.Events, o.Operations()); account != nil {
		text.WriteString("\n" + strings.Join(account, "\n"))
	}
	if only := fault.OnlyPOSIX(o.Events); only != nil && !*only {
		text.WriteString("\nBy its ordering rules, ext4 can leave this state in its default mode.")
	}
	return text.String()
}

func indent(text string) string { return "    " + strings.ReplaceAll(text, "\n", "\n    ") }

func (s *crashSearch) summary() string {
	scope := s.plan.Scopes()[0]
	lines := append([]string{fmt.Sprintf("logtest: %d scripts; trials: %s", scope.Scripts, scope.Calls)}, scope.Calls.Exceptions()...)
	if scope.Steps < s.steps {
		lines = append(lines, "the test ended before its last trial; Config.TimeLimit and Config.Steps bound it")
	}
	if s.similar > 0 {
		lines = append(lines, fmt.Sprintf("%d more trials failed in the same ways", s.similar))
	}
	return strings.Join(lines, "\n")
}

// whyUntested says why the verdict on the trials so far is undecided, or returns "".
func (s *crashSearch) whyUntested(ctx context.Context) string {
	v, reason := s.tally.Verdict(outcomes.Basis{Interrupted: ctx.Err() != nil, Missing: s.plan.Missing(), Evidence: &s.evidence})
	if v != verdict.Undecided {
		return ""
	}
	return cmp.Or(reason, "it was interrupted")
}
