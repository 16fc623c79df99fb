package model

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/anishathalye/porcupine"

	"purgelab/model/broker"
	"purgelab/model/search"
)

// Limits bound a search by porcupine. Zero means no limit.
//
// Deprecated: Use search.Limits.
type Limits struct {
	Steps int64 // model steps
	Bytes int64 // estimated size of the visited states
}

// Problem is the history of one partition, ready for a checker.
//
// Deprecated: Use NewPartition, or check.Check.
type Problem struct {
	// Operations are the input for porcupine. Only Prepare sets them.
	Operations []porcupine.Operation

	partition *broker.Partition
	ops       []Operation
	limits    search.Limits
	adapter   *search.Adapter
}

// NewProblem prepares a history for package search.
//
// Deprecated: Use NewPartition.
func NewProblem(sem Semantics, ops []Operation) *Problem {
	return &Problem{partition: NewPartition(sem, ops), ops: ops}
}

// Search converts p into the input of the checkers search.Fast and search.Porcupine.
func (p *Problem) Search() *search.Problem {
	return &search.Problem{Model: strictModel{p.partition}, Steps: p.partition.Steps}
}

// strictModel wraps a partition's model so that it also rejects the replies that are wrong in every
// order of the operations.
type strictModel struct{ *broker.Partition }

func (m strictModel) Apply(s search.State, step int32, out []search.State) []search.State {
	if m.violated(step) != nil {
		return out
	}
	return m.Partition.Apply(s, step, out)
}

func (m strictModel) violated(step int32) *broker.Violation {
	for i, v := range m.Violations {
		if v.Ops[len(v.Ops)-1] == m.Steps[step].Op {
			return &m.Violations[i]
		}
	}
	return nil
}

// Checked counts the operations that take part in the search, that is, have a search step.
func (p *Problem) Checked() int {
	checked, _, _ := p.partition.Counts()
	return checked
}

// Unknowns counts the operations whose outcome cannot be inferred from the history.
func (p *Problem) Unknowns() int {
	_, unknown, _ := p.partition.Counts()
	return unknown
}

// Placed converts an order that search.Fast found into the form that Replay verifies.
func (p *Problem) Placed(order *search.Order) []Placed { return Order(p.partition, order) }

// Mismatch explains why the model rejects a step in a state.
func (p *Problem) Mismatch(d search.DeadEnd) string {
	o, why := p.operation(d.Step), cmp.Or(strictModel{p.partition}.violated(d.Step), new(p.partition.Explain(d)))
	return fmt.Sprintf("line %d, process %d: %s; %s (in the state %s)", o.Line, o.Client, Describe(o.Request, o.Reply), why.Note, d.State)
}

func (p *Problem) operation(step int32) *Operation { return &p.ops[p.partition.Steps[step].Op] }

// Prepare is NewProblem for callers that run porcupine themselves.
//
// Deprecated: Use search.NewAdapter.
func Prepare(sem Semantics, ops []Operation, limits Limits) *Problem {
	p := NewProblem(sem, ops)
	p.limits = search.Limits(limits)
	p.adapter = search.NewAdapter(context.Background(), p.Search(), p.limits)
	p.Operations = p.adapter.Operations()
	spareClient := 0 // porcupine's visualization needs non-negative client numbers
	for i := range ops {
		spareClient = max(spareClient, ops[i].Client+1)
	}
	for step := range p.Operations {
		x, o := &p.Operations[step], p.operation(int32(step))
		x.ClientId, x.Output, x.Metadata = o.Client, o.Reply, o.Line
		if o.Client < 0 {
			x.ClientId = spareClient
		}
	}
	return p
}

// Model returns the porcupine model of the problem. The model rejects every operation once
// the context is done or a limit is reached; see Interrupted.
func (p *Problem) Model(ctx context.Context) porcupine.Model {
	p.adapter = search.NewAdapter(ctx, p.Search(), p.limits)
	m := p.adapter.Model()
	m.DescribeOperation = func(input, _ any) string {
		o := p.operation(input.(int32))
		return Describe(o.Request, o.Reply)
	}
	m.DescribeOperationMetadata = func(line any) string { return fmt.Sprintf("line %d", line) }
	return m
}

// Interrupted names the limit that stopped the porcupine checker, in its run on the result of the
// latest call to p.Model. It returns "" if none did, and only then does porcupine's failure to find
// a linearization prove that there is none.
func (p *Problem) Interrupted() string {
	if err := p.adapter.Err(); err != nil {
		return err.Error()
	}
	return ""
}

// Steps returns the number of steps executed by the model that Model last returned.
func (p *Problem) Steps() int64 { return p.adapter.Steps() }

// Cut runs purgelab's own linearizability search (search.Fast) to spare porcupine, the slower
// checker, some work. If that search finds a linearization, Cut clears p.Operations, which leaves
// porcupine nothing to check. Cut returns true if the history is not linearizable.
//
// Deprecated: Use search.Fast.
func (p *Problem) Cut(ctx context.Context) (refuted bool) {
	r := search.Fast(ctx, p.Search(), p.limits, nil)
	if r.Linearizable {
		p.Operations = nil
	}
	return !r.Linearizable && r.Err == nil
}

// Stuck describes the point at which porcupine could not extend its order.
type Stuck struct {
	// Order holds the indexes in Problem.Operations of the longest order found.
	Order []int
	// At is the index of the remaining operation that returned first.
	At int
	// Reason explains why the model rejects that operation.
	Reason string
}

// Explain finds the operation that no order explains, given the longest partial order of
// a failed run. It reports false if every operation is in that order.
func (p *Problem) Explain(order []int) (Stuck, bool) {
	ctx := context.Background()
	adapter := search.NewAdapter(ctx, p.Search(), p.limits)
	m := adapter.Model()
	state, done := m.Init(), make([]bool, len(p.Operations))
	for _, i := range order {
		done[i] = true
		if ok, next := m.StepContext(ctx, state, p.Operations[i].Input, nil); ok {
			state = next
		}
	}
	at := -1
	for i, o := range p.Operations {
		if !done[i] && !p.partition.Steps[o.Input.(int32)].Is(search.Optional) && (at < 0 || o.Return < p.Operations[at].Return) {
			at = i
		}
	}
	if at < 0 {
		return Stuck{}, false
	}
	return Stuck{order, at, p.Mismatch(search.DeadEnd{Step: p.Operations[at].Input.(int32), State: adapter.States(state)[0]})}, true
}

// Until returns the operations that were called at or before the given time.
func (p *Problem) Until(time int64) []porcupine.Operation {
	return slices.DeleteFunc(slices.Clone(p.Operations), func(o porcupine.Operation) bool { return o.Call > time })
}

// Kept returns the model state after the given number of entries of the linearization being
// verified. It returns nil if a new incarnation, which may lose the latest writes, may not roll back
// to that state.
//
// Deprecated: Only a search needs this method. Use search.Fast and Replay.
func (p *Proof) Kept(entries int) *State {
	if p.incarnations == nil || entries < p.incarnations.minKept {
		return nil
	}
	return p.incarnations.states[entries]
}

// Since returns where operation i last took effect in the linearization being verified, counted from
// 1, or 0 if it has not. lost is true if the rollback to a new incarnation discarded that effect.
// Call it only for a history that has a new incarnation.
//
// Deprecated: Only a search needs this method. Use search.Fast and Replay.
func (p *Proof) Since(i int32) (place int, lost bool) {
	return int(p.incarnations.lastEntry[i]), p.incarnations.lost(i)
}
