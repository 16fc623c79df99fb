package model

import (
	"math"

	"purgelab/model/op"
)

// Operation is one operation of a recorded history of one partition.
type Operation struct {
	Client  int
	Request *op.Request
	// Reply is the reply that the client received, or nil if the outcome is unknown.
	// Operations known to have had no effect are not included in the history.
	Reply *op.Reply
	// Promise is set instead of Reply for a purge that was acknowledged when its intent was
	// committed. The purge takes effect once, at any time after its call, and Promise is the
	// reply that the model must give at that point.
	Promise *op.Reply
	// Call < Return. Return is ignored if the outcome is unknown.
	Call, Return int64
	// Line identifies the operation in reports.
	Line int
	// Again is true if more than one copy of the request may have reached the partition.
	Again bool
	// Partial is true if the reply omits its position, or an error reply its bounds.
	Partial bool
}

// forever is the return time of an operation whose outcome is unknown.
const forever = math.MaxInt64

// firstIncarnation returns the partition's incarnation at the start of a history, and whether the
// history has a request to start a new incarnation.
//
// If such a request was answered, its reply names the previous incarnation, and that is the result.
// Otherwise the result is the highest incarnation in any reply, or in any request not rejected as
// stale. If such a request went unanswered, purges that were acknowledged before being applied are
// ignored: they may name an incarnation that never began.
func firstIncarnation(ops []Operation) (i op.Incarnation, reincarnated bool) {
	i = 1
	var promised op.Incarnation
	for n := range ops {
		if ops[n].Request.Kind == op.NewIncarnation {
			if reincarnated = true; ops[n].Reply != nil {
				return ops[n].Reply.Agreed.Incarnation, true
			}
		}
		if a := ops[n].Reply; a != nil {
			i = max(i, a.Position.Incarnation)
		}
		if a := ops[n].Promise; a != nil {
			promised = max(promised, a.Position.Incarnation)
		}
		if r := ops[n].Reply; r != nil && r.Code != op.StaleIncarnation {
			i = max(i, ops[n].Request.Incarnation)
		}
	}
	if !reincarnated {
		i = max(i, promised)
	}
	return i, reincarnated
}
