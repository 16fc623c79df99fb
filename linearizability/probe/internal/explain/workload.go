package explain

import (
	"context"
	"slices"

	"purgelab/linearizability/probe/internal/decide"
	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/decide/reduce"
	"purgelab/linearizability/probe/internal/explain/bugreport"
	"purgelab/linearizability/probe/internal/explain/group"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
)

// Workload completes the output directory of a probe that is no part of an exhaustive one, and adds its failure to
// the findings. It returns the probe's result.
func (x *Explainer) Workload(ctx context.Context, r *reduce.Reducer, o decide.Outcome) (*result.Result, error) {
	d := bugreport.Open(o.Run, r.Output)
	switch own := d.Result; o.Status {
	case outcome.Old:
		own.Conclude(o.Verdict(), o.Reason)
		own.Violations = nil
	case outcome.Undecided:
		own.Conclude(o.Verdict(), o.Reason)
	case outcome.Known, outcome.Failed:
		if err := play.UnlessInternal(d.Guard(func() error { return x.addWorkload(ctx, r, d, o) })); err != nil {
			return nil, err
		}
	}
	return d.Result, bugreport.WriteFiles(d)
}

func (x *Explainer) addWorkload(ctx context.Context, r *reduce.Reducer, d *bugreport.Directory, o decide.Outcome) (err error) {
	// The last finding counts. Until a script is written, its finding has the whole workload.
	matches := o.Known
	if o.New != nil {
		matches = append(slices.Clip(matches), decide.Match{Suspect: o.New})
	}
	findings := make([]*group.Finding, len(matches))
	for i, m := range matches {
		findings[i] = &group.Finding{Failure: *m.Failure, Reason: m.Violation.Reason}
	}
	var wanted, candidate bool
	if o.New != nil && o.New.Shrunk == nil && r.CanShrink(o.New) && ctx.Err() == nil {
		wanted, candidate = x.follows(o.New)
	}
	defer func() {
		for i, f := range findings {
			f.Number, f.Workload, f.KnownAs = d.Seed, true, files(matches[i].As)
		}
		findings[len(findings)-1].Count = 1
		x.mu.Lock()
		defer x.mu.Unlock()
		x.findings = append(x.findings, findings...)
		if candidate {
			x.settle(o.New, findings[len(findings)-1])
		}
	}()

	if wanted || matches[0].Shrunk != nil || r.ShrinkTimeout == 0 {
		reduceHistory(ctx, d)
	}
	if r.ShrinkTimeout == 0 && d.Script != nil && matches[0].HasScript() {
		d.Result.DiskReplay = r.OnRealDisk(ctx, d.Script, d.Result.Faults)
	}
	for i := 0; i < len(matches) && err == nil; i++ {
		shrunk := matches[i].Shrunk
		if shrunk == nil && wanted {
			err, shrunk = bugreport.WriteFiles(d), r.Shrink(ctx, ctx, o.New) // shrinking may take minutes
		}
		if shrunk != nil && err == nil {
			findings[i], err = x.write(d, matches[i].Suspect, shrunk)
		}
	}
	return err
}

// follows reports whether a workload is worth shrinking, and then counts it. One that resembles a reproduced finding
// counts under that finding. Any other is a candidate for a new bug, and counts under its harm, because the reads and
// the settings of workloads are too varied to say anything. The caller must call settle for a candidate.
//
// If the candidates of a harm are at their limit, follows waits for their results, which may explain this one.
func (x *Explainer) follows(s *reduce.Suspect) (wanted, candidate bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for harm := string(s.Harm()); ; {
		if like := x.like(s.Failure); like != nil && like.Reproduced() {
			x.followed[like.Description()]++
			return x.followed[like.Description()] <= maxSimilar, false
		}
		if x.followed[harm]+x.candidates[harm] < maxSimilar {
			x.candidates[harm]++
			return true, true
		}
		if x.candidates[harm] == 0 {
			return false, false
		}
		x.settled.Wait()
	}
}

// settle records the finding of a candidate. Only one that no replay has reproduced keeps counting under its harm, so
// that a bug does not prevent the shrinking of another with the same harm. The caller holds the lock.
func (x *Explainer) settle(s *reduce.Suspect, f *group.Finding) {
	harm := string(s.Harm())
	x.candidates[harm]--
	if !f.Reproduced() {
		x.followed[harm]++
	}
	x.settled.Broadcast()
}
