package probe

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"purgelab/linearizability/batch"
	"purgelab/linearizability/check"
	"purgelab/linearizability/verdict"
)

// SweepFile holds the SweepResult. Each probe that did not pass has a directory seed-N beside it.
const SweepFile = "probes.json"

// MaxJobs bounds Sweep.Jobs.
const MaxJobs = 64

// shrinkShare limits how long a sweep spends on minimizing failures that resemble an earlier one:
// at most 1/shrinkShare of its time. They are worth some time, because similar violations may have
// different causes.
const shrinkShare = 8

// Sweep runs one probe for each seed in a range. Options.Seed, Log and Progress are not used.
type Sweep struct {
	Options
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
	Finished func(*Result)
}

// SweepResult is the outcome of a sweep, or of an exhaustive probe. In the latter, each script counts as
// a probe, and its number as the seed.
type SweepResult struct {
	Format  int    `json:"format"`
	Target  string `json:"target"`
	Version string `json:"version,omitempty"`
	// Probes counts the probes that reached a verdict, and Passed those that passed.
	Probes    int         `json:"probes"`
	Passed    int         `json:"passed"`
	Groups    []*Group    `json:"groups"`
	Undecided []Undecided `json:"undecided"`
	// Known holds the groups that do not count towards the verdict; see Sweep.Known.
	Known []*Group `json:"known,omitempty"`
	// Scopes says which scripts an exhaustive probe has decided, and Evidence what those that passed show.
	Scopes   []Scope         `json:"scopes,omitempty"`
	Evidence *check.Evidence `json:"evidence,omitempty"`
	// Reason says why the verdict is undecided, if no element of Undecided does.
	Reason string `json:"reason,omitempty"`
	// Interrupted is set if the sweep ended before its last seed and before its time limit.
	Interrupted bool            `json:"interrupted,omitempty"`
	Verdict     verdict.Verdict `json:"verdict"`
	Warnings    []string        `json:"warnings,omitempty"`
	Out         string          `json:"out"`
}

// Undecided is a probe without a verdict.
type Undecided struct {
	Seed   uint64 `json:"seed"`
	Reason string `json:"reason"`
	// Similar counts the later undecided scripts of an exhaustive probe that contain this one.
	Similar int `json:"similar,omitempty"`
}

// SeedDir is the directory of one probe of a sweep.
func SeedDir(out string, seed uint64) string { return filepath.Join(out, fmt.Sprintf("seed-%d", seed)) }

// ScriptDir is the directory of one script of an exhaustive probe.
func ScriptDir(out string, number uint64) string {
	return filepath.Join(out, fmt.Sprintf("script-%d", number))
}

// sweeping is the state of one call of Sweep.Run.
type sweeping struct {
	*Sweep
	began time.Time

	mu     sync.Mutex
	result SweepResult
	groups grouping
}

// Run runs the probes and groups their violations. It keeps SweepFile up to date, and returns
// what it has found when ctx ends.
func (w *Sweep) Run(ctx context.Context) (*SweepResult, error) {
	first, err := w.probe(w.From)
	switch {
	case err != nil:
		return nil, usageError{err}
	case w.To < w.From:
		return nil, usageError{fmt.Errorf("the seeds %d..%d are no range", w.From, w.To)}
	}
	s, err := w.begin()
	if err != nil {
		return nil, err
	}
	jobs := w.Jobs
	if jobs == 0 {
		if jobs = min(8*batch.Jobs(0), MaxJobs); first.target.SlowStart || !first.local() {
			jobs = 1
		}
	}
	err = batch.Run(ctx, jobs, s.seeds, s.runSeed, func(uint64, struct{}) {})
	if ctx.Err() != nil {
		err = nil
	}
	return &s.result, errors.Join(err, s.save(ctx.Err() != nil || err != nil))
}

// begin validates the options that all sweeps have, reads the known scripts, and claims the directory.
func (w *Sweep) begin() (*sweeping, error) {
	known, err := loadKnown(w.Known)
	switch {
	case err != nil:
	case w.Jobs < 0 || w.Jobs > MaxJobs:
		err = fmt.Errorf("--jobs must be between 0 and %d, not %d", MaxJobs, w.Jobs)
	case w.Jobs > 1 && w.FaultCommand != "" && !w.local():
		err = errors.New("--fault-command needs --jobs 1, because each probe must know all the faults that it meets")
	case w.TimeLimit < 0:
		err = errors.New("--time-limit must not be negative")
	case slices.ContainsFunc(known, func(k knownScript) bool { return within(w.Out, k.file) }):
		err = fmt.Errorf("--out %s holds scripts of --known, which this run would replace; choose another directory", w.Out)
	default:
		err = claimSweepDirectory(w.Out, w.Force)
	}
	if err != nil {
		return nil, usageError{err}
	}
	s := &sweeping{Sweep: w, began: time.Now(), groups: grouping{known: known}}
	s.result = SweepResult{Format: formatVersion, Target: w.Target, Out: w.Out, Undecided: []Undecided{}}
	return s, s.save(true)
}

// inTime reports whether the time limit allows more work to begin.
func (s *sweeping) inTime() bool { return s.TimeLimit == 0 || time.Since(s.began) < s.TimeLimit }

func (w *Sweep) probe(seed uint64) (*probe, error) {
	o := w.Options
	if o.Out != "" {
		o.Out = SeedDir(w.Out, seed)
	}
	o.Seed, o.Log, o.Progress = seed, nil, nil
	return newProbe(o)
}

func (s *sweeping) seeds(yield func(uint64) bool) {
	for seed := s.From; yield(seed) && seed < s.To && s.inTime(); seed++ {
	}
}

func (s *sweeping) runSeed(ctx context.Context, seed uint64) (none struct{}, err error) {
	p, err := s.probe(seed)
	if err != nil {
		return none, usageError{err}
	}
	p.wantsScript = func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.groups.add(p, time.Since(s.began)/shrinkShare).shrunk
	}
	r, err := p.runOnce(ctx)
	if err != nil {
		return none, err
	}
	interrupted := r.Verdict == verdict.Undecided && ctx.Err() != nil
	if r.Verdict == verdict.Pass && !p.panicked.Load() || interrupted {
		if err := removeProbe(p.Out); err != nil {
			return none, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, leftover := range p.leftovers {
		s.result.Warnings = append(s.result.Warnings, fmt.Sprintf("seed %d: %s", seed, leftover))
	}
	if interrupted {
		return none, nil
	}
	if s.result.Probes++; s.result.Version == "" {
		s.result.Version = r.Version
	}
	switch r.Verdict {
	case verdict.Pass:
		s.result.Passed++
	case verdict.Undecided:
		s.result.Undecided = append(s.result.Undecided, Undecided{Seed: seed, Reason: r.Reason})
	default:
		p.failure.finish(r)
	}
	if s.Finished != nil {
		s.Finished(r)
	}
	return none, s.save(true)
}

// save computes the sweep's verdict and groups of violations, and writes them to SweepFile.
func (s *sweeping) save(unfinished bool) error {
	r := &s.result
	r.Groups, r.Known = s.groups.list()
	r.Interrupted, r.Verdict = unfinished, verdict.Pass
	slices.SortFunc(r.Undecided, func(a, b Undecided) int { return cmp.Compare(a.Seed, b.Seed) })
	switch {
	case len(r.Groups) > 0:
		r.Verdict = verdict.Fail
	case len(r.Undecided) > 0 || r.Reason != "" || unfinished:
		r.Verdict = verdict.Undecided
	}
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(s.Out, SweepFile), append(text, '\n'), 0o644)
}

var probeDirName = regexp.MustCompile(`^(seed|script)-[0-9]+$`)

// claimSweepDirectory creates the output directory. It removes only the probes of an earlier
// sweep, and only if force is set.
func claimSweepDirectory(dir string, force bool) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	swept := slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() == SweepFile })
	if swept && !force {
		return fmt.Errorf("--out %s holds earlier probes; choose another directory, or replace them with --force", dir)
	}
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return !probeDirName.MatchString(e.Name()) })
	for _, e := range entries {
		if _, err := os.Stat(filepath.Join(dir, e.Name(), FaultsFile)); !swept || err != nil {
			return fmt.Errorf("--out %s already holds %s, which no sweep of probes wrote; choose another directory", dir, e.Name())
		}
	}
	for _, e := range entries {
		if err := removeProbe(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// removeProbe removes the files of a probe, and its directory unless that holds others.
func removeProbe(dir string) error {
	for _, name := range probeFiles {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	_ = os.Remove(dir) // fails if the user has put a file there
	return nil
}
