package broker

import (
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Partition is the history of one partition as a search.Problem, with the model of its broker.
type Partition struct {
	*History
	retainedMessages []*message // the cache of retained
}

// New prepares the operations of one partition for a search under rules. It does not change ops.
func New(rules Rules, ops []operation.Op) *Partition {
	h := NewHistory(rules, ops)
	switch rules.Kind {
	case Log:
		h.AddSteps(newLog(h))
	case Stream:
		h.AddSteps(newStream(h))
	case Queue:
		h.AddSteps(newQueue(h))
	}
	return &Partition{History: h}
}

// InitialEnd returns the log's end position at the start of the history, as the given linearization
// assumes it. It also reports whether the log had been written to before the history began.
func (p *Partition) InitialEnd(order *search.Order) (operation.Position, bool) {
	return p.machine.InitialEnd(unfenced(order.Initial))
}

// InRange reports whether a log position is small enough for the checker, which packs each position
// into one int64.
func InRange(at *operation.Position) bool {
	if at != nil && at.Entry() {
		return at.Ledger < infinite>>entryBits && at.Offset >= -1 && at.Offset < 1<<entryBits-1
	}
	return at == nil || -infinite < at.Offset && at.Offset < infinite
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
		if at := o.Answer.Position; answered(o) && showsPosition(o) {
			tagged, bare = tagged || isTagged(at), bare || !isTagged(at)
		}
	}
	return !(tagged && bare)
}
