package search

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/decision"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/reproduce"
)

// MaxSteps bounds Exhaustive.Steps.
const MaxSteps = exhaustive.MaxSteps

// DefaultTimeLimit is the time limit of an exhaustive probe that has no other bound.
const DefaultTimeLimit = 2 * time.Minute

// Scope says which scripts of one theme an exhaustive probe has decided.
type Scope = exhaustive.Scope

// Exhaustive runs every short script, each on its own topic. The scripts of a batch
// share the broker and its faults. A script that fails is then replayed alone, without the faults,
// settings and steps that it does not need. Longer scripts that it explains are only counted.
//
// A broker that the probe starts gets the faults kill and restart, unless Options.Faults has others or
// Options.Fixed contains "faults". Options that describe a random workload are not used.
//
// Faults at a file system call replace those batches: each script then has one
// fault at one call of its last purge. See package crashstate.
type Exhaustive struct {
	config.Options
	// Steps bounds the requests of a script. 0 means that only the time limit ends the probe.
	Steps int
	// TimeLimit is the time, from the first batch, after which no script begins. 0 means no limit if Steps is set, and
	// otherwise DefaultTimeLimit for the scripts that a pass does not require.
	TimeLimit time.Duration
	// Jobs is the number of batches at a time. 0 selects a number that suits the broker.
	Jobs int
	// Shard and Shards, if not 0, select one of that many disjoint parts of the scripts, numbered from 1.
	Shard, Shards int
	// CallWindow is how long after a reply the faults at calls still watch the disk. 0 selects 400 ms.
	CallWindow time.Duration
	// Known is as in Sweep.
	Known []string
	// Updated, if not nil, receives the result so far after each batch. It must not keep it.
	Updated func(*SweepResult)
}

// exploring is the state of one call of Exhaustive.Run.
type exploring struct {
	*search
	*Exhaustive
	// root holds the options that all scripts share, and collects the warnings.
	root    *live.Probe
	replays *reproduce.Replayer
	plan    *exhaustive.Plan
	// calls is nil unless the faults are at file system calls.
	calls   *crashstate.Plan
	scripts scripts
	// failedTrial is a run that has failed before the search began, or nil.
	failedTrial *live.Probe

	// playing holds, for each running batch, a function that reports whether it only waits. numbers holds the results
	// of claimNumber. The goroutines of the work change nothing else here.
	playing, numbers sync.Map

	// unexamined counts the failing scripts that count in a group only because they resemble it.
	unexamined int
	undecided  []Undecided // indexed by Outcome.Like
}

// Run runs the scripts and groups their violations. It keeps SweepFile up to date, and returns what it
// has found when ctx ends.
func (x *Exhaustive) Run(ctx context.Context) (*SweepResult, error) {
	root, err := x.rootProbe()
	if err != nil {
		return nil, live.Usage(err)
	}
	limit := x.TimeLimit
	if x.Steps == 0 && limit == 0 {
		limit = DefaultTimeLimit
	}
	e := &exploring{Exhaustive: x, root: root, replays: reproduce.NewReplayer(root)}
	if e.search, err = begin(&root.Config, x.Jobs, limit, x.Known); err != nil {
		return nil, err
	}
	if e.summary.Evidence = (&check.Evidence{}); x.Shards > 0 {
		e.summary.Shard = fmt.Sprintf("%d/%d", x.Shard, x.Shards)
	}
	var tally decision.Tally
	if err = e.makePlan(ctx); err == nil {
		if e.tryKeepingProcesses(ctx); e.jobs() > 1 {
			e.replays.RunBesideBatches()
		}
		e.summary.Grid = newGrid(e.plan)
		tally, err = e.drive(ctx)
	} else if !errors.Is(err, live.ErrUsage) {
		if e.summary.Reason, err = root.Redact(err), nil; e.plan == nil {
			e.summary.Reason += fmt.Sprintf(" (in %s)", ScriptDir(x.Out, 0))
		}
	}
	if e.replays.Close(); errors.Is(err, live.ErrUsage) {
		return nil, live.Usage(errors.New(root.Redact(err)))
	}
	if e.unexamined > 0 && ctx.Err() == nil {
		root.Warn("%d of the failing scripts were not replayed, and count in a group only because they resemble it; they may show other bugs", e.unexamined)
	}
	return &e.summary, errors.Join(err, e.update(tally, ctx.Err() != nil || err != nil), e.writePage())
}

// rootProbe validates the options. The faults of the result are verbs of steps.
func (x *Exhaustive) rootProbe() (*live.Probe, error) {
	o := x.Options
	switch {
	case o.Vary || o.Replay != "":
		return nil, errors.New("--exhaustive takes neither --vary nor --replay, because it makes its own scripts")
	case x.Steps < 0 || x.Steps > MaxSteps:
		return nil, fmt.Errorf("--steps must be between 1 and %d, not %d", MaxSteps, x.Steps)
	case x.CallWindow < 0 || x.CallWindow > 0 && fault.Needing(o.Faults, fault.Script) == nil:
		return nil, errors.New("--call-window must be positive, and needs a fault at a call, such as power-call")
	case (x.Shard != 0 || x.Shards != 0) && (x.Shard < 1 || x.Shard > x.Shards):
		return nil, fmt.Errorf("--shard K/N needs a K from 1 to N, not %d/%d", x.Shard, x.Shards)
	case len(o.Faults) == 0 && (&config.Config{Options: o}).Local() && !slices.Contains(o.Fixed, "faults"):
		o.Faults = []string{fault.Kill.Name, fault.Restart.Name}
	}
	c, err := config.New(o)
	if err != nil {
		return nil, err
	}
	if f := fault.First(c.Faults, func(f *fault.Fault) bool { return f.OneTopic }); f != nil {
		return nil, fmt.Errorf("--exhaustive injects faults between the requests of many topics, which rules out %s; use --vary for it", f.Name)
	}
	if err := checkCallFaults(c.Faults); err != nil {
		return nil, err
	}
	var verbs []string
	for _, name := range c.Faults {
		if verb := fault.Named(name).Verb; !slices.Contains(verbs, verb) {
			verbs = append(verbs, verb)
		}
	}
	c.Faults, c.Progress = verbs, nil
	return live.New(c), nil
}

// checkCallFaults refuses faults at a call beside others.
func checkCallFaults(names []string) error {
	atCall, other := fault.Needing(names, fault.Script), fault.First(names, func(f *fault.Fault) bool { return !f.AtCall })
	if f := fault.First(names, func(f *fault.Fault) bool { return f.Traces }); f != nil {
		return fmt.Errorf("%s is a step of a script, and breaks nothing", f.Name)
	} else if atCall != nil && other != nil {
		return fmt.Errorf("%s and %s need separate runs of --exhaustive, because faults at calls have scripts of their own", atCall.Name, other.Name)
	}
	return nil
}

// atCalls reports whether the probe puts its faults at file system calls.
func (e *exploring) atCalls() bool { return e.root.Needs(fault.Script) }
