// Package play is the second stage of a search: a build and scripts go in, and recordings come out. The stages that
// decide and explain reach a broker only through Player. Package live implements it with processes.
package play

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
)

// ErrUsage marks an error in the options, or in the responses of an adapter program.
var ErrUsage = errors.New("invalid probe")

// Usage marks err with ErrUsage. The error's text is unchanged.
func Usage(err error) error { return usageError{err} }

type usageError struct{ error }

func (e usageError) Unwrap() []error { return []error{e.error, ErrUsage} }

// Player plays scripts on the build under test and on its baseline. Apart from Survey and Close, its methods are safe for
// concurrent use. If a context ends, the scripts that have not finished get incomplete recordings.
type Player interface {
	// Survey finds out what the build under test supports. Without it, every script runs alone.
	Survey(context.Context) (*Survey, error)
	// Play returns a recording for each script.
	Play(context.Context, Conditions, ...*script.Script) []*Recording
	// PlayCalls plays a batch of a plan with faults at calls, and then the crash states of its traces.
	PlayCalls(context.Context, *crashstate.Plan, []*exhaustive.Case) []Trial
	// PlayAlternatives plays the scripts of crashstate.Alternatives.
	PlayAlternatives(context.Context, Build, *script.Script) []*Recording
	Capacity() Capacity
	// Close stops the brokers that are idle.
	Close()
}

// Build selects the server that plays a script.
type Build int

const (
	UnderTest Build = iota
	Baseline
)

// Placement says which scripts share a broker.
type Placement int

const (
	// Packed uses as few brokers as suit the scripts.
	Packed Placement = iota
	// Together plays a batch of a plan on one broker.
	Together
	// Alone gives each script a new broker, and the full time to recover.
	Alone
)

// Conditions say how scripts are played.
type Conditions struct {
	Build     Build
	Placement Placement
	// Impatient ends a batch after a short silence of its broker. That is only a suspicion of a hang.
	Impatient bool
	// Hurried shortens the wait for a kind of wrong counter that has already outlasted a whole wait. It needs a
	// baseline, because only the comparison repeats such a violation with the whole wait before it counts.
	Hurried bool
	// Fresh rules out the broker of an earlier script.
	Fresh bool

	// The remaining fields apply to a script that is alone.

	// Quick shortens the waits, and lets the script use the broker of an earlier one.
	Quick bool
	// FirstTopicOnly leaves the further topics of a script unchecked.
	FirstTopicOnly bool
	// Disk, if not empty, replaces the probe's kind of disk.
	Disk string
}

// Trial is a script of a plan that has been played.
type Trial struct {
	Case *exhaustive.Case
	*Recording
	// Calls is the form of the recording from which the plan derives further trials.
	Calls *runner.Recording
	// Interfered is set if a fault of another script in its batch may have affected it.
	Interfered bool
}

// Survey describes the build under test.
type Survey struct {
	// Options has the fields that depend on the broker.
	exhaustive.Options
	// Lacks names what the search must leave out.
	Lacks []string
	// Violations holds the runs of the survey that have failed. The search counts them as its first scripts.
	Violations []*Recording
	// Deviations holds those that the trials of a protocol have shown. The player applies their waivers.
	Deviations []adapter.Deviation
}

// Capacity says how much a player takes at a time.
type Capacity struct {
	// Batches is the number of batches at a time. Waiting counts the running ones that leave the processors idle.
	Batches, Waiting int
	// Scripts is the number of replays that fit on one broker.
	Scripts int
	// Replays is the number of replays at a time while a script is shrunk, and Brokers the number of brokers for
	// replays that mostly wait.
	Replays, Brokers int
}

// SideBySide calls f with each index below n, for at most limit of them at a time.
func SideBySide(limit, n int, f func(i int)) {
	var group errgroup.Group
	group.SetLimit(limit)
	for i := range n {
		group.Go(func() error {
			f(i)
			return nil
		})
	}
	_ = group.Wait() // no call returns an error
}
