package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"purgelab/internal/batch"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/linearizability/verdict"
)

// sweepStall is the time without a reply after which further probes begin. The running ones may be shrinking failures.
const sweepStall = 20 * time.Second

// Sweep runs one probe for each seed in a range. Options.Seed, Log and Progress are not used.
type Sweep struct {
	config.Options
	From, To uint64
	// Jobs bounds the probes at a time, whose number follows the broker's latency. 0 selects one for a running broker
	// and for one that is slow to start, and otherwise eight for each core, because probes mostly wait.
	Jobs int
	// TimeLimit, if not 0, is the time after which no further probe begins.
	TimeLimit time.Duration
	// Known names scripts as Replays.Scripts does. A failure that one of these scripts
	// describes is listed apart, and does not fail the sweep.
	Known []string
	// Finished, if not nil, receives each probe's result. Its calls do not overlap.
	Finished func(*result.Result)
}

// sweeping is the state of one call of Sweep.Run.
type sweeping struct {
	*Sweep
	*search
	// running has a place for each probe that has begun.
	running *traffic.Window
	begun   atomic.Uint64
}

// Run runs the probes and groups their violations. It keeps result.SearchFile up to date, and returns
// what it has found when ctx ends.
func (w *Sweep) Run(ctx context.Context) (*SweepResult, error) {
	w = new(*w)
	w.Options = config.WithPrivateLogs(w.Options)
	first, err := w.configure(w.From)
	switch {
	case err != nil:
		return nil, play.Usage(err)
	case w.Baseline != "":
		return nil, play.Usage(config.ErrBaselineNeedsScripts)
	case w.To < w.From:
		return nil, play.Usage(fmt.Errorf("the seeds %d..%d are no range", w.From, w.To))
	}
	s := &sweeping{Sweep: w}
	first.Out = w.Out
	if s.search, err = begin(&first, w.Jobs, w.TimeLimit, w.Known); err != nil {
		return nil, err
	}
	jobs := w.Jobs
	if jobs == 0 {
		if jobs = min(8*batch.Jobs(0), MaxJobs); first.Adapter.SlowStart || !first.Local() {
			jobs = 1
		}
	}
	s.running = traffic.NewWindow(traffic.Bounds{
		Least: min(2, jobs), First: min(2*batch.Jobs(0), jobs), Most: jobs,
		Slow: first.Timeout / 3, Slowest: first.Timeout * 2 / 3, Pace: time.Second / time.Duration(batch.Jobs(0)), Stall: sweepStall,
	})
	err = batch.Run(ctx, jobs, s.seeds, s.runSeed, func(uint64, struct{}) {})
	if ctx.Err() != nil {
		err = nil
	}
	if next := w.From + s.begun.Load(); next > w.From && next <= w.To && w.To < math.MaxUint64 {
		s.summary.Warnings = append(s.summary.Warnings, fmt.Sprintf("the seeds %d..%d were not tried", next, w.To))
	}
	return &s.summary, errors.Join(err, s.save(outcome.Basis{Interrupted: ctx.Err() != nil || err != nil}), s.writePage())
}

func (w *Sweep) configure(seed uint64) (config.Config, error) {
	o := w.Options
	if o.Out != "" {
		o.Out = result.SeedDir(w.Out, seed)
	}
	o.Seed, o.Log, o.Progress = seed, nil, nil
	return config.New(o)
}

func (s *sweeping) seeds(yield func(uint64) bool) {
	for seed := s.From; yield(seed) && seed < s.To && s.hasTime(); seed++ {
	}
}

func (s *sweeping) hasTime() bool { return s.timeLimit == 0 || time.Since(s.began) < s.timeLimit }

// runSeed runs the lowest seed that has not begun. The jobs get their places in any order, and a time limit
// must leave no gap among the seeds.
func (s *sweeping) runSeed(ctx context.Context, _ uint64) (none struct{}, err error) {
	s.running.Acquire()
	defer s.running.Release()
	if ctx.Err() != nil || s.begun.Load() > 0 && !s.hasTime() {
		return none, nil
	}
	seed := s.From + s.begun.Add(1) - 1
	c, err := s.configure(seed)
	if err != nil {
		return none, play.Usage(err)
	}
	c.Replied = s.running.Replied
	p, err := runProbe(ctx, c, &s.premise, s.precedents, s.explainer)
	if err != nil {
		return none, err
	}
	r := p.Result
	interrupted := p.Status == outcome.Undecided && len(r.Violations) == 0 && ctx.Err() != nil
	if r.Verdict == verdict.Pass && !p.Panicked.Load() || interrupted {
		if err := c.Remove(); err != nil {
			return none, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, leftover := range p.Leftovers {
		s.summary.Warnings = append(s.summary.Warnings, fmt.Sprintf("seed %d: %s", seed, leftover))
	}
	if interrupted {
		return none, nil
	}
	s.summary.Version = cmp.Or(s.summary.Version, r.Version)
	s.tally[p.Status]++
	if p.Status == outcome.Undecided {
		s.summary.Undecided = append(s.summary.Undecided, newUndecided(seed, p.Reason))
	}
	if s.Finished != nil {
		s.Finished(r)
	}
	return none, s.save(outcome.Basis{Interrupted: true})
}
