// Package search runs many probes through the stages plan, play, decide and explain, and summarizes their results.
// A Sweep runs one random workload for each seed, and Exhaustive runs every short script.
package search

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"purgelab/internal/output"
	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/decide"
	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/explain"
	"purgelab/linearizability/probe/internal/explain/group"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
)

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
	Baseline  string         `json:"baseline,omitempty"`
	Old       int            `json:"old_failures,omitempty"`
	Groups    []*group.Group `json:"groups"`
	Undecided []Undecided    `json:"undecided"`
	// Known holds the groups that do not count towards the verdict; see Sweep.Known.
	Known []*group.Group `json:"known,omitempty"`
	// Scopes says which scripts an exhaustive probe has decided, and Evidence how many messages and purges they have verified.
	Scopes   []Scope         `json:"scopes,omitempty"`
	Evidence *check.Evidence `json:"evidence,omitempty"`
	// Grid counts those scripts by their removals and faults, and OldFailures describes the ones that count as Old.
	Grid        *Grid        `json:"grid,omitempty"`
	OldFailures []OldFailure `json:"old_groups,omitempty"`
	// RaceErrors counts, by their text, the errors that requests have got during a race.
	RaceErrors map[string]int `json:"race_errors,omitempty"`
	// Hangs counts, by their text, the timeouts of requests between a failed call and the node's restart.
	Hangs map[string]int `json:"hangs,omitempty"`
	// CatchUps counts the state transfers that the scripts have forced.
	CatchUps fault.CatchUps `json:"catch_ups,omitzero"`
	// Missing names the scripts that a pass requires and that are not decided. Lacks names what the server does not support.
	Missing []string `json:"missing,omitempty"`
	Lacks   []string `json:"lacks,omitempty"`
	// Assumed holds the flags that the search has added, because the server deviated from Kafka in the protocol cases.
	Assumed []string `json:"assumed,omitempty"`
	// Shard is set if the probe ran only that part of the scripts, to which Scopes then refer.
	Shard string `json:"shard,omitempty"`
	// Reason says why the verdict is undecided, if no element of Undecided does. ReasonName is its kind.
	Reason     string         `json:"reason,omitempty"`
	ReasonName undecided.Name `json:"reason_name,omitempty"`
	// Interrupted is set if the sweep ended before its last seed and before its time limit.
	Interrupted bool            `json:"interrupted,omitempty"`
	Verdict     verdict.Verdict `json:"verdict"`
	Warnings    []string        `json:"warnings,omitempty"`
	Out         string          `json:"out"`
	// Logs has a directory with the logs of each directory in Out.
	Logs string `json:"logs,omitempty"`
}

// Undecided is a probe without a verdict.
type Undecided struct {
	Seed       uint64         `json:"seed"`
	Reason     string         `json:"reason"`
	ReasonName undecided.Name `json:"reason_name"`
	// Similar counts the later undecided scripts of an exhaustive probe that contain this one.
	Similar int `json:"similar,omitempty"`
}

func newUndecided(seed uint64, reason *undecided.Reason) Undecided {
	return Undecided{Seed: seed, Reason: reason.String(), ReasonName: reason.Name()}
}

// OldFailure groups the scripts that also fail on the baseline, with the same class of violation at the same kind of read.
type OldFailure struct {
	Class    string `json:"class"`
	Read     string `json:"read,omitempty"`
	Failures int    `json:"failures"`
	// Script is the text of the shortest of those scripts, and Reason its violation.
	Script string `json:"script"`
	Reason string `json:"reason"`
}

// search is the state that both kinds of search have.
type search struct {
	began      time.Time
	timeLimit  time.Duration
	precedents *decide.Precedents
	explainer  *explain.Explainer
	premise    Premise

	mu      sync.Mutex // guards the remaining fields
	tally   outcome.Tally
	summary SweepResult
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
	case slices.ContainsFunc(known, func(k *triage.Known) bool { return result.Within(o.Out, k.File) }):
		err = fmt.Errorf("--out %s holds scripts of --known, which this run would replace; choose another directory", o.Out)
	default:
		err = result.ClaimSearch(o.Out, o.Force)
	}
	if err != nil {
		return nil, play.Usage(err)
	}
	s := &search{began: time.Now(), timeLimit: timeLimit, precedents: decide.NewPrecedents(known), explainer: explain.New(known)}
	s.summary = SweepResult{Format: result.Format, Target: o.Target, Out: o.Out, Logs: o.LogsRoot(), Undecided: []Undecided{}}
	return s, s.save(outcome.Basis{Interrupted: true})
}

// save writes result.SearchFile, with the verdict so far.
func (s *search) save(b outcome.Basis) error {
	r := &s.summary
	r.Groups, r.Known = s.explainer.Groups()
	r.Probes, r.Passed, r.Old, r.Interrupted = s.tally.Ran(), s.tally[outcome.Passed], s.tally[outcome.Old], b.Interrupted
	v, reason := s.tally.Verdict(b)
	r.Verdict, r.Reason, r.ReasonName = v, reason.String(), reason.Name()
	slices.SortFunc(r.Undecided, func(a, b Undecided) int { return cmp.Compare(a.Seed, b.Seed) })
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return output.WriteFile(filepath.Join(r.Out, result.SearchFile), append(text, '\n'))
}
