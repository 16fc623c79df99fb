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
// Porcupine searches this model for a linearization, and assumes none of its rules. The fast
// search runs on the models of package broker, which share no rule with this one. Verify checks
// the order that either has found or a certificate lists.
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
//	effects.go             finds what the replies show of the removals
//	partition.go           prepares operations for package broker, and converts orders back
//	describe.go            formats requests and replies
//
// Porcupine's search:
//
//	search_porcupine.go    the passes, and the order of the operations that have a reply
//	search_optional.go     executions without a reply
//	search_incarnation.go  the state from which a new incarnation continues
//	search_deadline.go     a bound on the delay of accepted purges
//	search_guide.go        what replies show of the executions without one
//	search_ceiling.go      what they show of the earlier states
//	indexset.go            sets of executions
package model
