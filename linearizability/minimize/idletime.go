package minimize

import (
	"context"
	"slices"

	"purgelab/impl/sim"
	"purgelab/linearizability/workload"
)

// shortGap is the idle time, in microseconds, below which a gap is not shortened.
const shortGap = 50 * sim.Millisecond

// shortenGaps shortens the periods in which nothing happens.
func (m *minimizer) shortenGaps(ctx context.Context) {
	for before := ""; before != m.Best.Key() && m.Active(ctx); {
		before = m.Best.Key()
		m.TryEach(ctx, func(c *runCase) int { return len(c.times()) }, halveGap)
	}
}

// times returns the times of all operations and faults, ascending, in microseconds.
func (c *runCase) times() []int64 {
	var out []int64
	for i := range c.steps {
		out = append(out, c.steps[i].At)
	}
	for i := range c.plan.Faults {
		out = append(out, c.plan.Faults[i].At*sim.Millisecond)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// halveGap halves the idle time before c.times()[i], and moves all later operations and faults
// earlier by the same amount.
func halveGap(c *runCase, i int) *runCase {
	times := c.times()
	from, last := times[i], int64(0)
	if i > 0 {
		last = times[i-1]
	}
	by := (from - last) / 2 / sim.Millisecond
	if from-last <= shortGap || by == 0 {
		return nil
	}
	d := *c
	d.steps = slices.Clone(c.steps)
	for k := range d.steps {
		if s := &d.steps[k]; s.At >= from {
			s.At -= by * sim.Millisecond
		}
	}
	d.plan.Faults = slices.Clone(c.plan.Faults)
	for k := range d.plan.Faults {
		if f := &d.plan.Faults[k]; f.At*sim.Millisecond >= from {
			f.At -= by
		}
	}
	slices.SortStableFunc(d.steps, func(a, b workload.Step) int { return int(a.At - b.At) })
	return &d
}
