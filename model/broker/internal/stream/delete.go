package broker

import (
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// addDeletion adds the deletion of one message to the search. The refusal not-found is a read.
func (m *streamModel) addDeletion(s search.Step) {
	switch o := &m.Ops[s.Op]; {
	case !refused(o):
		s.Class = m.class(operation.DeleteMessage, offsetOf(o.Ask.At))
	case o.Answer.Code == op.NotFound:
		s.Flags = search.Observes
	default:
		return
	}
	m.push(s, part{})
}

func (x *streamStep) deleteMessage() bool {
	at := offsetOf(x.Ask.At)
	stored := x.selectLive(at, at+1, "", 1)
	switch n, placed := x.model.placedAt(at); {
	case refused(x.Op):
		return x.noneIn(at, at+1, "")
	case len(stored) > 0:
		i := seek(x.live, at)
		x.live, x.content, x.time = slices.Concat(x.live[:i], x.live[i+1:]), x.content-stored[0].hash(), max(x.time, stored[0].needed)
		x.purges = &removal{op: x.index, from: at, below: at + 1, end: x.end, earlier: x.purges}
	case !answered(x.Op) || x.oldStart <= at && at < x.oldEnd:
	case placed && at < x.end:
		m := x.model.placed[n]
		return x.reject(WrongAcceptance, by(m.append, x.removedBy(m, at)), "the deletion found %s after it had been removed", m)
	case placed || !x.model.Holes:
		return x.reject(WrongAcceptance, by(x.endBy), "the deletion found a message at %s, where none is stored", x.model.position(at))
	}
	return true
}

// addRollup adds the purge of an append, which follows the step stored. Without a reply that purge may be
// missing even if the message was read, because a crash can fall between the two.
func (m *streamModel) addRollup(i, stored int32) {
	s := m.step(i)
	if o := &m.Ops[i]; answered(o) {
		s.After = stored
	} else {
		s.Flags, s.Return = search.Optional, min(o.Under().Fence, search.Forever)
	}
	m.push(s, part{phase: rollup})
}

// rollUp removes the messages that an append supersedes, once its own is stored.
func (x *streamStep) rollUp() {
	messages, filter := x.model.of[x.index], x.Ask.Subject
	if x.Ask.Rollup == operation.RollupAll {
		filter = ""
	}
	if at, _ := x.find(messages[len(messages)-1]); at != unknown && at < x.end {
		x.remove(at, filter)
	}
}

// kindOfRemoval names a request that removes messages, for a violation's note.
func kindOfRemoval(o *operation.Op) string {
	switch o.F {
	case operation.Purge:
		return "a purge"
	case operation.Append:
		return "a rollup"
	}
	return "a deletion"
}

// removesOutOfOrder reports whether an operation may remove a message that no purge would remove at that time.
func removesOutOfOrder(o *operation.Op) bool { return o.Removes() && o.F != operation.Purge }
