// Package model is the reference model of one partition: it gives the replies that the
// contract requires when operations execute one at a time. It implements docs/contract.md
// and shares only package op with the implementation. TestModelIsSpec compares it with the
// TLA+ specification.
//
//	Semantics.Step(state, request, choice) → state', reply
//
// A State is immutable. Step returns a new State that shares memory with the old one, so
// states derived from one another must be used by a single goroutine. A Choice supplies the
// values that the contract leaves to the implementation, such as the timestamp of an append
// or the number of a new session. ChoiceOf takes them from a recorded reply.
//
// The package does not search for a linearization; package search does that on the models of
// package broker. Verify checks the order that a search found or a certificate lists.
//
// The model:
//
//	state.go, log.go       the state of a partition
//	step.go                the effect and the reply of each request
//	session.go             deduplication of retried requests
//	incarnation.go         new incarnations and the validity of old positions
//
// Its application to a recorded history:
//
//	history.go             what a history's operations show of the partition
//	replay.go              verifies an order
//	replay_incarnation.go  the rollback that precedes a new incarnation
//	executor.go            executes an operation and checks its reply
//	match.go               compares two replies
//	session_usage.go       finds the sessions that can affect a reply
//	omitted.go             finds the reply fields that a history does not record
//	removals.go            finds when messages may have been removed
//	partition.go           prepares operations for package broker, and converts orders back
//	describe.go            formats requests and replies
package model
