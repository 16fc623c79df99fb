package search

import (
	"context"
	"fmt"
)

// Limits bound the steps and the memory of a linearizability search. Zero means no limit. The search
// counts both itself instead of measuring time or heap, so a history reaches a limit at the same
// point on every host.
type Limits struct {
	Steps int64 // calls of Apply
	Bytes int64 // estimated size of the visited states
}

// contextInterval is the number of steps between two checks of the context.
const contextInterval = 64

// Budget counts the steps and the memory of a linearizability search. It has an error once either exceeds its limit,
// or the context has ended.
type Budget struct {
	ctx    context.Context
	limits Limits
	steps  int64
	bytes  int64
	err    error // the limit that was reached
}

// NewBudget returns a Budget of which nothing is spent.
func NewBudget(ctx context.Context, limits Limits) *Budget { return &Budget{ctx: ctx, limits: limits} }

// Count records one step of search work.
func (b *Budget) Count() {
	if b.err == nil && b.steps%contextInterval == 0 {
		b.err = b.ctx.Err()
	}
	b.steps++
	if b.err == nil && b.limits.Steps > 0 && b.steps > b.limits.Steps {
		b.err = fmt.Errorf("no verdict after %d steps of the model", b.limits.Steps)
	}
}

// Keep adds bytes to the memory that the search holds.
func (b *Budget) Keep(bytes int) {
	b.bytes += int64(bytes)
	if b.err == nil && b.limits.Bytes > 0 && b.bytes > b.limits.Bytes {
		b.err = fmt.Errorf("no verdict within %d MiB", b.limits.Bytes>>20)
	}
}

// Release records that the search holds no more memory.
func (b *Budget) Release() { b.bytes = 0 }

// Spent returns the number of steps so far.
func (b *Budget) Spent() int64 { return b.steps }

// Err names the limit that was reached, or returns nil.
func (b *Budget) Err() error { return b.err }

// meter runs the sequential model for a linearizability search, within a Budget.
type meter struct {
	*Problem
	Budget
	// pauseAt ends the current attempt, but not the search, at this count of steps.
	pauseAt int64
}

func newMeter(ctx context.Context, p *Problem, limits Limits) *meter {
	return &meter{Problem: p, Budget: *NewBudget(ctx, limits), pauseAt: Forever}
}

func (m *meter) apply(s State, step int32, out []State) []State {
	m.Count()
	return m.Model.Apply(s, step, out)
}

func (m *meter) stopped() bool { return m.err != nil || m.steps > m.pauseAt }

// Estimated bytes of a model state with its bookkeeping, and of one element of a linearization.
const (
	stateBytes = 512
	takenBytes = 24
)

// Sized is a State that reports the size of its lists, so that they count towards the memory limit.
// A State needs it if it may copy the lists of the previous state instead of sharing them.
type Sized interface {
	// Bytes estimates the size of the state's lists.
	Bytes() int
}

func sizeOf(s State) int {
	if sized, ok := s.(Sized); ok {
		return stateBytes + sized.Bytes()
	}
	return stateBytes
}
