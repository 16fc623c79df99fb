package search

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/crashstate"
	"purgelab/linearizability/probe/internal/exhaustive"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/reproduce"
	"purgelab/linearizability/probe/internal/run"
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
	// TimeLimit ends the search, counted from the first batch. The examination of failures may take a little
	// longer. 0 means no limit if Steps is set, and otherwise DefaultTimeLimit.
	TimeLimit time.Duration
	// Jobs is the number of batches at a time. 0 selects a number that suits the broker.
	Jobs int
	// Shard and Shards, if not 0, select one of that many disjoint parts of the scripts, numbered from 1.
	Shard, Shards int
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
	root    *run.Probe
	replays *reproduce.Replayer
	plan    *exhaustive.Plan
	// cases hands out the scripts. It is calls if the faults are at file system calls, and otherwise plan.
	cases interface {
		Next() []*exhaustive.Case
		Decided(*exhaustive.Case)
		Scopes() []Scope
	}
	calls *crashstate.Plan

	schedule
	// unexamined counts the failing scripts that count in a group only because they resemble it.
	unexamined int
	undecided  []*exhaustive.Case // those of SweepResult.Undecided
	// err ends the probe.
	err error
}

// Run runs the scripts and groups their violations. It keeps SweepFile up to date, and returns what it
// has found when ctx ends.
func (x *Exhaustive) Run(ctx context.Context) (*SweepResult, error) {
	root, err := x.rootProbe()
	if err != nil {
		return nil, run.Usage(err)
	}
	limit := x.TimeLimit
	if x.Steps == 0 && limit == 0 {
		limit = DefaultTimeLimit
	}
	e := &exploring{Exhaustive: x, root: root, replays: reproduce.NewReplayer(root), schedule: schedule{done: make(chan func())}}
	if e.search, err = begin(&root.Config, x.Jobs, limit, x.Known); err != nil {
		return nil, err
	}
	if e.summary.Evidence = (&check.Evidence{}); x.Shards > 0 {
		e.summary.Shard = fmt.Sprintf("%d/%d", x.Shard, x.Shards)
	}
	if err = e.makePlan(ctx); err == nil {
		if e.tryKeepingProcesses(ctx); e.jobs() > 1 {
			e.replays.RunBesideBatches()
		}
		e.began = time.Now()
		e.explore(ctx)
	} else if errors.Is(err, run.ErrUsage) {
		e.err = err
	} else if ctx.Err() == nil {
		if e.summary.Reason = root.Redact(err); e.plan == nil {
			e.summary.Reason += fmt.Sprintf(" (in %s)", ScriptDir(x.Out, 0))
		}
	}
	e.replays.Close()
	if errors.Is(e.err, run.ErrUsage) {
		return nil, run.Usage(errors.New(root.Redact(e.err)))
	}
	if e.summary.Reason == "" && ctx.Err() == nil {
		e.summary.Reason = e.whyUndecided()
	}
	return &e.summary, errors.Join(e.err, e.update(ctx.Err() != nil || e.err != nil))
}

// rootProbe validates the options. The faults of the result are verbs of steps.
func (x *Exhaustive) rootProbe() (*run.Probe, error) {
	o := x.Options
	switch {
	case o.Vary || o.Replay != "":
		return nil, errors.New("--exhaustive takes neither --vary nor --replay, because it makes its own scripts")
	case x.Steps < 0 || x.Steps > MaxSteps:
		return nil, fmt.Errorf("--steps must be between 1 and %d, not %d", MaxSteps, x.Steps)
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
	return run.New(c), nil
}

// whyUndecided says why the scripts that passed prove nothing, or returns "".
func (e *exploring) whyUndecided() string {
	r, c := &e.summary, e.plan.Default.Profile.Contract()
	switch {
	case len(r.Undecided) > 0 || len(r.Groups) > 0 || r.Probes > 0 && r.Passed == 0:
	case e.finished+len(e.running) == 0 && e.Shards > 0:
		return fmt.Sprintf("shard %s has no scripts; use fewer shards, or more steps", r.Shard)
	case e.atCalls() && e.calls.Missing() != nil:
		return "missing: " + strings.Join(e.calls.Missing(), ", ")
	case r.Evidence.Messages == 0:
		return "no message was read back"
	case r.Evidence.PurgesSeen == 0 && (e.plan.Steps > 1 || e.atCalls()) && !c.AllowsRetention():
		return "no reply shows that a purge took effect"
	}
	return ""
}

// update writes the result so far, and passes it on.
func (e *exploring) update(unfinished bool) error {
	if e.cases != nil {
		e.summary.Scopes = e.cases.Scopes()
	}
	e.summary.Warnings = e.root.Warnings()
	err := e.save(unfinished)
	if e.Updated != nil {
		e.Updated(&e.summary)
	}
	return err
}
