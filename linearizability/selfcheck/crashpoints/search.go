package crashpoints

import (
	"context"
	"fmt"
	"slices"

	"purgelab/impl/vfs/crashfs"
	"purgelab/internal/batch"
)

// batchSize is the number of cases that run in parallel before their results are processed in order. It is
// fixed, so that a search does not depend on the number of cores.
const batchSize = 64

// testCase is a case to run. After the run it also holds the result.
type testCase struct {
	setup  *setup
	points []*Point
	// image is true if the case differs from an earlier one only in what its power loss preserves.
	image bool

	failure string
	recorder
}

// strategy chooses the faults to add to a case that has passed.
type strategy struct {
	depth  int  // the largest number of faults in a case
	stacks bool // whether cases must record the stack of each call
	// furtherFaults chooses faults at the calls that case t has recorded. For each one, the search runs t
	// again with that fault added.
	furtherFaults func(t *testCase) []*Point
	// priority, if not nil, selects the faults that run first. The others run after the last setup.
	priority func(*Point) bool
}

type search struct {
	o      *Options
	report *Report
	calls  map[crashfs.Call]bool // the Op and Label of each call in report.Calls
}

func newSearch(o *Options) *search {
	return &search{o: o, report: &Report{Last: map[Kind][maxFaults]int{}}, calls: map[crashfs.Call]bool{}}
}

// run runs each setup without faults, and then with the faults that the strategy chooses.
func (s *search) run(setups []*setup, how strategy) error {
	var queue, postponed []*testCase
	for len(queue)+len(postponed)+len(setups) > 0 && len(s.report.Reds) < s.o.Stop {
		if len(queue)+len(setups) == 0 {
			queue, postponed = postponed, nil
		}
		// Setups are added a few at a time, so that their faults are chosen with up-to-date coverage.
		for n := 0; len(queue) < batchSize && len(setups) > 0 && n < batchSize/8; n++ {
			queue, setups = append(queue, &testCase{setup: setups[0]}), setups[1:]
		}
		cases := slices.Clone(queue[:min(batchSize, len(queue))])
		queue = slices.Delete(queue, 0, len(cases))
		err := batch.Run(context.Background(), s.o.Jobs, slices.Values(cases), func(_ context.Context, t *testCase) (struct{}, error) {
			t.run(s.o, &how)
			return struct{}{}, nil
		}, func(*testCase, struct{}) {})
		if err != nil {
			return err
		}
		for _, t := range cases {
			if t.failure != "" && len(t.points) == 0 {
				return fmt.Errorf("crashpoints: a case fails without any fault: %v: %s", t.setup, t.failure)
			}
			for _, next := range s.expand(t, &how) {
				if how.priority == nil || how.priority(next.points[len(next.points)-1]) {
					queue = append(queue, next)
				} else {
					postponed = append(postponed, next)
				}
			}
		}
	}
	return nil
}

// runGuided makes the passes of the guided search, each over o.Setups of the given setups.
func (s *search) runGuided(all []*setup) error {
	shuffle(all, s.o.Seed)
	covered := featureSet{every: max(1, s.o.Every), seen: map[feature]bool{}, inImpl: map[uintptr]bool{}}
	passes := passes
	if s.o.Rare {
		passes = rarePasses
	}
	for i := range passes {
		g := &passes[i]
		sample := slices.DeleteFunc(slices.Clone(all), func(x *setup) bool { return x.replicas != g.replicas })
		if err := s.run(sample[:min(s.o.Setups, len(sample))], covered.guided(g)); err != nil {
			return err
		}
	}
	return nil
}

func (t *testCase) run(o *Options, how *strategy) {
	c := newCluster(o, t.setup, t.points)
	c.recording, c.stacks = len(t.points) < how.depth, how.stacks
	if c.images = o.Images; len(t.points) > 1 {
		c.images = o.Again
	}
	if t.image {
		c.images = 0
	}
	c.run()
	c.markRepeats()
	t.failure, t.recorder = c.failureReason(), c.recorder
}

// expand adds a finished case to the report. It returns the cases that have another disk image or one
// more fault.
func (s *search) expand(t *testCase, how *strategy) (more []*testCase) {
	r, n := s.report, len(t.points)
	r.count(t.points)
	if t.failure != "" {
		r.Reds = append(r.Reds, Red{t.points, t.failure, t.setup.String()})
		return nil
	}
	for i := 0; n == 0 && i < len(t.log); i++ {
		at := t.log[i].Call
		if kind := (crashfs.Call{Op: at.Op, Label: at.Label}); !s.calls[kind] {
			s.calls[kind], r.Calls = true, append(r.Calls, at)
		}
	}
	if images := t.found.images; len(images) > 0 {
		r.Losses, r.Most = r.Losses+1, max(r.Most, len(images))
		if t.found.all {
			r.Whole++
		}
		for _, image := range images[1:] { // t itself has used the first image
			last := *t.points[n-1]
			last.Image = image
			more = append(more, &testCase{setup: t.setup, points: append(slices.Clone(t.points[:n-1]), &last), image: true})
		}
	}
	for _, p := range how.furtherFaults(t) {
		more = append(more, &testCase{setup: t.setup, points: append(slices.Clone(t.points), p)})
	}
	return more
}

// allows reports whether a fault of kind k at a call can be added to t. A case has at most one fault that
// corrupts data, and at most one that edits a file.
func (t *testCase) allows(k Kind, at *crashfs.Call) bool {
	return t.setup.canInject(k, at) && !slices.ContainsFunc(t.points, func(p *Point) bool {
		return k.corrupts() && p.Kind.corrupts() || k.editsFile() && p.Kind.editsFile()
	})
}

func (p *recordedCall) fault(k Kind) *Point {
	return &Point{Kind: k, Call: p.index, At: p.Call, Machine: p.machine}
}

// exhaustive returns the strategy that tries every kind of fault at every call, within the sampling intervals.
func (s *search) exhaustive() strategy {
	var counts [2]int // of the calls so far, for a first and for a second fault
	return strategy{depth: 2, furtherFaults: func(t *testCase) (faults []*Point) {
		for i := range t.log {
			n := len(t.points)
			counts[n]++
			if counts[n]%max(1, [2]int{s.o.Every, s.o.Second}[n]) != 0 {
				continue
			}
			for k := range allKinds {
				if t.allows(k, &t.log[i].Call) {
					faults = append(faults, t.log[i].fault(k))
				}
			}
		}
		return faults
	}}
}
