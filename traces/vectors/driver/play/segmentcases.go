package play

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/fill"
	"purgelab/traces/vectors/driver/inject"
	"purgelab/traces/vectors/driver/judge"
)

// This file fills the logs for the cases on several segments, and says what those have reached. segmentsteps.go has their steps.

// The numbers of these cases are part of their names, which stored commands and lists contain.
const (
	// intoTheFirst deletes into the middle of the first segment, and then of the second.
	intoTheFirst = iota + 1
	// acrossTwo removes both full segments.
	acrossTwo
	// acrossMany has more segments. It deletes into the middle of the third, and then removes all full ones.
	acrossMany
	// acrossMore does the same on still more, if no removal has unlinked two. A log may keep some segments before its start, or
	// merge small ones.
	acrossMore
	// toTheBoundary deletes up to each offset around the end of the first segment, and then fills another. It has no faults.
	toTheBoundary

	segmentCases = toTheBoundary
)

const (
	// A log that rolls cannot pass unless a recovery has read minSegments, and a removal has unlinked minUnlinked.
	minSegments, minUnlinked = 3, 2
	// manySegments is above ten, where names without leading zeros sort wrongly.
	manySegments = 12
	// acrossMore has mostSegments, or spareSegments if the log has no room for manySegments.
	mostSegments, spareSegments = 64, 5
)

func segmentCase(suite string, number int) Case {
	return Case{Name: fmt.Sprintf("%s-segments-%d", suite, number), Case: &vectors.Case{Suite: suite}, segments: number}
}

// indexOfSegmentCase returns -1 if the user has not chosen the case.
func (s *schedule) indexOfSegmentCase(number int) int {
	return slices.IndexFunc(s.cases, func(c Case) bool { return c.segments == number })
}

// onThreeSegments lists the cases that share one log.
var onThreeSegments = []int{intoTheFirst, acrossTwo, toTheBoundary}

// planSmallSegments makes the first runs of the cases on three segments, unless their views are costly.
func (s *schedule) planSmallSegments(ctx context.Context) error {
	runners := s.segmentRunners(ctx, false, onThreeSegments)
	if len(runners) == 0 || runners[0].variant.costly {
		return nil
	}
	s.onSmallSegments = runners
	return s.planTargets(ctx, runners)
}

// coverSegments gives each class of these cases its faults, and returns their runners. Each leaves out the classes
// that those with fewer segments have covered, and costly ones also those of earlier runs.
func (s *schedule) coverSegments(ctx context.Context, posix bool, earlier map[string]bool) (all []*caseRunner, _ error) {
	onFewer := map[string]bool{}
	// The log of the last case depends on what the others have unlinked.
	for _, numbers := range [][]int{onThreeSegments, {acrossMany}, {acrossMore}} {
		runners := s.onSmallSegments
		s.onSmallSegments = nil
		if runners == nil {
			runners = s.segmentRunners(ctx, posix, numbers)
		}
		for _, c := range runners {
			maps.Copy(c.unfilledClasses, onFewer)
			if c.variant.costly {
				maps.Copy(c.unfilledClasses, earlier)
			}
		}
		covered, err := s.coverClasses(ctx, runners)
		if err != nil {
			return nil, err
		}
		maps.Copy(onFewer, covered[byNeighbours])
		all = append(all, runners...)
	}
	return all, nil
}

// segmentRunners returns a runner for each of the numbered cases that is chosen, and that applies to the log.
func (s *schedule) segmentRunners(ctx context.Context, posix bool, numbers []int) (runners []*caseRunner) {
	if s.Failing != nil && s.indexOfSegmentCase(intoTheFirst) < 0 { // that failure counts, whichever cases were chosen
		c := segmentCase(s.cases[0].Suite, intoTheFirst)
		s.cases, s.results = append(slices.Clip(s.cases), c), append(s.results, newCaseResult(c, s.declared))
	}
	for _, number := range numbers {
		i := s.indexOfSegmentCase(number)
		if i < 0 || s.stopped() != nil {
			continue
		}
		if !posix {
			s.segmentLogs[number] = s.logOfSegmentCase(ctx, number)
		}
		log := s.segmentLogs[number]
		s.results[i].inapplicable = log == nil
		if log == nil {
			continue
		}
		s.results[i].rolled = len(log.Rolls) > 0
		v := Variant{posix: posix, segments: log, costly: log.BytesFrom(0) > costlyViewBytes}
		if !posix {
			faults := vectors.Int(1)
			if number > acrossTwo && v.costly && s.mostUnlinked() >= minUnlinked { // cheaper runs have had them
				faults = 0
			}
			s.cases[i].Case = &vectors.Case{Suite: s.cases[i].Suite, Steps: segmentSteps(s.cases[i], log, faults)}
		}
		runner := newCaseRunner(s.cases[i], s.results[i], v, s.declared, s.options)
		runner.unfilledClasses = map[string]bool{}
		runners = append(runners, runner)
	}
	return runners
}

// logOfSegmentCase fills the log on which a case begins. It returns nil if the case would add nothing.
func (s *schedule) logOfSegmentCase(ctx context.Context, number int) *fill.Segments {
	switch {
	case s.Failing != nil && number == intoTheFirst:
		return s.Failing
	case s.Failing != nil:
		return nil
	case !s.Rolls && number <= len(s.Unrolled):
		return s.Unrolled[number-1]
	case !s.Rolls:
		return nil
	}
	fillSegments := func(segments int) *fill.Segments {
		s.newProgress(fmt.Sprintf("prefill of %d segments", segments), 1).step()
		return s.Fill(ctx, s.workers[0].source.(*inject.Directory), segments)
	}
	if s.fewSegments == nil {
		s.fewSegments = fillSegments(minSegments)
	}
	few := s.fewSegments
	switch {
	case number == intoTheFirst:
		return few
	case len(few.Rolls) < minSegments-1:
		return nil
	case number == toTheBoundary && s.cases[0].Suite == vectors.PurgeSuite:
		return nil
	case number == acrossTwo, number == toTheBoundary:
		return few
	case number == acrossMany && s.Fits(few, manySegments):
		return fillSegments(manySegments)
	case number == acrossMany, s.mostUnlinked() >= minUnlinked:
		return nil
	case s.Fits(few, mostSegments):
		return fillSegments(mostSegments)
	case !s.Fits(few, manySegments):
		return fillSegments(spareSegments)
	}
	return nil
}

func (s *schedule) mostUnlinked() int { return s.mostOf(func(c *caseResult) int { return c.unlinked }) }

func (s *schedule) mostOf(count func(*caseResult) int) (most int) {
	for _, c := range s.results {
		most = max(most, count(c))
	}
	return most
}

// addSegments says how many segments the runs have reached in a log that rolls. Too few leave it undecided, unless the
// user has left out some of these cases. It says so beside any failures, so that the run which lists those has the reasons of the
// job that accepts them.
func (r *Outcome) addSegments(s *schedule) {
	if r.NeverRolled && !s.Rolls {
		return
	}
	r.SegmentsRead, r.SegmentsUnlinked = s.mostOf(func(c *caseResult) int { return c.recoveredSegments }), s.mostUnlinked()
	hasAll := true
	for number := range segmentCases {
		hasAll = hasAll && s.indexOfSegmentCase(number+1) >= 0
	}
	var summary, advice string
	switch {
	case r.SegmentsRead < minSegments:
		summary, advice = "no recovery has read three segments", "configure a fixed size or count, or raise --segment-limit"
	case r.SegmentsUnlinked < minUnlinked:
		summary, advice = "no removal has unlinked two segments", "let checkpoint run the log's cleanup"
	case hasAll && r.SegmentsRead < manySegments:
		r.NotTested = append(r.NotTested, Gap{Name: "many-segments", Text: "more than ten segments, whose names may sort wrongly; run once with smaller ones"})
		return
	default:
		return
	}
	if hasAll {
		r.doubt(client.TooFewSegments, "the log rolls, but %s; %s", summary, advice)
	} else {
		r.NotTested = append(r.NotTested, Gap{"segments", fmt.Sprintf("several segments: the cases %s-segments-1 to %d were not all chosen", r.Suite, segmentCases), summary})
	}
}

// takesView reports whether the run checks a view after its current step. A costly one is left to the next recovery, or to
// the case's first run. A series of appends gets one, at its end.
func (r *run) takesView() bool {
	switch action := r.Steps[r.step].Action; {
	case r.variant.segments != nil && action == vectors.Apply && r.nextIsWrite():
		return false
	case r.step == len(r.Steps)-1 && r.step > 0, !r.variant.hasCostlyViews():
		return true
	case r.variant.segments == nil:
		return !r.plan.Armed
	default:
		return r.studies && (action == vectors.Init || action == vectors.Apply)
	}
}

// endsEarly reports whether a run on costly segments ends before its current step, because it has checked the recovery from
// its fault and one more restart.
func (r *run) endsEarly() bool {
	return r.variant.costly && r.plan.Armed && r.step > r.plan.Step && r.Steps[r.step].Action == vectors.Replay
}

// readsSegmentFrom is readsFrom for these cases. Their first run also reads from each segment that costs little.
func (r *run) readsSegmentFrom(offset int, v judge.View) bool {
	log := r.variant.segments
	atBoundary := offset == v.Start-1 || offset == v.End || slices.Contains(log.Rolls, offset)
	return offset == v.End-1 || r.studies && atBoundary && r.Steps[r.step].Action != vectors.Checkpoint && log.BytesFrom(offset) <= costlyViewBytes
}
