package search

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/decide"
	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/decide/reduce"
	"purgelab/linearizability/probe/internal/explain"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/model/undecided"
)

// MaxSteps bounds Exhaustive.Steps.
const MaxSteps = exhaustive.MaxSteps

// DefaultTimeLimit is the time limit of an exhaustive probe that has no other bound.
const DefaultTimeLimit = 2 * time.Minute

// DefaultShrinkTimeout is the commands' value of Options.ShrinkTimeout. With it, an exhaustive probe that has failed ends
// within a quarter of its time limit after that limit. Any other value replaces that quarter.
const DefaultShrinkTimeout = 3 * time.Minute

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
	// Steps bounds the requests of a script, unless a pass requires that script. 0 means that only the time limit ends the probe.
	Steps int
	// TimeLimit is the time, from the first batch, after which no script begins. 0 means no limit if Steps is set, and
	// otherwise DefaultTimeLimit for the scripts that a pass does not require. It also bounds the survey before the first batch.
	TimeLimit time.Duration
	// Jobs is the number of batches at a time. 0 selects a number that suits the broker.
	Jobs int
	// Shard and Shards, if not 0, select one of that many disjoint parts of the scripts, numbered from 1.
	Shard, Shards int
	// CallWindow is how long after a reply the faults at calls still watch the disk. 0 selects 400 ms.
	CallWindow time.Duration
	// Known is as in Sweep.
	Known []string
	// Updated, if not nil, receives the result so far after each change. It must not keep it.
	Updated func(*SweepResult)

	onlyRequired bool
}

// OnlyRequired makes x run only the scripts that a pass requires, which is the least that a time limit can leave of a
// search that passes. Tests use it to show that no limit hides a bug.
func OnlyRequired(x *Exhaustive) { x.onlyRequired = true }

// exploring is the state of one call of Exhaustive.Run.
type exploring struct {
	*search
	*Exhaustive
	// root holds the options that all scripts share, and out collects the warnings.
	root    *config.Config
	out     *play.Output
	judge   *decide.Judge
	reports *explain.Scripts
	// calls is nil unless the faults are at calls.
	calls *crashstate.Plan
	basis outcome.Basis
	// harness is nil unless the subject is no broker.
	harness *Harness

	// The lock of the search guards the remaining fields.
	scripts   scripts
	plan      *exhaustive.Plan
	undecided []*undecidedScript
	err       error
	// changed is set if the result has changed since it was updated.
	changed bool
	updated time.Time
}

// Run runs the scripts and groups their violations. It keeps result.SearchFile up to date, and returns what it
// has found when ctx ends.
func (x *Exhaustive) Run(ctx context.Context) (*SweepResult, error) {
	return x.run(ctx, live.NewPlayer)
}

type playerFactory func(c config.Config, out *play.Output, jobs int) play.Player

func (x *Exhaustive) run(ctx context.Context, newPlayer playerFactory) (*SweepResult, error) {
	root, err := x.configure()
	if err != nil {
		return nil, play.Usage(err)
	}
	return x.explore(ctx, root, newPlayer, nil)
}

// explore leads the scripts through the four stages. h may be nil.
func (x *Exhaustive) explore(ctx context.Context, root *config.Config, newPlayer playerFactory, h *Harness) (_ *SweepResult, err error) {
	limit := x.TimeLimit
	if x.Steps == 0 && limit == 0 {
		limit = DefaultTimeLimit
	}
	e := &exploring{Exhaustive: x, harness: h, root: root, out: play.NewOutput(&root.Options), updated: time.Now()}
	e.scripts.onlyRequired = x.onlyRequired
	if e.search, err = begin(root, x.Jobs, limit, x.Known); err != nil {
		return nil, err
	}
	if e.summary.Evidence = (&check.Evidence{}); x.Shards > 0 {
		e.summary.Shard = fmt.Sprintf("%d/%d", x.Shard, x.Shards)
	}
	replays := reduce.New(newPlayer(*root, e.out, x.Jobs), root, e.out)
	e.judge, e.reports = decide.NewJudge(replays, e.precedents), e.explainer.Scripts(replays)

	survey, err := e.survey(ctx, replays)
	if err == nil {
		err = e.makePlan(ctx, survey)
	}
	switch {
	case err == nil:
		e.decideUnplanned(ctx, survey.Violations)
		e.drive(ctx)
	case errors.Is(err, play.ErrUsage):
		e.err = err
	default:
		e.basis.Obstacle = undecided.NameOf(err, undecided.ProbeIncomplete).Because("%s", e.out.Redact(err))
	}
	replays.Close()
	if errors.Is(e.err, play.ErrUsage) {
		return nil, play.Usage(errors.New(e.out.Redact(e.err)))
	}
	if n := e.reports.Unexamined(); n > 0 && ctx.Err() == nil {
		e.out.Warn("%d of the failing scripts were not replayed, and count in a group only because they resemble it; they may show other bugs", n)
	}
	if e.tally[outcome.Failed] == 0 && e.basis.Obstacle == nil && e.err == nil && ctx.Err() == nil {
		e.basis.Obstacle = e.premise.Doubt(ctx, *root, e.out)
	}
	return &e.summary, errors.Join(e.err, e.update(ctx.Err() != nil || e.err != nil), e.writePage())
}

// A survey gets at least this long, because no script can run without it. A JVM or a cluster needs more.
const minSurveyTime, minSlowSurveyTime = 20 * time.Second, 2 * time.Minute

// survey finds out what the broker supports, within the user's time limit.
func (e *exploring) survey(ctx context.Context, player play.Player) (*play.Survey, error) {
	if e.TimeLimit == 0 || e.harness != nil {
		return player.Survey(ctx)
	}
	limit := max(e.TimeLimit, minSurveyTime)
	if e.root.Adapter.SlowStart || e.root.Nodes > 1 {
		limit = max(limit, minSlowSurveyTime)
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	s, err := player.Survey(limited)
	if limited.Err() == nil || ctx.Err() != nil || errors.Is(err, play.ErrUsage) {
		return s, err
	}
	late := fmt.Errorf("the survey of the broker's features did not end within %s; raise --time-limit", limit)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", late, err)
	}
	return nil, late // its last trials were cut short
}

// configure validates the options. The faults of the result are verbs of steps.
func (x *Exhaustive) configure() (*config.Config, error) {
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
	return &c, nil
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
