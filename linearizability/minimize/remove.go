package minimize

import (
	"context"
	"slices"

	"purgelab/impl/sim"
	"purgelab/linearizability/workload"
	"purgelab/model/op"
)

func withoutSteps(c *runCase, from, to int) *runCase {
	if from == 0 && to == len(c.steps) {
		return nil // a run needs at least one step
	}
	return c.withSteps(slices.Delete(slices.Clone(c.steps), from, to))
}

func withoutFaults(c *runCase, from, to int) *runCase {
	plan := c.plan
	plan.Faults = slices.Delete(slices.Clone(plan.Faults), from, to)
	return c.withPlan(plan)
}

func withoutClients(c *runCase, from, to int) *runCase {
	gone := c.clients()[from:to]
	if len(gone) == len(c.clients()) {
		return nil
	}
	return c.withSteps(slices.DeleteFunc(slices.Clone(c.steps), func(s workload.Step) bool { return slices.Contains(gone, s.Client) }))
}

// remove tries once each way to remove parts of the failing run. Operations come first, because they
// account for most of the cost of a run.
func (m *minimizer) remove(ctx context.Context) {
	m.Try(ctx, withoutNetwork)
	m.Try(ctx, withoutRushOps)
	m.Try(ctx, withoutPurges)
	m.RemoveChunks(ctx, func(c *runCase) int { return len(c.steps) }, withoutSteps)
	m.RemoveChunks(ctx, func(c *runCase) int { return len(c.plan.Faults) }, withoutFaults)
	m.RemoveChunks(ctx, func(c *runCase) int { return len(c.clients()) }, withoutClients)
	m.TryEach(ctx, func(c *runCase) int { return len(c.steps) }, withoutAndLower)
	m.TryEach(ctx, pairs, withoutAndMove)
	m.TryEach(ctx, func(c *runCase) int { return len(c.clients()) - 1 }, mergeClient)
}

func withoutNetwork(c *runCase) *runCase {
	if c.plan.Network == (sim.Network{}) {
		return nil
	}
	plan := c.plan
	plan.Network = sim.Network{}
	return c.withPlan(plan)
}

// withoutRushOps lets the rushes divide whatever is left of the workload.
func withoutRushOps(c *runCase) *runCase {
	if c.plan.RushOps == 0 {
		return nil
	}
	plan := c.plan
	plan.RushOps = 0
	return c.withPlan(plan)
}

// withoutAndLower returns a copy of the run with the purge or append at step i removed. It lowers the
// generations or offsets in later requests to match, so that they do not name a missing generation or an
// offset beyond the end. It returns nil if step i is another request, or nothing needs lowering.
func withoutAndLower(c *runCase, i int) *runCase {
	gone := c.steps[i]
	if k := gone.Request.Kind; gone.Recreate || k != op.Purge && k != op.Append {
		return nil
	}
	lower := func(p op.Position) op.Position {
		if gone.Request.Kind == op.Purge && p.Generation > 0 {
			p.Generation--
		}
		if n := op.Offset(len(gone.Request.Payloads)); p.Offset >= n {
			p.Offset -= n
		}
		return p
	}
	steps := slices.Delete(slices.Clone(c.steps), i, i+1)
	changed := false
	for k := i; k < len(steps); k++ {
		r := *steps[k].Request
		if r.Partition != gone.Request.Partition {
			continue
		}
		r.At = lower(r.At)
		if r.Expected != nil {
			p := lower(*r.Expected)
			r.Expected = &p
		}
		if r.At != steps[k].Request.At || r.Expected != nil && *r.Expected != *steps[k].Request.Expected {
			steps[k].Request, changed = &r, true
		}
	}
	if !changed || len(steps) == 0 {
		return nil
	}
	return c.withSteps(steps)
}

// withoutPurges removes all purges and moves every position to generation 0.
func withoutPurges(c *runCase) *runCase {
	var steps []workload.Step
	changed := false
	for _, s := range c.steps {
		if s.Request.Kind == op.Purge {
			changed = true
			continue
		}
		r := *s.Request
		r.At.Generation = 0
		if r.Expected != nil {
			p := *r.Expected
			p.Generation = 0
			r.Expected = &p
		}
		s.Request = &r
		steps = append(steps, s)
	}
	if !changed || len(steps) == 0 {
		return nil
	}
	return c.withSteps(steps)
}

// maxPairedFaults limits a reduction that is tried for every pair of faults: replacing one fault
// with the other. The minimizer skips it for runs with more faults than this.
const maxPairedFaults = 6

func pairs(c *runCase) int {
	if n := len(c.plan.Faults); n <= maxPairedFaults {
		return n * n
	}
	return 0
}

// withoutAndMove removes one fault, and moves another to the time of the removed one. i selects the
// pair of faults.
func withoutAndMove(c *runCase, i int) *runCase {
	n := len(c.plan.Faults)
	gone, moved := i/n, i%n
	if gone == moved {
		return nil
	}
	plan := c.plan
	plan.Faults = slices.Clone(plan.Faults)
	plan.Faults[moved].At = plan.Faults[gone].At
	plan.Faults = slices.Delete(plan.Faults, gone, gone+1)
	return c.withPlan(plan)
}

// mergeClient gives the steps of client i+1 to client 0.
func mergeClient(c *runCase, i int) *runCase {
	steps := slices.Clone(c.steps)
	for k := range steps {
		if steps[k].Client == i+1 {
			steps[k].Client = 0
		}
	}
	return c.withSteps(steps)
}
