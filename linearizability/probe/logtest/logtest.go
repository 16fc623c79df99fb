// Package logtest tests the purge of a log that runs inside a Go test, as testing/fstest does for a file
// system. It runs the short scripts of "purgelab probe --exhaustive", and links no broker or client.
//
// Implement Log, at least one of Truncater and Purger, and optionally Bookmarker, Reopener and Sharer:
//
//	func TestPurge(t *testing.T) {
//		logtest.Test(t, func(t *testing.T) logtest.Log { return openLog(t.TempDir()) })
//	}
//
// testdata/example has a complete log. Each script gets a new log and its own subtest. Test
// calls one method at a time, unless Config.Concurrent is set.
//
// TestCrashes takes a function that opens the log in a directory, and adds kills, power losses and I/O errors:
//
//	func TestCrashes(t *testing.T) {
//		logtest.TestCrashes(t, func(t *testing.T, dir string) logtest.Log { return openLog(t, dir) })
//	}
package logtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
)

// ErrOutOfRange is the error with which a log refuses an offset. A method may wrap it. Any other error
// fails the test.
var ErrOutOfRange = errors.New("offset out of range")

// Log stores messages at consecutive offsets. They begin where Bounds of the new, empty log says, usually
// at 0 or 1.
type Log interface {
	// Append stores the messages in order, and returns the offset of the first.
	Append(messages [][]byte) (offset int64, err error)
	// Read returns the messages from an offset on, up to the limit. It returns none for the end, and
	// ErrOutOfRange for an offset below the start or beyond the end.
	Read(offset int64, limit int) ([][]byte, error)
	// Bounds returns the offset of the oldest message, and the offset that the next message will get.
	// They are equal if the log is empty.
	Bounds() (start, end int64, err error)
}

// Truncater is a Log that can delete its oldest messages.
type Truncater interface {
	// DeleteBefore deletes the messages below an offset. It does nothing for an offset at or below the
	// start, and returns ErrOutOfRange for one beyond the end.
	DeleteBefore(offset int64) error
}

// Purger is a Log that can delete all its messages; see Config.RestartsOffsets.
type Purger interface {
	Purge() error
}

// Bookmarker is a Log that stores, for each consumer, the offset of the last message that it has read.
type Bookmarker interface {
	// StoreBookmark returns ErrOutOfRange for an offset at or beyond the end.
	StoreBookmark(consumer string, offset int64) error
	Bookmark(consumer string) (offset int64, found bool, err error)
}

// Reopener is a Log that recovers its state from storage.
type Reopener interface {
	// Reopen drops what the log holds in memory, and opens it again. It tests more if it skips the log's
	// clean shutdown, as a crash would.
	Reopen() error
}

// Sharer is a Log whose store holds further logs, which may share its files. TestCrashes appends to a second log
// before each script, and reads it after each crash.
type Sharer interface {
	// SecondLog opens another log of the same store, and creates it if it does not exist. It must always be the same
	// one, and begin at the same offset as the first.
	SecondLog() (Log, error)
}

// Config adjusts a test. Its zero value is valid.
type Config struct {
	// Steps bounds the requests of a script, unless a pass requires that script. Each further step makes about seven times
	// as many scripts. 0 selects 4, or 3 with the flag -short and in TestCrashes.
	Steps int
	// RestartsOffsets is set if Purge deletes the bookmarks too, and the next message gets the offset at
	// which the log began. Otherwise both the offsets and the bookmarks continue.
	RestartsOffsets bool
	// MessageBytes is the size to which messages are padded. Choose it so that a segment holds one or two.
	MessageBytes int
	// CallTimeout bounds each call of the log. One that takes longer fails its script and ends the test.
	// 0 selects 30 seconds.
	CallTimeout time.Duration

	// The remaining fields concern only TestCrashes, apart from Concurrent.

	// TimeLimit is the time after which only the scripts that a pass requires still begin. The scripts most likely
	// to fail come first. 0 selects 30 seconds.
	TimeLimit time.Duration
	// NoFsync is set if the log does not promise that what it has acknowledged survives a power loss. The test then only kills it.
	NoFsync bool
	// Concurrent declares the log safe for concurrent use. Both tests then also race each deletion against the other
	// methods. Test calls the two at about the same time, so run it with -race. TestCrashes suspends one at each of its
	// file system calls, and calls the other meanwhile.
	Concurrent bool
	// CallWindow is the time after a reply in which the log's file system calls still get faults. Raise it for a log
	// that cleans up in the background. 0 selects 400 milliseconds.
	CallWindow time.Duration
	// POSIX adds the power losses that POSIX allows, and that ext4 does not leave in its default mode.
	POSIX bool
	// Waive names the guarantees that the log does not give: "durable-removal", "atomic-removal", "atomic-append",
	// "durable-reads" or "torn-writes". docs/vectors.md defines them.
	Waive []string
	// Known, if not empty, is a file that lists the failures to accept. Any other still fails the test.
	Known string
	// WriteKnown makes the test accept every failure, and list them in the file Known. It replaces no list that has your comments.
	WriteKnown bool
	// MaxFreeDelay, if not 0, requires a deletion to free the disk space of its messages within that time.
	MaxFreeDelay time.Duration
	// SkipWithoutFUSE accepts a machine that cannot mount the simulated disk. There the test only kills the log after
	// each request. If the log survives that, the test counts as skipped with this option, and fails without it.
	SkipWithoutFUSE bool
}

const defaultCallTimeout = 30 * time.Second

// Test runs Config.Test with the default configuration.
func Test(t *testing.T, newLog func(*testing.T) Log) {
	t.Helper()
	Config{}.Test(t, newLog)
}

// Test runs every short script as a subtest. The function newLog must return an empty
// log, and may register a cleanup. Once a script has failed, those that contain it do not run.
func (c Config) Test(t *testing.T, newLog func(*testing.T) Log) {
	t.Helper()
	if isChild() { // the same test calls TestCrashes later
		return
	}
	plan, profile, err := c.plan(newLog(t))
	if err != nil {
		t.Fatal("logtest: ", err)
	}
	var failed []*script.Script
	blocked := false
	next := plan.Next
	if c.Concurrent {
		t.Log("logtest: the races of Test depend on timing; TestCrashes also suspends a request at each file system call")
		next = thenRaces(plan)
	}
	for batch := next(); batch != nil && !blocked; batch = next() {
		s := batch[0].Script
		if slices.ContainsFunc(failed, func(part *script.Script) bool {
			return triage.Compare(&triage.Failure{Script: part}, &triage.Failure{Script: s}) >= triage.Contains
		}) {
			continue
		}
		t.Run(fmt.Sprintf("%s-%d", batch[0].Theme, batch[0].Number), func(t *testing.T) {
			if shown, err := c.play(t.Context(), s, profile, newLog(t)); err != nil {
				failed = append(failed, shown)
				if blocked = errors.Is(err, errBlocked); blocked {
					// Package testing holds its output until the cleanup, which may wait for the same call.
					fmt.Fprintf(os.Stderr, "logtest: %s: %v\n", t.Name(), err)
					t.Fatal("a call of the log blocked; the script is on standard error, and no further script runs")
				}
				t.Error(err)
			}
		})
	}
}

// thenRaces returns a function that hands out the scripts of a plan, and then the races that need no held call.
func thenRaces(plan *exhaustive.Plan) func() []*exhaustive.Case {
	o := plan.Options
	o.Faults = []*fault.Fault{fault.HoldCall}
	races := crashstate.NewPlan(exhaustive.New(o))
	if races.OnlySkews = true; len(plan.Faults) == 0 {
		races.Restart = nil
	}
	return func() []*exhaustive.Case {
		if batch := plan.Next(); batch != nil {
			return batch
		}
		return races.Next()
	}
}

// plan returns the scripts for logs of the sample's type, one in each batch.
func (c Config) plan(sample Log) (*exhaustive.Plan, *adapter.Profile, error) {
	o := exhaustive.Options{Nodes: 1, Topics: 1, Steps: cmp.Or(c.Steps, 4)}
	if c.Steps == 0 && testing.Short() {
		o.Steps = 3
	}
	if _, ok := sample.(Reopener); ok {
		o.Faults = []*fault.Fault{fault.Restart}
	}
	profile := profileOf(sample, c.RestartsOffsets)
	o.Default.Profile, o.Lifecycle.Profile = *profile, *profile
	if err := checkSteps(o.Steps); err != nil {
		return nil, nil, err
	}
	plan := exhaustive.New(o)
	if len(plan.Scopes()) == 0 {
		return nil, nil, fmt.Errorf("%T implements neither Truncater nor Purger", sample)
	}
	return plan, profile, nil
}

func checkSteps(steps int) error {
	if steps < 1 || steps > exhaustive.MaxSteps {
		return fmt.Errorf("the number of steps must be between 1 and %d, not %d", exhaustive.MaxSteps, steps)
	}
	return nil
}

// play runs one script. If it fails, play also returns the script up to the step that showed the failure.
func (c Config) play(ctx context.Context, s *script.Script, profile *adapter.Profile, log Log) (*script.Script, error) {
	const never = 24 * time.Hour // the guard ends a call that blocks
	broker, err := newLogBroker(log, cmp.Or(c.CallTimeout, defaultCallTimeout))
	if err != nil {
		return s, err
	}
	target := &runner.Target{Patience: patience(never), Inject: func(n *fault.Nemesis) script.Injector { return &reopening{Nemesis: n, logBroker: broker} }}
	r := target.Play(ctx, c.job(s, broker, profile, never))
	o := r.Judge(ctx)
	if o.Verdict == verdict.Pass {
		return nil, nil
	}
	var text strings.Builder
	describeVerdict(&text, o, broker.first)
	if len(o.Violations) > 0 {
		s = s.Until(r.Played, triage.Harms(o.Violations)[0])
	}
	text.WriteString("script, after which the test reads everything back:")
	for _, step := range s.Steps {
		if step.IsFault() {
			text.WriteString("\n    reopen")
		} else if step.Verb != script.Heal {
			text.WriteString("\n    " + step.String())
		}
	}
	return s, &failure{text.String(), broker.guard.blockedCall()}
}

// job returns a script for the runner, on a log that exists.
func (c Config) job(s *script.Script, log adapter.Broker, profile *adapter.Profile, timeout time.Duration) runner.Job {
	topic := c.topic(log, profile, timeout)
	topic.Clients = s.Clients()
	return runner.Job{Script: s, Create: func(context.Context) (runner.Topic, error) { return topic, nil }}
}

func (c Config) topic(log adapter.Broker, profile *adapter.Profile, timeout time.Duration) runner.Topic {
	return runner.Topic{
		Name: adapter.TopicPrefix + "log", Broker: log, Profile: profile, // the name occurs in none of the log's paths
		Options: traffic.Options{Clients: 1, Timeout: timeout, PayloadBytes: c.MessageBytes, Contract: new(profile.Contract())},
	}
}

func patience(timeout time.Duration) runner.Patience {
	limit := runner.Limit{Duration: timeout, Origin: "Config.CallTimeout"}
	return runner.Patience{Start: limit, Refusals: limit, Recovery: func() runner.Limit { return limit }}
}

// describeVerdict writes why a script did not pass on a log that begins at the offset first.
func describeVerdict(text *strings.Builder, o runner.Checked, first int64) {
	if len(o.Violations) == 0 {
		fmt.Fprintf(text, "%v\n", o.Err)
	} else {
		v := triage.Harms(o.Violations)[0]
		fmt.Fprintf(text, "%s\nguarantee: %s\n", v.Reason, v.Promise)
		for _, shown := range v.Shown {
			fmt.Fprintf(text, "    %s → %s\n", shown.Request, shown.Answer)
		}
	}
	if first != 0 {
		fmt.Fprintf(text, "offsets in this report count from 0, which is the log's offset %d\n", first)
	}
}

// failure is the report on a script. It wraps the error of a call that blocked, if one did.
type failure struct {
	text    string
	blocked error
}

func (f *failure) Error() string { return f.text }
func (f *failure) Unwrap() error { return f.blocked }
