package probe

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script/source"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
)

// Replays replays several scripts, one after the other, each as Run does. Each script gets a directory
// of its name below Options.Out. Options.Replay is not used.
type Replays struct {
	Options
	// Scripts names script files, directories that hold them, scripts of the track record, or TrackRecord.
	Scripts []string
	// Finished, if not nil, receives the result of each script.
	Finished func(*Replayed)
}

// ReplaysResult is the outcome of Replays.
type ReplaysResult struct {
	Format  int         `json:"format"`
	Target  string      `json:"target"`
	Scripts []*Replayed `json:"scripts"`
	// Skipped lists the scripts of a directory that are for another target.
	Skipped []SkippedScript `json:"skipped"`
	// Verdict is the worst verdict of Scripts.
	Verdict verdict.Verdict `json:"verdict"`
	Out     string          `json:"out"`
}

// Replayed is the result of one script. A script that the options or the broker do not allow is undecided.
type Replayed struct {
	// Script is the script's path, or its name in the track record. Name is unique among the results.
	Script  string        `json:"script"`
	Name    string        `json:"name"`
	Elapsed time.Duration `json:"-"`
	*Result
}

// SkippedScript is a script that was not replayed because it is for another target.
type SkippedScript struct {
	Script string `json:"script"`
	Target string `json:"target"`
}

// NamesOneScript reports whether the value of Options.Replay can be name. Other names need Replays.
func NamesOneScript(name string) bool {
	_, several, _ := source.Find(name) // Run and Replays.Run report the error
	return !several
}

// pendingReplay is a script that Replays has yet to run. It has either a configuration, or the error that rules one out.
type pendingReplay struct {
	*Replayed
	config config.Config
	err    error
}

// Run replays the scripts. Those that have not run when ctx ends are undecided.
func (w *Replays) Run(ctx context.Context) (*ReplaysResult, error) {
	r := &ReplaysResult{Format: result.Format, Target: w.Target, Skipped: []SkippedScript{}, Verdict: verdict.Pass, Out: w.Out}
	pending, err := w.prepare(r)
	if err != nil {
		return nil, play.Usage(err)
	}
	for _, next := range pending {
		begin := time.Now()
		if next.err == nil && ctx.Err() != nil {
			next.err = undecided.Interrupted.Because("interrupted")
		}
		if next.err == nil {
			next.Result, next.err = runAttempts(ctx, next.config)
		}
		if next.err != nil {
			next.Result = &Result{Format: result.Format, Target: w.Target, Faults: []Fault{}}
			next.Conclude(verdict.Undecided, undecided.NameOf(next.err, undecided.ProbeIncomplete).Because("%v", next.err))
		}
		next.Elapsed = time.Since(begin)
		r.Scripts, r.Verdict = append(r.Scripts, next.Replayed), verdict.Worst(r.Verdict, next.Verdict)
		if w.Finished != nil {
			w.Finished(next.Replayed)
		}
	}
	return r, nil
}

// prepare reads all scripts and claims their directories, so that a mistake is reported before any replay.
func (w *Replays) prepare(r *ReplaysResult) (pending []pendingReplay, err error) {
	sources, err := w.selectScripts(r)
	if err != nil {
		return nil, err
	}
	taken, runnable, shared := map[string]bool{}, false, config.WithPrivateLogs(w.Options)
	for _, s := range sources {
		name := s.Name
		for n := 2; taken[strings.ToLower(name)] || !filepath.IsLocal(name) || name == "."; n++ {
			name = fmt.Sprintf("%s-%d", s.Name, n)
		}
		taken[strings.ToLower(name)] = true
		o := shared
		if o.Replay = s.File; o.Out != "" {
			o.Out = filepath.Join(w.Out, name)
		}
		c, err := config.NewReplay(o, &s)
		pending, runnable = append(pending, pendingReplay{&Replayed{Script: s.File, Name: name}, c, err}), runnable || err == nil
	}
	if !runnable {
		return nil, pending[0].err
	}
	for i, next := range pending {
		if next.err != nil {
			continue
		}
		if err := next.config.Claim(w.Force); err != nil {
			return nil, err
		}
		pending[i].config.Force = true
	}
	return pending, nil
}

// selectScripts returns the scripts to replay, of which there is at least one. It adds the others to r.Skipped.
func (w *Replays) selectScripts(r *ReplaysResult) (selected []source.Script, err error) {
	if _, err := config.TargetOf(w.Options); err != nil {
		return nil, err
	}
	for _, name := range w.Scripts {
		sources, several, err := source.Find(name)
		if err != nil {
			return nil, fmt.Errorf("--replay: %w", err)
		}
		for _, s := range sources {
			switch err := s.CheckTarget(w.Target); {
			case err == nil:
				selected = append(selected, s)
			case several:
				r.Skipped = append(r.Skipped, SkippedScript{s.File, s.Target})
			default:
				return nil, err
			}
		}
	}
	if len(selected) == 0 {
		return nil, fmt.Errorf("--replay: %s holds no script for the target %s; the name of a script ends in %s", strings.Join(w.Scripts, ", "), w.Target, source.Extension)
	}
	return selected, nil
}
