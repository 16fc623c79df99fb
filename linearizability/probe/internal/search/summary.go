// Package search runs many probes and sums them up. A Sweep runs one random workload for each seed, and
// Exhaustive runs every short script.
package search

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/decide/triage"
	"purgelab/linearizability/probe/internal/examine"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/verdict"
)

// SweepFile holds the SweepResult. Each probe that did not pass has a directory seed-N beside it.
const SweepFile = "probes.json"

// MaxJobs bounds Sweep.Jobs.
const MaxJobs = 64

// SweepResult is the outcome of a sweep, or of an exhaustive probe. In the latter, each script counts as
// a probe, and its number as the seed.
type SweepResult struct {
	Format  int    `json:"format"`
	Target  string `json:"target"`
	Version string `json:"version,omitempty"`
	// Probes counts the probes that reached a verdict, and Passed those that passed.
	Probes int `json:"probes"`
	Passed int `json:"passed"`
	// Baseline is the version of Options.Baseline. Old counts the scripts that fail on it in the same way.
	Baseline  string          `json:"baseline,omitempty"`
	Old       int             `json:"old_failures,omitempty"`
	Groups    []*triage.Group `json:"groups"`
	Undecided []Undecided     `json:"undecided"`
	// Known holds the groups that do not count towards the verdict; see Sweep.Known.
	Known []*triage.Group `json:"known,omitempty"`
	// Scopes says which scripts an exhaustive probe has decided, and Evidence what their right replies show.
	Scopes   []Scope         `json:"scopes,omitempty"`
	Evidence *check.Evidence `json:"evidence,omitempty"`
	// Grid counts those scripts by their removals and faults, and OldFailures describes the ones that count as Old.
	Grid        *Grid        `json:"grid,omitempty"`
	OldFailures []OldFailure `json:"old_groups,omitempty"`
	// CatchUps counts the state transfers that the scripts have forced.
	CatchUps fault.CatchUps `json:"catch_ups,omitzero"`
	// Missing names the scripts that a pass requires and that are not decided. Lacks names what the server does not support.
	Missing []string `json:"missing,omitempty"`
	Lacks   []string `json:"lacks,omitempty"`
	// Shard is set if the probe ran only that part of the scripts, to which Scopes then refer.
	Shard string `json:"shard,omitempty"`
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

// OldFailure stands for the scripts that do one harm at one read, on the baseline too.
type OldFailure struct {
	Class    string `json:"class"`
	Read     string `json:"read,omitempty"`
	Failures int    `json:"failures"`
	// Script is the text of the shortest, and Reason its violation.
	Script string `json:"script"`
	Reason string `json:"reason"`
}

// SeedDir is the directory of one probe of a sweep.
func SeedDir(out string, seed uint64) string { return filepath.Join(out, fmt.Sprintf("seed-%d", seed)) }

// ScriptDir is the directory of one script of an exhaustive probe.
func ScriptDir(out string, number uint64) string {
	return filepath.Join(out, fmt.Sprintf("script-%d", number))
}

// search is the state that both kinds of search have.
type search struct {
	began     time.Time
	timeLimit time.Duration
	examiner  *examine.Examiner
	summary   SweepResult
}

// begin validates the options that all searches have, reads the known scripts, and claims the directory.
func begin(o *config.Config, jobs int, timeLimit time.Duration, names []string) (*search, error) {
	known, err := triage.LoadKnown(names)
	switch {
	case err != nil:
	case jobs < 0 || jobs > MaxJobs:
		err = fmt.Errorf("--jobs must be between 0 and %d, not %d", MaxJobs, jobs)
	case jobs > 1 && o.FaultCommand != "" && !o.Local():
		err = errors.New("--fault-command needs --jobs 1, because each probe must know all the faults that it meets")
	case timeLimit < 0:
		err = errors.New("--time-limit must not be negative")
	case slices.ContainsFunc(known, func(k *triage.Known) bool { return within(o.Out, k.File) }):
		err = fmt.Errorf("--out %s holds scripts of --known, which this run would replace; choose another directory", o.Out)
	default:
		err = claimSweepDirectory(o.Out, o.Force)
	}
	if err != nil {
		return nil, live.Usage(err)
	}
	s := &search{began: time.Now(), timeLimit: timeLimit, examiner: examine.New(known)}
	s.summary = SweepResult{Format: result.Format, Target: o.Target, Out: o.Out, Undecided: []Undecided{}}
	return s, s.save(verdict.Undecided, true)
}

// save writes SweepFile. Its verdict is v, unless the summary shows a worse one.
func (s *search) save(v verdict.Verdict, unfinished bool) error {
	r := &s.summary
	r.Groups, r.Known = s.examiner.Groups()
	r.Interrupted, r.Verdict = unfinished, v
	slices.SortFunc(r.Undecided, func(a, b Undecided) int { return cmp.Compare(a.Seed, b.Seed) })
	switch {
	case len(r.Groups) > 0 || v == verdict.Fail:
		r.Verdict = verdict.Fail
	case len(r.Undecided) > 0 || r.Reason != "" || unfinished:
		r.Verdict = verdict.Undecided
	}
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.Out, SweepFile), append(text, '\n'), 0o644)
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
	page := filepath.Join(dir, result.ReportFile)
	if _, err := os.Lstat(page); err == nil && !swept {
		return fmt.Errorf("--out %s already holds %s, which no sweep of probes wrote; choose another directory", dir, result.ReportFile)
	}
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return !probeDirName.MatchString(e.Name()) })
	for _, e := range entries {
		if _, err := os.Stat(filepath.Join(dir, e.Name(), result.FaultsFile)); !swept || err != nil {
			return fmt.Errorf("--out %s already holds %s, which no sweep of probes wrote; choose another directory", dir, e.Name())
		}
	}
	for _, e := range entries {
		if err := result.Remove(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	if err := os.Remove(page); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// within reports whether a file lies below the directory of one of the probes of the search in out.
func within(out, file string) bool {
	parent, err := os.Stat(out)
	dir, _ := filepath.Abs(file) // after an error, the loop ends at once
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if above, err := os.Stat(filepath.Dir(dir)); err == nil && os.SameFile(parent, above) && probeDirName.MatchString(filepath.Base(dir)) {
			return true
		}
	}
	return false
}
