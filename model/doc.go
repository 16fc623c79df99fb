// Package model is the sequential truth: what one partition answers when its
// operations happen one at a time. docs/contract.md lists every case; the
// package follows it and nothing else, and shares no code with the
// implementation, which it judges.
//
//	Semantics.Step(state, request, choice) → state', reply
//
// A State never changes: Step returns a new one that shares what it can with
// the old, so that a search can hold millions. States that come from one another
// belong to one goroutine. What the contract leaves open
// (the timestamp of an append, the generation of a purge without an intent,
// the number of a session, whether a range was still readable) comes in as a
// Choice; a judge takes it from the answer that it judges.
//
// The model is state.go, step.go, session.go and incarnation.go. TestModelIsSpec compares
// it with the specification. The other files apply it to a recorded history:
//
//	recording.go  executes a recorded operation and compares its reply
//	replay.go     proves a given order
//	history*.go   describe a history to package search, which looks for an order
//	problem.go    exposes that description, also as a porcupine model
package model
