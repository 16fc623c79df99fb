// Package play runs the cases of a suite with their faults, and gives the verdict.
//
// Read the files in this order: faults.go defines the faults, target.go lists where they fall in a case, schedule.go
// orders those of all cases, search.go makes their runs, run.go follows one run, check.go has its replies and views
// judged, and outcome.go sums up the results. fillcases.go chooses the cases that also run on a filling,
// segmentcases.go adds those on several segments, and fulldisk.go those on a full disk. known.go compares failures with
// the user's list.
package play

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/fill"
	"purgelab/traces/vectors/driver/inject"
)

// maxUndecided is the number of cases that end without a verdict, as after a timeout, after which no further run begins.
const maxUndecided = 3

// firstCases is the number of cases that run before a segment is filled. They show most threads that the filling must wait for.
const firstCases = 12

// A schedule orders the runs of all cases, so that the most different faults come first.
//
// It works in rounds. The first ones run each case without faults at calls, which yields its targets. Each later one takes
// the first target of each class that has had none, and the last takes the rest. The targets of a round are chosen before
// it begins, and those of one case run in order, so the result does not depend on the number of adapters.
type schedule struct {
	workers  []*Rerunner
	declared client.Declaration
	options  Options
	cases    []Case
	results  []*caseResult
	observe  Observer

	fill.Examination
	// fewSegments is the log with three segments, and segmentLogs holds that of each case on segments, by its number.
	fewSegments *fill.Segments
	segmentLogs [segmentCases + 1]*fill.Segments
	// onSmallSegments holds the runners of planSmallSegments.
	onSmallSegments []*caseRunner
	// keepsNeighbours is set once classes have been covered that name the neighbours of a call. See neighbourhood.
	keepsNeighbours bool
	// classesCovered is set once every class has had its faults, and finished once no target is left.
	classesCovered, finished bool

	round     int
	undecided atomic.Int64
	failed    atomic.Bool // a new failure has ended the run; see Options.FailFast
}

var errStopped = errors.New("a failure or undecided cases have ended the runs")

// An Observer gets copies of the failures that are not waived, the plainest first, as soon as a round has found them. It
// may repeat their runs until it returns. Several goroutines call it.
type Observer func(ctx context.Context, rerunner *Rerunner, failures []Failure, round int)

// Run runs the cases of one suite, each on whichever of the injectors is free. The outcome does not depend on their
// number, unless the run ends early. If ctx ends, Run returns the outcome so far. The Rerunner can repeat its failures.
func Run(ctx context.Context, injectors []inject.Injector, declared client.Declaration, cases []Case, o Options, observe Observer) (Outcome, *Rerunner, error) {
	cases = slices.Clone(cases)
	if slices.ContainsFunc(cases, Case.isOnAFullDisk) {
		o.FullDisk = true
	} else if o.FullDisk {
		cases = append(cases, casesOnAFullDisk(cases[0].Suite, declared)...)
	}
	s := newSchedule(injectors, declared, cases, o, observe)
	err := s.run(ctx)
	interrupted := ctx.Err() != nil
	if err != nil && !interrupted {
		return Outcome{}, nil, err
	}
	return *newOutcome(s, interrupted), s.workers[0], nil
}

func newSchedule(injectors []inject.Injector, declared client.Declaration, cases []Case, o Options, observe Observer) *schedule {
	s := &schedule{declared: declared, options: o, cases: cases, observe: observe}
	for _, in := range injectors {
		s.workers = append(s.workers, &Rerunner{source: in, schedule: s})
	}
	for _, c := range cases {
		s.results = append(s.results, newCaseResult(c, declared))
	}
	return s
}

// run returns nil if it has ended early by the options, or after undecided cases.
func (s *schedule) run(ctx context.Context) error {
	err := s.fillDisks(ctx, Variant{}) // they cost least
	if err == nil {
		err = s.runVariants(ctx, false)
	}
	if err == nil && s.options.POSIX {
		err = s.runVariants(ctx, true)
	}
	if err == errStopped {
		return nil
	}
	s.finished = err == nil && !s.options.Smoke && s.undecided.Load() == 0
	return err
}

// runVariants runs all cases on an empty log, and a few on a filling and on several segments.
func (s *schedule) runVariants(ctx context.Context, posix bool) error {
	s.classesCovered = false
	runners := s.runners(Variant{posix: posix})
	if err := s.planTargets(ctx, runners[:min(len(runners), firstCases)]); err != nil {
		return err
	}
	// Many bugs of segments need no fault, and small segments cost less than the first runs of the other cases.
	examined := posix || s.examine(ctx, fill.ExamineSmall)
	if examined && !posix {
		if err := s.planSmallSegments(ctx); err != nil {
			return err
		}
	}
	covered, err := s.coverClasses(ctx, runners)
	if err != nil {
		return err
	}
	if !examined {
		s.examine(ctx, fill.Examine)
	}
	filled := s.filledRunners(runners, covered)
	earlier := maps.Clone(covered[byNeighbours])
	for _, group := range filled {
		more, err := s.coverClasses(ctx, group)
		if err != nil {
			return err
		}
		maps.Copy(earlier, more[byNeighbours])
	}
	if !posix && s.Filling != nil {
		if err := s.fillDisks(ctx, Variant{Filling: s.Filling}); err != nil {
			return err
		}
	}
	onSegments, err := s.coverSegments(ctx, posix, earlier)
	if err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	s.classesCovered = s.undecided.Load() == 0 && posix == s.options.POSIX
	if s.options.Smoke {
		return nil
	}
	for _, group := range append(slices.Insert(filled, 0, runners), onSegments) {
		if err := s.runRest(ctx, group); err != nil {
			return err
		}
	}
	return nil
}

// examine lets a function of package fill examine a log on the driver's disk. It reports whether that has left no question.
func (s *schedule) examine(ctx context.Context, how func(context.Context, *inject.Directory, string, int) fill.Examination) bool {
	dir, onDisk := s.workers[0].source.(*inject.Directory)
	if !onDisk || s.undecided.Load() > 0 {
		return false
	}
	s.newProgress("prefill of a segment", 1).step()
	s.Examination = how(ctx, dir, s.cases[0].Suite, cmp.Or(s.options.SegmentLimit, fill.DefaultSegmentLimit))
	return !s.NeedsLarger
}

// runners returns a runner for each case that the adapter supports.
func (s *schedule) runners(v Variant) (runners []*caseRunner) {
	for i, c := range s.cases {
		if !s.results[i].leftOut && c.full == nil && c.segments == 0 {
			runners = append(runners, newCaseRunner(c, s.results[i], v, s.declared, s.options))
		}
	}
	return runners
}

// planTargets lists the targets of the runners that need it. They have one variant. If the log shows its threads only
// later, one more run of each case adds their calls, and the faults so far are not repeated.
func (s *schedule) planTargets(ctx context.Context, runners []*caseRunner) error {
	for {
		concurrent := s.workers[0].source.Concurrent()
		left := slices.DeleteFunc(slices.Clone(runners), func(c *caseRunner) bool { return !c.needsPlan(concurrent) })
		if len(left) == 0 {
			return nil
		}
		round := "without faults at calls"
		if !slices.ContainsFunc(left, func(c *caseRunner) bool { return c.taken == nil }) {
			round = "adding the calls of threads"
		}
		progress := s.newProgress(left[0].variant.where()+round, len(left))
		err := s.eachCase(ctx, left, func(ctx context.Context, c *caseRunner) error {
			defer progress.step()
			return c.planTargets(ctx)
		})
		if err != nil {
			return err
		}
	}
}

// coverClasses gives each class of the runners its faults, and returns those classes. The runners have one variant.
func (s *schedule) coverClasses(ctx context.Context, runners []*caseRunner) (coveredClasses, error) {
	covered := newCoveredClasses()
	if len(runners) == 0 {
		return covered, nil
	}
	variant := runners[0].variant
	levels := variant.levels()
	for level := 0; level < levels; {
		if err := s.planTargets(ctx, runners); err != nil {
			return covered, err
		}
		chosen, count := chooseTargets(runners, covered, level)
		if count == 0 { // a round can add the targets of recoveries, so a level may take two
			level++
			continue
		}
		s.keepsNeighbours = s.keepsNeighbours || !s.workers[0].source.Concurrent()
		progress := s.newProgress(fmt.Sprintf("%snew kinds of call, level %d of %d", variant.where(), level+1, levels), count)
		err := s.eachCase(ctx, runners, func(ctx context.Context, c *caseRunner) error {
			c.defers = true
			defer c.freeDisks()
			for _, t := range chosen[c] {
				if err := s.runTarget(ctx, c, t); err != nil {
					return err
				}
				progress.step()
			}
			return nil
		})
		if err != nil {
			return covered, err
		}
	}
	return covered, nil
}

// chooseTargets takes the first target of each class that is not covered from the pending ones.
func chooseTargets(runners []*caseRunner, covered coveredClasses, level int) (chosen map[*caseRunner][]target, count int) {
	chosen = map[*caseRunner][]target{}
	for _, c := range runners {
		var rest []target
		for _, t := range c.pending {
			if covered.choose(t, level) {
				chosen[c] = append(chosen[c], t)
				count++
			} else {
				rest = append(rest, t)
			}
		}
		c.pending = rest
	}
	return chosen, count
}

// runRest runs the targets that repeat a class.
func (s *schedule) runRest(ctx context.Context, runners []*caseRunner) error {
	progress := s.newProgress("the remaining calls, by case", len(runners))
	return s.eachCase(ctx, runners, func(ctx context.Context, c *caseRunner) error {
		defer progress.step()
		c.defers, c.beyondSmoke = false, true
		for {
			if c.needsPlan(c.injector.Concurrent()) {
				if err := c.planTargets(ctx); err != nil {
					return err
				}
			}
			if len(c.pending) == 0 {
				break
			}
			t := c.pending[0]
			c.pending = c.pending[1:]
			if err := s.runTarget(ctx, c, t); err != nil {
				return err
			}
		}
		c.recovered = recovered{}
		return nil
	})
}

// runTarget runs one target, and reports its failures.
func (s *schedule) runTarget(ctx context.Context, c *caseRunner, t target) error {
	if err := c.inject(ctx, t); err != nil {
		return err
	}
	return cmp.Or(s.report(ctx, c), s.stopped())
}

// report passes on the failures of a case that are new since the last call, and frees their requests and disks.
func (s *schedule) report(ctx context.Context, c *caseRunner) error {
	var fresh []Failure
	for i := range c.failures {
		f := &c.failures[i]
		if !f.taken && !slices.Contains(s.options.Waive, f.Guarantee) {
			f.listing = c.lookUpKnown(ctx, *f)
			f.Signature = signatureOf(*f)
			fresh = append(fresh, *f)
		}
		f.taken, f.Story, f.Transcript = true, nil, nil
	}
	if s.options.FailFast && slices.ContainsFunc(fresh, s.options.isNew) {
		s.failed.Store(true)
	}
	slices.SortStableFunc(fresh, Plainer)
	s.observe(ctx, c.rerunner, fresh, s.round)
	return c.rerunner.FatalError()
}

func (s *schedule) stopped() error {
	if s.failed.Load() || s.undecided.Load() >= maxUndecided {
		return errStopped
	}
	return nil
}

// eachCase is one round. It does the work of each case on whichever adapter is free. A timeout ends only its case.
func (s *schedule) eachCase(ctx context.Context, runners []*caseRunner, work func(context.Context, *caseRunner) error) error {
	s.round++
	var next atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	for _, x := range s.workers {
		group.Go(func() error {
			for i := next.Add(1) - 1; int(i) < len(runners) && s.stopped() == nil; i = next.Add(1) - 1 {
				c := runners[i]
				if c.undecided != "" {
					continue
				}
				c.injector, c.rerunner = x.source, x
				err := work(ctx, c)
				err = cmp.Or(s.report(ctx, c), err) // the runs before an error count too
				switch {
				case client.LeavesUndecided(err):
					s.undecided.Add(1)
					c.undecided, c.reasonName, c.pending = err.Error(), client.ReasonOf(err), nil
				case err != nil && err != errStopped:
					return fmt.Errorf("%s: %w", c.Name, err)
				}
			}
			return nil
		})
	}
	return cmp.Or(group.Wait(), s.stopped())
}
