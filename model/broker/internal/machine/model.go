// Package machine defines Model, the interface of a broker's sequential state machine, and holds
// what all models share. A History indexes the messages of one partition, applies the rules that
// need no search, and collects the steps. Its fences bound when an operation of unknown outcome
// may take effect.
package machine

import (
	"purgelab/model/broker"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Model is the sequential model of one kind of broker, for one History.
type Model interface {
	// Initial lists the states in which the history may begin.
	Initial() []search.State
	// Add adds the steps of operation i to the history.
	Add(i int32)
	// Apply appends to out the states that may follow s by x, or none if s contradicts the reply.
	Apply(s search.State, x Execution, out []search.State) []search.State
	// CanWait is the method of search.Postponer.
	CanWait(s search.State, optional, required int32) bool

	// The other methods serve to describe an order that was found.

	// Contents returns the stored messages of s, oldest first, and the offset that the next message gets.
	Contents(s search.State) (stored []Entry, end int64)
	// InitialEnd returns the end of an initial state, and whether the broker had been written to before it.
	InitialEnd(s search.State) (end operation.Position, written bool)
	// Expired reports whether a step that is no request to remove messages has removed some.
	Expired(before, after search.State) bool
	// Floating returns the phase of an answered request that changes no state, and so may take effect at any
	// instant between its call and its return. It returns false if there is none.
	Floating(o *operation.Op) (Phase, bool)
	// NewExcuser returns the Excuser of an order that begins in the given state.
	NewExcuser(initial search.State) Excuser
}

// Excuser is called for the steps of an order in turn. It compares the states before and after x, and returns the
// allowance that explains the change, or "". An example is Retention, if messages vanished without a request: no
// single reply shows that. The step took effect no later than latest.
type Excuser func(x Execution, before, after search.State, latest int64) broker.Allowance
