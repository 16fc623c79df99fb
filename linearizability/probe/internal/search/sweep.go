package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"purgelab/linearizability/batch"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/examine"
	"purgelab/linearizability/probe/internal/explain/bugreport"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/reproduce"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/verdict"
)

// Sweep runs one probe for each seed in a range. Options.Seed, Log and Progress are not used.
type Sweep struct {
	config.Options
	From, To uint64
	// Jobs is the number of probes at a time. 0 selects one for a running broker and for one
	// that is slow to start, and otherwise eight for each core, because probes mostly wait.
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
	mu sync.Mutex // guards the remaining fields
	*search
}

// Run runs the probes and groups their violations. It keeps SweepFile up to date, and returns
// what it has found when ctx ends.
func (w *Sweep) Run(ctx context.Context) (*SweepResult, error) {
	first, err := w.configure(w.From)
	switch {
	case err != nil:
		return nil, live.Usage(err)
	case w.Baseline != "":
		return nil, live.Usage(config.ErrBaselineNeedsScripts)
	case w.To < w.From:
		return nil, live.Usage(fmt.Errorf("the seeds %d..%d are no range", w.From, w.To))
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
	err = batch.Run(ctx, jobs, s.seeds, s.runSeed, func(uint64, struct{}) {})
	if ctx.Err() != nil {
		err = nil
	}
	return &s.summary, errors.Join(err, s.save(verdict.Pass, ctx.Err() != nil || err != nil), s.writePage())
}

func (w *Sweep) configure(seed uint64) (config.Config, error) {
	o := w.Options
	if o.Out != "" {
		o.Out = SeedDir(w.Out, seed)
	}
	o.Seed, o.Log, o.Progress = seed, nil, nil
	return config.New(o)
}

func (s *sweeping) seeds(yield func(uint64) bool) {
	for seed := s.From; yield(seed) && seed < s.To && (s.timeLimit == 0 || time.Since(s.began) < s.timeLimit); seed++ {
	}
}

func (s *sweeping) runSeed(ctx context.Context, seed uint64) (none struct{}, err error) {
	c, err := s.configure(seed)
	if err != nil {
		return none, live.Usage(err)
	}
	p := live.New(c)
	if err := p.Check(ctx); err != nil {
		return none, err
	}
	r, replays := p.Result, reproduce.NewReplayer(p)
	defer replays.Close()
	f := &examine.Failure{Probe: p, Number: seed, Dir: p.Out, Workload: true, Replays: replays}
	if replays.Judge(ctx, p); r.Verdict == verdict.Fail {
		err = s.examiner.FollowUp(ctx, f, false)
	}
	if err = errors.Join(err, bugreport.WriteFiles(p)); err != nil {
		return none, err
	}
	interrupted := r.Verdict == verdict.Undecided && ctx.Err() != nil
	if r.Verdict == verdict.Pass && !p.Panicked.Load() || interrupted {
		if err := result.Remove(p.Out); err != nil {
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
	if s.summary.Probes++; s.summary.Version == "" {
		s.summary.Version = r.Version
	}
	if r.Verdict == verdict.Pass {
		s.summary.Passed++
	} else if f.Finding != nil {
		s.examiner.Count(f)
	} else {
		s.summary.Undecided = append(s.summary.Undecided, Undecided{Seed: seed, Reason: cmp.Or(f.Unclear, r.Reason)})
	}
	if s.Finished != nil {
		s.Finished(r)
	}
	return none, s.save(verdict.Pass, true)
}
