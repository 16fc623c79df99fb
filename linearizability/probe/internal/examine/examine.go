// Package examine leads each failure of a search to its group. The scripts of an exhaustive probe and the workloads
// of a sweep take the same path:
//
//  1. Explain counts a failure under an earlier finding if its script contains that finding's, and still fails
//     with only those steps. A known finding also needs a replay without those steps, which shows what it hides.
//  2. FollowUp confirms any other failure against the baseline, shrinks it, and adds the result to the findings.
//  3. Leave reports a failure that is not worth shrinking, or for which no time is left.
//
// No failure is dropped. Each ends under a finding, as a failure that the baseline shares, or as undecided.
package examine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"purgelab/linearizability/probe/internal/bugreport"
	"purgelab/linearizability/probe/internal/reproduce"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/run"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// maxSimilar is how many failures are shrunk although an earlier one resembles them. They are worth some time,
// because similar violations may have different causes.
const maxSimilar = 3

// Examiner holds the findings of a search. Its methods are safe for concurrent use, with different failures.
type Examiner struct {
	known []*triage.Known

	mu       sync.Mutex
	findings []*triage.Finding
	causes   []cause
	controls map[string]*control // by script
	// followed counts the follow-ups by the result of similarity.
	followed map[string]int
}

// New returns an examiner that excuses the failures which the known scripts describe.
func New(known []*triage.Known) *Examiner {
	return &Examiner{known: known, controls: map[string]*control{}, followed: map[string]int{}}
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
		if slices.Contains(c.Classes, broker.NodeFailed) && triage.Compare(c.Failure, &triage.Failure{Script: s, Version: version}) != triage.Different {
			c.finding.Skipped++
			return true
		}
	}
	return false
}

// Next follows up the one of some failures that most probably shows another bug. That may settle others too.
func (x *Examiner) Next(ctx context.Context, failures []*Failure) error {
	f, hasCause := x.mostUrgent(failures)
	if hasCause { // the controls of all failures share their batches
		x.Explain(ctx, failures...)
		f, _ = x.mostUrgent(failures)
	}
	if f == nil {
		return nil
	}
	return x.FollowUp(ctx, f)
}

// mostUrgent returns the first of the unsettled failures with the lowest rank, and whether a cause may explain it.
func (x *Examiner) mostUrgent(failures []*Failure) (urgent *Failure, hasCause bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	lowest := 0
	for _, f := range failures {
		if f.settled {
			continue
		}
		if rank := x.rank(f); urgent == nil || cmp.Or(cmp.Compare(rank, lowest), cmp.Compare(f.Number, urgent.Number)) < 0 {
			urgent, lowest = f, rank
		}
	}
	return urgent, urgent != nil && slices.ContainsFunc(x.causes, func(c cause) bool {
		return triage.Compare(c.Failure, urgent.pending[0].Failure) != triage.Different
	})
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

// FollowUp examines a failure until it is settled.
func (x *Examiner) FollowUp(ctx context.Context, f *Failure) error {
	for x.Explain(ctx, f); !f.settled; x.Explain(ctx, f) {
		s := f.pending[0]
		x.mu.Lock()
		key, like := x.similarity(f)
		wanted := x.followed[key] < maxSimilar || like == nil && x.mayBeExcused(f)
		if wanted = wanted && ctx.Err() == nil && s.cause == nil && (!f.Workload || f.ShrinkTimeout > 0 && reproduce.Possible(s.probe, s.violation)); wanted {
			x.followed[key]++
		}
		x.mu.Unlock()
		if !wanted {
			return x.Leave(f)
		}
		var finding *triage.Finding
		err := f.Guard(func() (err error) { finding, err = x.shrink(ctx, f, s); return err })
		if err != nil || ctx.Err() != nil && (finding == nil || !finding.Reproduced()) {
			return errors.Join(run.UnlessInternal(err), x.Leave(f))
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
	return f.writeFiles()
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

// compare repeats p's script on both builds, and replaces the suspects that p has shown by its regressions.
func (x *Examiner) compare(ctx context.Context, f *Failure, p *run.Probe) {
	f.Owner.Say("script %d failed otherwise than on the baseline; repeating it on both builds", f.Number)
	others := f.Others
	if p != f.Probe {
		p, others = p.Copy(), nil // other failures may be reading the control
	}
	from := f.pending[0].probe
	if f.Replays.Compare(ctx, p, others); ctx.Err() != nil {
		return
	}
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
		return other.Reproduced() == finding.Reproduced() && triage.Compare(&other.Failure, &finding.Failure) == triage.Same
	})
	if i >= 0 && !f.Workload {
		s.cause, x.causes = x.findings[i], append(x.causes, cause{s.Failure, x.findings[i]})
		return
	}
	finding.Number, finding.Workload, f.keepsItsOwnFiles = f.Number, f.Workload, true
	for _, k := range finding.Recognize(x.known) {
		x.causes = append(x.causes, cause{&k.Failure, finding})
	}
	s.cause, x.findings = finding, append(x.findings, finding)
	x.causes = append(x.causes, cause{&finding.Failure, finding}, cause{s.Failure, finding})
}

// Leave settles a failure without further replays. It counts under a new finding that it resembles. Otherwise it is
// undecided if it might be excused, and becomes a finding of its own if not.
func (x *Examiner) Leave(f *Failure) error {
	x.mu.Lock()
	if x.explainFailure(f); f.settled {
		x.mu.Unlock()
		return f.writeFiles()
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
	}
	x.settle(f)
	x.mu.Unlock()
	if f.keepsItsOwnFiles && !f.Workload && f.Result.Reproduction == nil {
		return f.Probe.StoreScript(f.Dir, triage.Comments(s.Failure, &result.Reproduction{}), bugreport.WriteFiles)
	}
	if f.Workload && f.ShrinkTimeout == 0 {
		reproduce.ReduceHistory(context.Background(), f.Probe)
	}
	return f.writeFiles()
}

// settle ends the examination of a failure. A known finding does not excuse a failure that is also unclear.
func (x *Examiner) settle(f *Failure) {
	if f.settled {
		return
	}
	if f.settled, f.pending = true, nil; f.Finding != nil && f.Finding.KnownAs != nil && f.Unclear != "" {
		f.Finding = nil
	}
}

// Count counts a settled failure under its finding.
func (x *Examiner) Count(f *Failure) {
	x.mu.Lock()
	defer x.mu.Unlock()
	f.Finding.Count++
}

// writeFiles completes the directory of a failure that has led to a finding, and removes that of any other script.
func (f *Failure) writeFiles() error {
	switch {
	case f.keepsItsOwnFiles:
		return bugreport.WriteFiles(f.Probe)
	case f.Workload || f.Out != f.Dir:
		return nil
	}
	f.Result.Reproduction, f.Result.Further = nil, nil
	return result.Remove(f.Dir)
}
