package log

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/operation"
)

// rejectIfRemoved rejects a poll that returned message m, if a step of the order removed m. It
// reports whether one did.
func (x *logStep) rejectIfRemoved(m *machine.Message) bool {
	var offset int64
	readable := func(s *logState) bool {
		i := slices.IndexFunc(s.entries, func(e machine.Entry) bool {
			return e.Message == m && e.Offset >= s.start.Lo && !s.compacted.Has(e.Offset)
		})
		if i >= 0 {
			offset = s.entries[i].Offset
		}
		return i >= 0
	}
	if x.Violation == nil || m.Shared || m.Recurs || readable(&x.logState) {
		return false
	}
	remover, s := machine.LastStep(x.model.History, &x.Execution, func(before, after *logState) bool {
		return (before.start.Lo != after.start.Lo || before.purgeBy != after.purgeBy) && !readable(after) && readable(before)
	})
	switch {
	case remover == machine.NoOp || x.model.Ops[remover].F == operation.NewIncarnation:
		return false
	case remover == s.purgeBy:
		x.Reject(broker.PurgedReturned, machine.By(m.AppendedBy, remover), "%s was read after a purge had removed it", m)
	default:
		x.Reject(broker.PurgedReturned, machine.By(m.AppendedBy, remover), "%s was read at offset %d after the start had moved to %d", m, offset, s.start.Lo)
	}
	return true
}

// belowStart rejects a poll that returned message m from an offset below the log's start.
func (x *logStep) belowStart(m *machine.Message, offset int64) bool {
	return !x.rejectIfRemoved(m) &&
		x.Reject(broker.PurgedReturned, machine.By(m.AppendedBy, x.startBy), "%s was read at offset %d after the start had moved to %d", m, offset, x.start.Lo)
}

// restartThatErased returns the purge that restarted the offsets while the log held something, and
// the generation that it began. It falls back to the latest purge.
func (x *logStep) restartThatErased(holds func(*logState) bool) (purge int32, generation int64) {
	i, s := machine.LastStep(x.model.History, &x.Execution, func(before, after *logState) bool {
		return before.purgeBy != after.purgeBy && holds(before) && !holds(after)
	})
	if i == machine.NoOp || x.model.Ops[i].F != operation.Purge {
		return x.purgeBy, x.generation.Lo
	}
	return i, s.generation.Lo
}

// purgeOf returns the purge that erased message m, and the generation that it began.
func (x *logStep) purgeOf(m *machine.Message) (purge int32, generation int64) {
	return x.restartThatErased(func(s *logState) bool {
		return slices.ContainsFunc(s.entries, func(e machine.Entry) bool { return e.Message == m && !s.compacted.Has(e.Offset) })
	})
}

// purgeOfBookmark returns the purge that erased the bookmark of the step's consumer.
func (x *logStep) purgeOfBookmark() int32 {
	key := x.Key
	purge, _ := x.restartThatErased(func(s *logState) bool { return s.bookmarks[key].Hi != absent })
	return purge
}
