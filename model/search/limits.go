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

// meter runs the sequential model for a linearizability search. It counts transitions and memory,
// and stops the search when either exceeds its limit or the context ends.
type meter struct {
	*Problem
	ctx    context.Context
	limits Limits
	steps  int64
	bytes  int64
	err    error // the limit that was reached
	// pauseAt ends the current attempt, but not the search, at this count of steps.
	pauseAt int64
}

func newMeter(ctx context.Context, p *Problem, limits Limits) *meter {
	return &meter{Problem: p, ctx: ctx, limits: limits, pauseAt: Forever}
}

func (m *meter) apply(s State, step int32, out []State) []State {
	m.count()
	return m.Model.Apply(s, step, out)
}

// count records one step of search work. It sets m.err if the step limit is exceeded, or if its
// periodic check finds that the context has ended.
func (m *meter) count() {
	if m.err == nil && m.steps%contextInterval == 0 {
		m.err = m.ctx.Err()
	}
	m.steps++
	if m.err == nil && m.limits.Steps > 0 && m.steps > m.limits.Steps {
		m.err = fmt.Errorf("no verdict after %d steps of the model", m.limits.Steps)
	}
}

// keep adds bytes to the memory that the search holds, and sets m.err if that exceeds the limit.
func (m *meter) keep(bytes int) {
	m.bytes += int64(bytes)
	if m.err == nil && m.limits.Bytes > 0 && m.bytes > m.limits.Bytes {
		m.err = fmt.Errorf("no verdict within %d MiB", m.limits.Bytes>>20)
	}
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
