// Package examine leads each failure of a search to its group. The scripts of an exhaustive probe and the workloads
// of a sweep take the same path:
//
//  1. Explain counts a failure under an earlier finding if its script contains that finding's, and still fails
//     with only those steps. A known finding also needs a replay without those steps, which shows what it hides.
//  2. FollowUp shrinks any other failure, and adds the result to the findings.
//  3. Leave reports a failure that is not worth shrinking, or for which no time is left.
//
// No failure is dropped. Each ends under a finding, or as undecided.
package examine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"purgelab/linearizability/probe/internal/decide/triage"
	"purgelab/linearizability/probe/internal/explain/bugreport"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/reproduce"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// maxSimilar is how many failures are shrunk although an earlier one resembles them. They are worth some time,
// because similar violations may have different causes.
const maxSimilar = 3

// maxFindings is the number of findings beyond which no spare time is spent on their variants.
const maxFindings = 100

// Examiner holds the findings of a search. Its methods are safe for concurrent use, with different failures.
type Examiner struct {
	known []*triage.Known

	mu       sync.Mutex
	findings []*triage.Finding
	causes   []cause
	unseen   []unseen
	controls map[string]*control // by script
	// followed counts the follow-ups by the result of similarity.
	followed map[string]int
}

// unseen is the finding of a known script under which no failure counts yet.
type unseen struct {
	finding *triage.Finding
	known   *triage.Known
}

// New returns an examiner that excuses the failures which the known scripts describe.
func New(known []*triage.Known) *Examiner {
	x := &Examiner{known: known, controls: map[string]*control{}, followed: map[string]int{}}
	for _, k := range known {
		if k.Disk != triage.FUSEOnly { // only a follow-up tries a real file system
			finding := &triage.Finding{Failure: k.Failure, KnownAs: []string{k.File}}
			x.causes, x.unseen = append(x.causes, cause{&k.Failure, finding}), append(x.unseen, unseen{finding, k})
		}
	}
	return x
}

// Groups returns the findings so far.
func (x *Examiner) Groups() (unknown, known []*triage.Group) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return triage.Groups(x.findings, x.known)
}

// StopsNode reports whether a script contains one that makes a node fail, and then counts it as left out. It
// would end every batch that it is in.
func (x *Examiner) StopsNode(s *script.Script, version string) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, c := range x.causes {
		if slices.Contains(c.Classes, broker.NodeFailed) && slices.Contains(x.findings, c.finding) && triage.Compare(c.Failure, &triage.Failure{Script: s, Version: version}) != triage.Different {
			c.finding.Skipped++
			return true
		}
	}
	return false
}

// SkipsCrash reports whether it is pointless to look for the cause of one more failure of a node, and then counts
// the scripts of its batch as left out. That is so if the verdict is fail because of such failures, and they have
// been many, or have needed several topics, as every batch has.
func (x *Examiner) SkipsCrash(scripts int) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	seen := 0
	for _, f := range x.findings {
		if f.KnownAs == nil && slices.Contains(f.Classes, broker.NodeFailed) {
			if seen++; seen > maxSimilar || f.Others != nil {
				f.Skipped += scripts
				return true
			}
		}
	}
	return false
}

// Pick implements decision.Triage for failures that Explain has left open. It passes over those that do one of some harms.
func (x *Examiner) Pick(failures []*Failure, except []broker.Class, spare bool) (best int, mayBeExplained bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	best, lowest := -1, 0
	for i, f := range failures {
		if slices.Contains(except, f.pending[0].Classes[0].Harm()) {
			continue
		}
		rank := x.rank(f)
		if (best < 0 || cmp.Or(cmp.Compare(rank, lowest), cmp.Compare(f.Number, failures[best].Number)) < 0) && x.isWorthShrinking(f, spare) {
			best, lowest = i, rank
		}
	}
	return best, best >= 0 && slices.ContainsFunc(x.causes, func(c cause) bool {
		return triage.Compare(c.Failure, failures[best].pending[0].Failure) != triage.Different
	})
}

// isWorthShrinking reports whether a failure may show another bug, or the verdict may depend on it. A failure of
// several topics takes many replays of a whole batch, so one of its kind is enough. The script of a mere variant is
// only of use to a later run's --known, and so gets only spare time.
func (x *Examiner) isWorthShrinking(f *Failure, spare bool) bool {
	spare = spare && !f.Replays.HasBaseline() && len(x.findings) < maxFindings
	key, like := x.similarity(f)
	if like != nil && like.Others != nil {
		return false
	}
	return x.followed[key] < maxSimilar || spare || like == nil && x.mayBeExcused(f)
}

// rank is 0 for a failure that is unlike all earlier ones, and rises with each similar one that was followed up.
func (x *Examiner) rank(f *Failure) int {
	key, like := x.similarity(f)
	if like == nil {
		return x.followed[key]
	} else if like.Read() != f.pending[0].Read() && !f.Workload {
		return x.followed[key] + 1
	}
	return x.followed[key] + 2
}

// similarity returns a key that similar failures share, and the new finding that f resembles, or nil. The reads
// and the settings of workloads are too varied to say anything.
func (x *Examiner) similarity(f *Failure) (key string, like *triage.Finding) {
	s := f.pending[0]
	for _, finding := range x.findings {
		if finding.KnownAs == nil && (finding.Reproduced() || !f.Workload) && s.Resembles(&finding.Failure) && (like == nil || like.Read() != s.Read() && finding.Read() == s.Read()) {
			like = finding
		}
	}
	switch {
	case like != nil && f.Workload:
		return like.Description(), like
	case like != nil:
		return fmt.Sprint("like ", like.Description(), s.Description()), like
	case f.Workload:
		return string(s.Classes[0].Harm()), nil
	}
	return s.Description(), nil
}

// mayBeExcused reports whether examining a failure could show that it is known, or no regression.
func (x *Examiner) mayBeExcused(f *Failure) bool {
	s := f.pending[0]
	return f.Replays.HasBaseline() && !s.compared || triage.MayBeKnown(x.known, s.Failure)
}

// FollowUp examines a failure until it is settled. spare is set if the search has nothing else to do.
func (x *Examiner) FollowUp(ctx context.Context, f *Failure, spare bool) error {
	for x.Explain(ctx, f); !f.settled; x.Explain(ctx, f) {
		s := f.pending[0]
		x.mu.Lock()
		key, _ := x.similarity(f)
		wanted := x.isWorthShrinking(f, spare) && ctx.Err() == nil && s.cause == nil
		if wanted = wanted && (!f.Workload || f.ShrinkTimeout > 0 && reproduce.Possible(s.probe, s.violation)); wanted {
			x.followed[key]++
		}
		x.mu.Unlock()
		if !wanted {
			x.Leave(f)
			return nil
		}
		var finding *triage.Finding
		err := f.Guard(func() (err error) { finding, err = x.shrink(ctx, f, s); return err })
		if err != nil || ctx.Err() != nil && (finding == nil || !finding.Reproduced()) {
			x.Leave(f)
			return live.UnlessInternal(err)
		}
		x.mu.Lock()
		if finding != nil {
			x.add(f, s, finding)
		}
		if finding == nil || s.cause.KnownAs != nil { // that says nothing about the next similar failure
			x.followed[key]--
		}
		x.mu.Unlock()
	}
	return nil
}

// shrink returns the finding of a suspect. If the comparison with the baseline changes the failure's suspects
// instead, it returns nil.
func (x *Examiner) shrink(ctx context.Context, f *Failure, s *suspect) (*triage.Finding, error) {
	if f.Replays.HasBaseline() && !s.compared {
		x.compare(ctx, f, s.probe)
		return nil, nil
	}
	if err := f.Store(f.Dir); err != nil {
		return nil, err
	}
	if f.Workload {
		if f.Result.Reproduction == nil {
			reproduce.ReduceHistory(ctx, f.Probe)
		}
		return f.Replays.Shrink(ctx, f.Probe, s.Script, s.cited, s.violation)
	}
	f.Owner.Say("script %d failed; replaying it alone: %s", f.Number, s.violation.Reason)
	suspect := reproduce.Suspect{Script: s.Script, Violation: s.violation, Probe: s.probe, Guesses: x.guesses(s)}
	if s.probe == f.Probe {
		suspect.Others = f.Others
	}
	return f.Replays.Trim(ctx, f.Probe, suspect)
}

// compare repeats the script of a control on both builds, and replaces the suspects that it has shown by its regressions.
func (x *Examiner) compare(ctx context.Context, f *Failure, from *live.Probe) {
	p := f.Replays.Regressions(ctx, from)
	x.mu.Lock()
	defer x.mu.Unlock()
	f.pending = slices.DeleteFunc(f.pending, func(s *suspect) bool { return s.probe == from })
	switch p.Result.Verdict {
	case verdict.Undecided:
		f.Unclear = p.Result.Reason
	case verdict.Fail:
		regressions := f.suspects(p)
		for _, s := range regressions {
			s.compared = true
		}
		f.pending = append(regressions, f.pending...)
	}
}

// add makes a finding the cause of the suspect that was shrunk to it. The script may be one that an earlier
// failure has led to. Each seed of a sweep is listed, so it keeps its own finding.
func (x *Examiner) add(f *Failure, s *suspect, finding *triage.Finding) {
	i := slices.IndexFunc(x.findings, func(other *triage.Finding) bool {
		return other.Reproduction != nil && other.Reproduced() == finding.Reproduced() && triage.Compare(&other.Failure, &finding.Failure) == triage.Same
	})
	if i >= 0 && !f.Workload {
		s.cause, x.causes = x.findings[i], append(x.causes, cause{s.Failure, x.findings[i]})
		return
	}
	finding.Number, finding.Workload, f.keepsItsOwnFiles = f.Number, f.Workload, true
	finding.Recognize(x.known)
	s.cause, x.findings = finding, append(x.findings, finding)
	x.causes = append(x.causes, cause{&finding.Failure, finding}, cause{s.Failure, finding})
}

// Leave settles a failure without further replays. It counts under a new finding that it resembles. Otherwise it is
// undecided if it might be excused, and becomes a finding of its own if not.
func (x *Examiner) Leave(f *Failure) {
	x.mu.Lock()
	if x.explainFailure(f); f.settled {
		x.mu.Unlock()
		return
	}
	s := f.pending[0]
	_, like := x.similarity(f)
	switch f.Shrunk = false; {
	case s.cause != nil:
		f.Unclear = fmt.Sprintf("%s; that is known as %s, but no replay without its cause was decided, so it may hide another failure", s.violation.Reason, s.cause.KnownAs[0])
	case like != nil && !f.Workload:
		f.Finding = like
	case like == nil && x.mayBeExcused(f) && (!f.Workload || f.ShrinkTimeout > 0):
		f.Unclear = s.violation.Reason + "; the probe ended before it could tell whether that failure is new"
	default:
		f.Finding = &triage.Finding{Failure: *s.Failure, Number: f.Number, Reason: s.violation.Reason, Workload: f.Workload}
		f.keepsItsOwnFiles, x.findings = true, append(x.findings, f.Finding)
		if !f.Workload {
			f.scriptFile = triage.Comments(s.Failure, &result.Reproduction{}) + s.probe.Script.String()
		}
	}
	x.settle(f)
	x.mu.Unlock()
	if f.Workload && f.ShrinkTimeout == 0 {
		reproduce.ReduceHistory(context.Background(), f.Probe)
	}
}

// settle ends the examination of a failure. A known finding does not excuse a failure that is also unclear.
func (x *Examiner) settle(f *Failure) {
	if f.settled {
		return
	}
	if f.settled, f.pending = true, nil; f.Finding != nil && f.Finding.KnownAs != nil && f.Unclear != "" {
		f.Finding = nil
	}
	x.see(f)
}

// Count counts a settled failure under its finding.
func (x *Examiner) Count(f *Failure) {
	x.mu.Lock()
	defer x.mu.Unlock()
	f.Finding.Count++
}

// WriteFiles completes the directory of a settled script that has led to a finding, and removes that of any other.
func (f *Failure) WriteFiles() error {
	switch {
	case f.keepsItsOwnFiles:
		return f.StoreScript(f.Dir, f.scriptFile, bugreport.WriteFiles)
	case f.Out != f.Dir:
		return nil
	}
	f.Result.Reproduction, f.Result.Further = nil, nil
	return result.Remove(f.Dir)
}
