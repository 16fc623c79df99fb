// Package explain is the last stage of a search: it shrinks the scripts that have failed, groups them, and writes their
// reports. It receives outcomes and returns none, so neither its results nor its early end can change a verdict.
//
// A failure counts under a finding from the start: under one that it resembles, or else under its own. Replays then
// improve on that, for as long as the search has time.
package explain

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"

	"purgelab/internal/output"
	"purgelab/linearizability/probe/internal/decide/reduce"
	"purgelab/linearizability/probe/internal/explain/bugreport"
	"purgelab/linearizability/probe/internal/explain/group"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script/source"
	"purgelab/linearizability/probe/internal/triage"
)

// maxSimilar is how many failures are shrunk although an earlier one resembles them. They are worth some time,
// because similar violations may have different causes.
const maxSimilar = 3

// Explainer holds the findings of a search or a sweep. Its methods are safe for concurrent use.
type Explainer struct {
	known []*triage.Known
	// trackRecord is read when the first group needs it.
	trackRecord func() []*triage.Known

	mu       sync.Mutex
	findings []*group.Finding
	// followed counts the failures of each kind, and of each class, that have been shrunk.
	followed map[string]int
	// candidates counts, by harm, the workloads that are being shrunk and resemble no reproduced finding. settled
	// signals the end of each.
	candidates map[string]int
	settled    *sync.Cond
}

// New returns an explainer for a search with some known scripts.
func New(known []*triage.Known) *Explainer {
	x := &Explainer{known: known, followed: map[string]int{}, candidates: map[string]int{}, trackRecord: sync.OnceValue(func() []*triage.Known {
		scripts, _ := triage.LoadKnown([]string{source.TrackRecord}) // they are part of the program
		return scripts
	})}
	x.settled = sync.NewCond(&x.mu)
	return x
}

// Groups returns the findings so far.
func (x *Explainer) Groups() (unknown, known []*group.Group) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return group.Of(x.findings, x.known)
}

// like returns the new finding that a failure resembles most, or nil. The caller holds the lock.
func (x *Explainer) like(f *triage.Failure) (best *group.Finding) {
	score := func(finding *group.Finding) (n int) {
		if finding.Reproduced() {
			n += 2
		}
		if finding.Read() == f.Read() {
			n++
		}
		return n
	}
	for _, finding := range x.findings {
		if finding.KnownAs == nil && f.Resembles(&finding.Failure) && (best == nil || score(finding) > score(best)) {
			best = finding
		}
	}
	return best
}

// recorded returns the scripts of the track record that have a failure's steps, or else its race.
func (x *Explainer) recorded(f *triage.Failure) []*triage.Known {
	if same := triage.Recognize(x.trackRecord(), f); same != nil {
		return same
	}
	return slices.DeleteFunc(slices.Clone(x.trackRecord()), func(k *triage.Known) bool { return !k.SharesRace(f) })
}

func files(known []*triage.Known) (names []string) {
	for _, k := range known {
		names = append(names, k.File)
	}
	return names
}

// write adds a shrunk script to the result and the files of a directory, and returns its finding.
func (x *Explainer) write(d *bugreport.Directory, s *reduce.Suspect, shrunk *reduce.Shrunk) (*group.Finding, error) {
	r, dir := result.Reproducing(shrunk.Steps), d.Out
	r.Reproduced, r.Replays, r.DiskReplay = shrunk.Reproduced, shrunk.Replays, shrunk.DiskReplay
	if d.Result.Reproduction == nil {
		d.Result.Reproduction, d.Result.DiskReplay = r, r.DiskReplay
		d.Result.Title, d.Result.BugReport = "", ""
	} else {
		d.Result.Further = append(d.Result.Further, r)
		dir = filepath.Join(dir, result.FurtherDir, strconv.Itoa(len(d.Result.Further)))
	}
	if shrunk.Warning != "" {
		d.Warn("%s", shrunk.Warning)
	}
	r.Script = filepath.Join(dir, result.ScriptFile)
	r.Command, r.Read = d.ReplayCommand(shrunk.Steps, r.Script), shrunk.Read()
	r.Class, r.Also = triage.Names(shrunk.Classes)

	v, shown := s.Violation, d
	if shrunk.Run != nil {
		v = triage.Worst(shrunk.Run.Result.Violations)
		if old := d.Result.Baseline; old != nil && old.Comparison != "" {
			v.Reason += "; before the script was shrunk, " + old.Comparison
		} else if s.Precedent != nil {
			v.Reason += s.Precedent.Note()
		}
	}
	f := &group.Finding{Failure: *shrunk.Failure, Reproduction: r, Reason: v.Reason, Recorded: x.recorded(shrunk.Failure)}
	if s.Run.InSearch {
		f.Run = cmp.Or(shrunk.Run, s.Run)
	}
	err := errors.Join(os.MkdirAll(dir, 0o755), output.WriteFile(r.Script, []byte(triage.Comments(&f.Failure, r)+shrunk.Steps.String())))
	if run := cmp.Or(shrunk.Run, s.Run); err == nil && (shrunk.Run != nil || run.History != d.History) {
		shown, err = bugreport.Create(filepath.Join(dir, result.ReplayDir), run, cmp.Or(d.Owner, d.Output))
	}
	if err != nil {
		return f, err
	}
	return f, play.UnlessInternal(d.Guard(func() error { return bugreport.WriteReproduction(dir, shown, v, r) }))
}
