// Package problem turns the operations of one partition into a search.Problem on the model of
// their broker. It also interprets the result of the search: how much a pass has tested, which
// allowances it needed, and whether the other replies bear out the class of a violation.
package problem

import (
	"purgelab/model/broker"
	"purgelab/model/broker/internal/log"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/queue"
	"purgelab/model/broker/internal/request"
	"purgelab/model/broker/internal/stream"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Partition is the history of one partition as a search.Problem, with the model of its broker.
type Partition struct {
	*machine.History
	retainedMessages []*machine.Message // the cache of retained
}

// New prepares the operations of one partition for a search under rules. It does not change ops.
func New(rules broker.Rules, ops []operation.Op) *Partition {
	h := machine.NewHistory(rules, ops)
	switch rules.Kind {
	case broker.Log:
		h.AddSteps(log.New(h))
	case broker.Stream:
		h.AddSteps(stream.New(h))
	case broker.Queue:
		h.AddSteps(queue.New(h))
	}
	return &Partition{History: h}
}

// InitialEnd returns the log's end position at the start of the history, as the given linearization
// assumes it. It also reports whether the log had been written to before the history began.
func (p *Partition) InitialEnd(order *search.Order) (operation.Position, bool) {
	return p.Machine.InitialEnd(machine.Unfenced(order.Initial))
}

// InRange reports whether a log position is small enough for the checker, which packs each position
// into one int64.
func InRange(at *operation.Position) bool {
	if at != nil && at.Entry() {
		return at.Ledger < offsets.Infinite>>offsets.EntryBits && at.Offset >= -1 && at.Offset < 1<<offsets.EntryBits-1
	}
	return at == nil || -offsets.Infinite < at.Offset && at.Offset < offsets.Infinite
}

// IsComplete reports whether a history's replies are recorded in full. Every reply must include its log
// position. The positions must also have one format: all with a purge generation, or all without.
func IsComplete(ops []operation.Op) bool {
	var tagged, bare bool
	for i := range ops {
		o := &ops[i]
		if o.Partial() || o.Outcome == operation.Accepted && o.Ask.Expected == nil && o.Answer.Position == nil {
			return false
		}
		if at := o.Answer.Position; request.Answered(o) && request.ShowsPosition(o) {
			tagged, bare = tagged || offsets.IsTagged(at), bare || !offsets.IsTagged(at)
		}
	}
	return !(tagged && bare)
}
