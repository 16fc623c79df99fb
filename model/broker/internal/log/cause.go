package broker

import (
	"slices"

	"purgelab/model/operation"
)

// rejectIfRemoved rejects a poll that returned message m, if a step of the order removed m. It
// reports whether one did.
func (x *logStep) rejectIfRemoved(m *message) bool {
	var offset int64
	readable := func(s *logState) bool {
		i := slices.IndexFunc(s.entries, func(e entry) bool { return e.message == m && e.offset >= s.start.lo })
		if i >= 0 {
			offset = s.entries[i].offset
		}
		return i >= 0
	}
	if x.violation == nil || m.shared || m.recurs || readable(&x.logState) {
		return false
	}
	remover, s := lastStep(x.model.History, &x.execution, func(before, after *logState) bool {
		return (before.start.lo != after.start.lo || before.purgeBy != after.purgeBy) && !readable(after) && readable(before)
	})
	switch {
	case remover == noOp || x.model.Ops[remover].F == operation.NewIncarnation:
		return false
	case remover == s.purgeBy:
		x.reject(PurgedReturned, by(m.append, remover), "%s was read after a purge had removed it", m)
	default:
		x.reject(PurgedReturned, by(m.append, remover), "%s was read at offset %d after the start had moved to %d", m, offset, s.start.lo)
	}
	return true
}

// belowStart rejects a poll that returned message m from an offset below the log's start.
func (x *logStep) belowStart(m *message, offset int64) bool {
	return !x.rejectIfRemoved(m) &&
		x.reject(PurgedReturned, by(m.append, x.startBy), "%s was read at offset %d after the start had moved to %d", m, offset, x.start.lo)
}

// restartThatErased returns the purge that restarted the offsets while the log held something, and
// the generation that it began. It falls back to the latest purge.
func (x *logStep) restartThatErased(holds func(*logState) bool) (purge int32, generation int64) {
	i, s := lastStep(x.model.History, &x.execution, func(before, after *logState) bool {
		return before.purgeBy != after.purgeBy && holds(before) && !holds(after)
	})
	if i == noOp || x.model.Ops[i].F != operation.Purge {
		return x.purgeBy, x.generation.lo
	}
	return i, s.generation.lo
}

// purgeOf returns the purge that erased message m, and the generation that it began.
func (x *logStep) purgeOf(m *message) (purge int32, generation int64) {
	return x.restartThatErased(func(s *logState) bool {
		return slices.ContainsFunc(s.entries, func(e entry) bool { return e.message == m })
	})
}

// purgeOfBookmark returns the purge that erased the bookmark of the step's consumer.
func (x *logStep) purgeOfBookmark() int32 {
	key := x.key
	purge, _ := x.restartThatErased(func(s *logState) bool { return s.bookmarks[key].hi != absent })
	return purge
}
