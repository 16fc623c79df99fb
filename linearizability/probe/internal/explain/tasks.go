package explain

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"purgelab/linearizability/probe/internal/decide/baseline"
	"purgelab/linearizability/probe/internal/decide/reduce"
	"purgelab/linearizability/probe/internal/explain/bugreport"
	"purgelab/linearizability/probe/internal/explain/group"
	"purgelab/linearizability/probe/internal/triage"
)

// Task improves the findings by replays. It begins no further shrinking once limited has ended, and returns at once when ctx
// ends.
type Task func(ctx, limited context.Context) error

// Time says how much time a search has for tasks.
type Time int

const (
	// NoTime allows only the reports of scripts that are shrunk already.
	NoTime Time = iota
	SomeTime
	// SpareTime also allows mere variants, whose scripts are only of use to a later run's --known.
	SpareTime
)

// Next returns the most useful task, or nil. The caller must run it.
func (x *Scripts) Next(left Time) Task {
	x.mu.Lock()
	defer x.mu.Unlock()
	var worthy, untested []*failed
	underWay := map[string]bool{}
	for _, f := range x.open {
		underWay[f.family] = underWay[f.family] || f.shrinking
	}
	spare := left == SpareTime && x.reducer.Baseline == "" && len(x.findings) < maxFindings
	for _, f := range x.open {
		if underWay[f.family] || left == NoTime && f.New.Shrunk == nil {
			continue
		}
		if f.tested < len(x.causes) && f.New.Shrunk == nil {
			untested = append(untested, f)
		}
		// A failure of several topics takes many replays of a whole batch, so one of its kind is enough.
		if f.leads() || f.New.Shrunk != nil || f.finding.Others == nil && (spare || x.followed[f.kind] < maxSimilar) {
			worthy = append(worthy, f)
		}
	}
	slices.SortStableFunc(worthy, func(a, b *failed) int {
		return cmp.Or(x.rank(a)-x.rank(b), a.New.Harm().Rank()-b.New.Harm().Rank(), cmp.Compare(a.number, b.number))
	})
	if len(untested) > 0 && (worthy == nil || x.rank(worthy[0]) > 0 && slices.Contains(untested, worthy[0])) {
		return x.attribution(untested)
	} else if worthy == nil {
		return nil
	}
	return x.shrinking(x.withCompanions(worthy))
}

// withCompanions returns the first failure. If it can share its replays, the first such failure of each other family follows.
func (x *Scripts) withCompanions(worthy []*failed) []*failed {
	shares := func(f *failed) bool { return f.New.Shrunk == nil && x.reducer.SharesReplays(f.New) }
	chosen := []*failed{worthy[0]}
	for _, f := range worthy[1:] {
		if shares(chosen[0]) && shares(f) && !slices.ContainsFunc(chosen, func(other *failed) bool { return other.family == f.family }) {
			chosen = append(chosen, f)
		}
	}
	return chosen
}

// shrinking returns the task that shrinks the result of withCompanions, and writes the reports.
func (x *Scripts) shrinking(failures []*failed) Task {
	var suspects []*reduce.Suspect
	for _, f := range failures {
		f.shrinking, suspects = true, append(suspects, f.New)
		x.followed[f.kind]++
		x.followed[string(f.New.Classes[0])]++
	}
	return func(ctx, limited context.Context) (err error) {
		shrunk := []*reduce.Shrunk{suspects[0].Shrunk}
		if shrunk[0] == nil {
			shrunk = x.reducer.ShrinkEach(ctx, limited, suspects)
		}
		for i, f := range failures {
			err = errors.Join(err, x.addShrunk(f, shrunk[i], limited.Err() != nil))
		}
		return err
	}
}

// rank is at most 0 for a failure that is unlike all earlier ones, and rises with each similar one that was shrunk.
func (x *Scripts) rank(f *failed) int {
	switch {
	case f.New.Shrunk != nil:
		return -2
	case f.leads() && x.followed[string(f.New.Classes[0])] == 0: // each class gets a script before any gets a second
		return -1
	case f.leads():
		return 0
	case f.finding.Read() != f.New.Read():
		return x.followed[f.kind] + 1
	}
	return x.followed[f.kind] + 2
}

// attribution returns the task that counts each failure under a finding if its script contains that finding's, and
// still fails with only those steps.
func (x *Scripts) attribution(failures []*failed) Task {
	causes := x.causes
	for _, f := range failures {
		f.shrinking = true
	}
	return func(_, limited context.Context) error {
		found := map[*failed]*group.Finding{}
		x.reducer.WithControls(limited, func(controls *reduce.Controls) {
			for _, f := range failures {
				if found[f] == nil {
					found[f] = findingOf(f.New, causes[f.tested:], controls)
				}
			}
		})
		x.mu.Lock()
		defer x.mu.Unlock()
		for _, f := range failures {
			if f.shrinking, f.tested = false, len(causes); found[f] != nil {
				x.close(f, found[f])
			}
		}
		return x.placeOpen()
	}
}

func findingOf(s *reduce.Suspect, causes []cause, controls *reduce.Controls) *group.Finding {
	for _, c := range causes {
		relation := triage.Compare(c.Failure, s.Failure)
		if relation == triage.Different {
			continue
		}
		// No control can confirm a cause that seldom fails, or one that ends its batch.
		if relation == triage.Same || !c.finding.Reproduced() || c.finding.Attempts > 1 || baseline.OfEnding(s.Harm()) {
			return c.finding
		}
		switch controls.FailsWithOnly(s.Failure, c.Failure) {
		case reduce.Yes:
			return c.finding
		case reduce.Pending:
			return nil
		}
	}
	return nil
}

// addShrunk takes the result of shrinking a failure, which is nil after an internal error. hurried is set if the
// search has cut that short.
func (x *Scripts) addShrunk(f *failed, shrunk *reduce.Shrunk, hurried bool) (err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if f.shrinking = false; shrunk == nil || hurried && shrunk.Reproduced == 0 {
		x.close(f, f.finding)
		return nil
	}
	finding := f.finding
	same := slices.IndexFunc(x.findings, func(other *group.Finding) bool {
		return other.Reproduction != nil && other.Reproduced() == (shrunk.Reproduced > 0) && triage.Compare(&other.Failure, shrunk.Failure) == triage.Same
	})
	switch {
	case same >= 0:
		finding = x.findings[same]
	case f.New.Precedent != nil && !f.leads() && (shrunk.Reproduced < shrunk.Replays || triage.Recognize(x.known, shrunk.Failure) != nil):
		// Its script may be that of an old or a known bug, so it gets no report.
		x.close(f, finding)
		return nil
	default:
		if err = x.store(f); err != nil {
			return err
		}
		finding, err = x.write(f.dir, f.New, shrunk)
		finding.Number, x.findings = f.number, append(x.findings, finding)
		x.causes, err = append(x.causes, cause{shrunk.Failure, finding}), errors.Join(err, bugreport.WriteFiles(f.dir))
	}
	x.causes = append(x.causes, cause{f.New.Failure, finding})
	x.close(f, finding)
	return errors.Join(err, x.placeOpen())
}

// close gives a failure its final finding. If it has led another, the failures under that one follow it.
func (x *Scripts) close(f *failed, finding *group.Finding) {
	if from := f.finding; f.leads() && from != finding {
		for _, other := range x.failures {
			if other.finding == from {
				x.move(other, finding)
			}
		}
	}
	x.move(f, finding)
	x.open = slices.DeleteFunc(x.open, func(other *failed) bool { return other == f })
}

// placeOpen places the open failures again after the findings have changed.
func (x *Scripts) placeOpen() (err error) {
	for _, f := range x.open {
		err = errors.Join(err, x.place(f))
	}
	return err
}
