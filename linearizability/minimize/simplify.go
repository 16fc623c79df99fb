package minimize

import (
	"context"
	"fmt"
	"slices"

	"purgelab/impl/sim"
	"purgelab/impl/vfs/faultfs"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/workload"
	"purgelab/model/op"
)

// simplify simplifies the operations, faults and settings that could not be removed.
func (m *minimizer) simplify(ctx context.Context) {
	m.Try(ctx, withShortPayloads)
	for _, change := range stepChanges {
		m.TryEach(ctx, func(c *runCase) int { return len(c.steps) }, func(c *runCase, i int) *runCase { return changedStep(c, i, change) })
	}
	for _, change := range faultChanges {
		m.TryEach(ctx, func(c *runCase) int { return len(c.plan.Faults) }, func(c *runCase, i int) *runCase { return changedFault(c, i, change) })
	}
	for _, change := range caseChanges {
		m.Try(ctx, change)
	}
	m.Try(ctx, func(c *runCase) *runCase { return withoutTuned(c, 0, len(c.tuned())) })
	m.TryEach(ctx, func(c *runCase) int { return len(c.tuned()) }, func(c *runCase, i int) *runCase { return withoutTuned(c, i, i+1) })
}

// withShortPayloads renames the payloads a, b, c and so on.
func withShortPayloads(c *runCase) *runCase {
	steps := slices.Clone(c.steps)
	n := 0
	for i := range steps {
		r := *steps[i].Request
		if r.Kind != op.Append {
			continue
		}
		r.Payloads = slices.Clone(r.Payloads)
		for k := range r.Payloads {
			r.Payloads[k] = shortPayload(n)
			n++
		}
		steps[i].Request = &r
	}
	d := c.withSteps(steps)
	if d.Key() == c.Key() {
		return nil
	}
	return d
}

// shortPayload returns a, b, …, z, a1, b1, …
func shortPayload(n int) op.Payload {
	s := string(rune('a' + n%26))
	if n >= 26 {
		s += fmt.Sprint(n / 26)
	}
	return op.Payload(s)
}

// stepChanges lists the simplifications of a workload step. Each reports whether it changed
// anything.
var stepChanges = []func(s *workload.Step, r *op.Request) bool{
	func(_ *workload.Step, r *op.Request) bool { return shorten(r, 1) },
	func(_ *workload.Step, r *op.Request) bool { return shorten(r, len(r.Payloads)/2) },
	func(_ *workload.Step, r *op.Request) bool { return shorten(r, len(r.Payloads)-1) },
	func(s *workload.Step, _ *op.Request) bool { was := s.NoAck; s.NoAck = false; return was },
	func(s *workload.Step, _ *op.Request) bool { was := s.Patience; s.Patience = 0; return was != 0 },
	func(s *workload.Step, _ *op.Request) bool { was := s.Topic; s.Topic = false; return was },
	func(s *workload.Step, _ *op.Request) bool { was := s.Accepted; s.Accepted = false; return was },
	func(_ *workload.Step, r *op.Request) bool { was := r.Expected; r.Expected = nil; return was != nil },
	func(_ *workload.Step, r *op.Request) bool { return simplifyRead(r, op.Poll, false) },
	func(_ *workload.Step, r *op.Request) bool { return simplifyRead(r, op.Poll, r.AutoCommit) },
	func(_ *workload.Step, r *op.Request) bool { return simplifyRead(r, op.ListOffsets, false) },
}

// simplifyRead rewrites r to its simplest form if it is of the given kind, and reports whether that
// simplified it. A ListOffsets becomes a query for the latest offset. A poll becomes a poll from
// the start of the log or, if the last argument is true, an auto-commit poll of the next messages.
func simplifyRead(r *op.Request, kind op.Kind, commits bool) bool {
	was := *r
	switch {
	case r.Kind != kind:
		return false
	case kind == op.ListOffsets:
		*r = op.Request{Kind: kind, Partition: was.Partition, Which: op.LatestOffset}
		return was.Which == op.OffsetForTimestamp
	case commits:
		*r = op.Request{Kind: kind, Partition: was.Partition, Strategy: op.Next, Key: was.Key, AutoCommit: true, Max: 100}
		return was.Strategy != op.Next || was.Max != 100
	}
	*r = op.Request{Kind: kind, Partition: was.Partition, Strategy: op.First, Max: 100}
	return was.Strategy != op.First || was.Max != 100 || was.AutoCommit
}

// shorten keeps the first n messages of an append.
func shorten(r *op.Request, n int) bool {
	if n < 1 || n >= len(r.Payloads) {
		return false
	}
	r.Payloads = r.Payloads[:n]
	return true
}

func changedStep(c *runCase, i int, change func(*workload.Step, *op.Request) bool) *runCase {
	steps := slices.Clone(c.steps)
	r := *steps[i].Request
	if !change(&steps[i], &r) {
		return nil
	}
	steps[i].Request = &r
	return c.withSteps(steps)
}

// faultChanges lists the simplifications of a fault. Each reports whether it changed anything.
var faultChanges = []func(f *faults.Fault) bool{
	func(f *faults.Fault) bool { was := f.Again; f.Again = 0; return was != 0 },
	func(f *faults.Fault) bool { was := f.Call; f.Call = min(was, 1); return was > 1 },
	func(f *faults.Fault) bool { was := f.Call; f.Call = was / 2; return was > 2 },
	changeRule(func(r *faultfs.Rule) { r.Nth = 1 }),
	changeRule(func(r *faultfs.Rule) { r.Times = 1 }),
	func(f *faults.Fault) bool { was := f.Within; f.Within = 0; return was != 0 && f.Kind == faults.CrashAt },
	func(f *faults.Fault) bool {
		if len(f.Replicas) < 2 {
			return false
		}
		f.Replicas = f.Replicas[:1]
		return true
	},
	zeroProbability(func(n *sim.Network) *float64 { return &n.Loss }),
	zeroProbability(func(n *sim.Network) *float64 { return &n.Duplicate }),
	zeroProbability(func(n *sim.Network) *float64 { return &n.Slow }),
}

// changeRule returns a function with which the minimizer simplifies a disk fault. That function
// calls change on the fault's rule, which selects the disk calls that fail. It reports whether the
// rule is now different.
func changeRule(change func(*faultfs.Rule)) func(*faults.Fault) bool {
	return func(f *faults.Fault) bool {
		r, err := faultfs.Parse(f.Rule)
		if f.Rule == "" || err != nil {
			return false
		}
		was := r.String()
		change(&r)
		f.Rule = r.String()
		return f.Rule != was
	}
}

// zeroProbability returns a simplification that sets one probability of a network fault, such as
// that of message loss, to zero.
func zeroProbability(of func(*sim.Network) *float64) func(*faults.Fault) bool {
	return func(f *faults.Fault) bool {
		if f.Network == nil || *of(f.Network) == 0 {
			return false
		}
		n := *f.Network
		*of(&n) = 0
		f.Network = &n
		return true
	}
}

func changedFault(c *runCase, i int, change func(*faults.Fault) bool) *runCase {
	plan := c.plan
	plan.Faults = slices.Clone(plan.Faults)
	if !change(&plan.Faults[i]) {
		return nil
	}
	return c.withPlan(plan)
}

// caseChanges are the simplifications of a run's settings. They reduce the numbers of replicas and
// partitions, and the compaction threshold.
var caseChanges = []func(*runCase) *runCase{
	func(c *runCase) *runCase { return withReplicas(c, 1) },
	func(c *runCase) *runCase { return withReplicas(c, 3) },
	func(c *runCase) *runCase {
		if c.base.CompactOps < 8 {
			return nil
		}
		d := *c
		d.base.CompactOps /= 2
		return &d
	},
	func(c *runCase) *runCase {
		n := (&workload.Script{Steps: c.steps}).Partitions()
		if n >= c.base.Partitions {
			return nil
		}
		d := *c
		d.base.Partitions = n
		return &d
	},
}

// withReplicas reduces the cluster to n replicas, unless a fault needs more.
func withReplicas(c *runCase, n int) *runCase {
	if n >= c.base.Replicas {
		return nil
	}
	for _, f := range c.plan.Faults {
		if f.By > n || len(f.Replicas) > n || slices.ContainsFunc(f.Replicas, func(id int) bool { return id > n }) {
			return nil
		}
	}
	d := *c
	d.base.Replicas = n
	s := d.settings()
	if s.Complete() != nil {
		return nil // the plan is invalid for this cluster size
	}
	return &d
}
