package crashpoints

import (
	"context"
	"fmt"
	"slices"

	"purgelab/impl/vfs/crashfs"
	"purgelab/linearizability/batch"
)

// wave is the number of cases that run before their results are used, in order. The course of a search
// thus does not depend on the number of cores.
const wave = 64

// trial is a case to run, and then its result.
type trial struct {
	setup  *setup
	points []*Point
	// image is true if the case differs from an earlier one only in what its power loss preserves.
	image bool

	failure string
	recorder
}

// strategy chooses the cases that follow from one that has run.
type strategy struct {
	depth  int  // the most faults of a case
	stacks bool // next needs the stacks of calls
	// next returns the faults of which each, added to those of t, makes another case.
	next   func(t *trial) []*Point
	urgent func(*Point) bool // see guide
}

type search struct {
	o      *Options
	report *Report
	calls  map[crashfs.Call]bool // the Op and Label of those in report.Calls
}

func newSearch(o *Options) *search {
	return &search{o: o, report: &Report{Last: map[Kind][maxFaults]int{}}, calls: map[crashfs.Call]bool{}}
}

// run runs each setup without faults, and the cases that follow from it.
func (s *search) run(setups []*setup, how strategy) error {
	var queue, postponed []*trial
	for len(queue)+len(postponed)+len(setups) > 0 && len(s.report.Reds) < s.o.Stop {
		if len(queue)+len(setups) == 0 {
			queue, postponed = postponed, nil
		}
		// Setups come a few at a time, so that each is chosen by what the earlier ones have covered.
		for n := 0; len(queue) < wave && len(setups) > 0 && n < wave/8; n++ {
			queue, setups = append(queue, &trial{setup: setups[0]}), setups[1:]
		}
		trials := slices.Clone(queue[:min(wave, len(queue))])
		queue = slices.Delete(queue, 0, len(trials))
		err := batch.Run(context.Background(), s.o.Jobs, slices.Values(trials), func(_ context.Context, t *trial) (struct{}, error) {
			t.run(s.o, &how)
			return struct{}{}, nil
		}, func(*trial, struct{}) {})
		if err != nil {
			return err
		}
		for _, t := range trials {
			if t.failure != "" && len(t.points) == 0 {
				return fmt.Errorf("crashpoints: a case fails without any fault: %v: %s", t.setup, t.failure)
			}
			for _, next := range s.follow(t, &how) {
				if how.urgent == nil || how.urgent(next.points[len(next.points)-1]) {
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
	covered := novelty{every: max(1, s.o.Every), seen: map[trait]bool{}, ours: map[uintptr]bool{}}
	guides := guides
	if s.o.Rare {
		guides = rareGuides
	}
	for i := range guides {
		g := &guides[i]
		sample := slices.DeleteFunc(slices.Clone(all), func(x *setup) bool { return x.replicas != g.replicas })
		if err := s.run(sample[:min(s.o.Setups, len(sample))], covered.guided(g)); err != nil {
			return err
		}
	}
	return nil
}

func (t *trial) run(o *Options, how *strategy) {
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
	t.failure, t.recorder = c.judge(), c.recorder
}

// follow counts a case that has run, and returns those that follow from it.
func (s *search) follow(t *trial, how *strategy) (more []*trial) {
	r, n := s.report, len(t.points)
	if r.count(t.points); t.failure != "" {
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
		for _, image := range images[1:] { // the first preserves nothing, as in t
			last := *t.points[n-1]
			last.Image = image
			more = append(more, &trial{setup: t.setup, points: append(slices.Clone(t.points[:n-1]), &last), image: true})
		}
	}
	for _, p := range how.next(t) {
		more = append(more, &trial{setup: t.setup, points: append(slices.Clone(t.points), p)})
	}
	return more
}

// allows reports whether a fault of kind k can follow those of t at a call. At most one damages data,
// and at most one alters a file.
func (t *trial) allows(k Kind, at *crashfs.Call) bool {
	return t.setup.fits(k, at) && !slices.ContainsFunc(t.points, func(p *Point) bool {
		return k.damages() && p.Kind.damages() || k.alters() && p.Kind.alters()
	})
}

func (p *place) fault(k Kind) *Point {
	return &Point{Kind: k, Call: p.index, At: p.Call, Machine: p.machine}
}

// exhaustive returns the strategy that tries every kind of fault at every call, within the sampling intervals.
func (s *search) exhaustive() strategy {
	var counts [2]int // of the calls so far, for a first and for a second fault
	return strategy{depth: 2, next: func(t *trial) (faults []*Point) {
		for i := range t.log {
			n := len(t.points)
			if counts[n]++; counts[n]%max(1, [2]int{s.o.Every, s.o.Second}[n]) != 0 {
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
