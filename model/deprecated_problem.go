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
// Deprecated: Use PartitionOf, or check.History.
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
// Deprecated: Use PartitionOf.
func NewProblem(sem Semantics, ops []Operation) *Problem {
	return &Problem{partition: NewPartition(sem, ops), ops: ops}
}

// Search converts p into the input of the checkers search.Fast and search.Porcupine.
func (p *Problem) Search() *search.Problem {
	return &search.Problem{Model: strictModel{p.partition}, Steps: p.partition.Steps}
}

// strictModel wraps the sequential model of a partition. It also rejects the replies that were
// already found to be violations before the linearizability search began.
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

// Checked returns the number of operations in the history that the linearizability check covers.
func (p *Problem) Checked() int {
	checked, _, _ := p.partition.Counts()
	return checked
}

// Unknowns counts the operations whose outcome cannot be inferred from the history.
func (p *Problem) Unknowns() int {
	_, unknown, _ := p.partition.Counts()
	return unknown
}

// Placed converts a linearization found by search.Fast into a list of history operations. Pass the
// list to Replay to verify it independently.
func (p *Problem) Placed(order *search.Order) []Placed { return Order(p.partition, order) }

// Mismatch returns a readable explanation of a failed linearizability check. d holds the operation
// at which the check got stuck, and the partition state that contradicts its reply.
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

// Interrupted returns the resource limit that stopped the Porcupine linearizability checker, or ""
// if none did. It refers to the model from the latest call to p.Model. A failed check proves a
// violation only if the result is "".
func (p *Problem) Interrupted() string {
	if err := p.adapter.Err(); err != nil {
		return err.Error()
	}
	return ""
}

// Steps returns how many state transitions the linearizability checker has tried. It counts those of
// the model from the latest call to p.Model.
func (p *Problem) Steps() int64 { return p.adapter.Steps() }

// Cut runs purgelab's own linearizability checker (search.Fast) as a shortcut before the slower
// Porcupine checker. It returns true if it proves that the history is not linearizable. If it finds
// a linearization, it empties p.Operations, so that Porcupine passes at once.
//
// Deprecated: Use search.Fast.
func (p *Problem) Cut(ctx context.Context) (refuted bool) {
	r := search.Fast(ctx, p.Search(), p.limits, nil)
	if r.Linearizable {
		p.Operations = nil
	}
	return !r.Linearizable && r.Err == nil
}

// Stuck describes where the Porcupine linearizability checker failed: the longest sequence of
// operations that it could linearize, and the operation that could not come next.
type Stuck struct {
	// Order holds the indexes in Problem.Operations of the longest order found.
	Order []int
	// At is the index of the remaining operation that returned first.
	At int
	// Reason explains why the model rejects that operation.
	Reason string
}

// Explain diagnoses a failed linearizability check. Its argument is the longest sequence of
// operations that Porcupine could linearize. Explain returns the operation that cannot come next,
// and the reason. It returns false if the sequence already includes every required operation.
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

// Kept returns the state to which the partition rolls back if data loss keeps only the given number of
// leading entries of the linearization. It returns nil if the durability policy forbids that rollback.
//
// Deprecated: Only a search needs this method. Use search.Fast and Verify.
func (p *Proof) Kept(entries int) *State {
	if p.incarnations == nil || entries < p.incarnations.minKept {
		return nil
	}
	return p.incarnations.saved[entries].state
}

// Since returns the 1-based index of the latest execution of operation i in the linearization, or 0
// if there is none. lost is true if that execution was lost when the partition restarted as a new
// incarnation. Call Since only for a history that has such a restart.
//
// Deprecated: Only a search needs this method. Use search.Fast and Verify.
func (p *Proof) Since(i int32) (place int, lost bool) {
	if entries := p.incarnations.entries[i]; len(entries) > 0 {
		place = int(entries[len(entries)-1]) + 1
	}
	return place, p.incarnations.lost(i)
}
