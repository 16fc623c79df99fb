package stream

import (
	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// addDeletion adds the deletion of one message to the search. The refusal not-found is a read.
func (m *Model) addDeletion(s search.Step) {
	switch o := &m.Ops[s.Op]; {
	case !request.Refused(o):
		s.Class = m.ClassOf(operation.DeleteMessage, offsets.Of(o.Ask.At))
	case o.Answer.Code == op.NotFound:
		s.Flags = search.Observes
	default:
		return
	}
	m.noteDeletion(&m.Ops[s.Op])
	m.Push(s, machine.Part{})
}

func (m *Model) noteDeletion(o *operation.Op) {
	if !m.LateLimits || !request.Granted(o) {
		return
	}
	if m.deletedBy == nil {
		m.deletedBy = map[int64]int64{}
	}
	m.deletedBy[offsets.Of(o.Ask.At)] = o.Return
}

// deletedBefore reports whether the deletion of a message was acknowledged before the append of a newer one began.
func (m *Model) deletedBefore(older, newer *machine.Message) bool {
	time, deleted := m.deletedBy[older.At]
	return deleted && newer.AppendedBy != machine.NoOp && time < m.Ops[newer.AppendedBy].Call
}

func (x *streamStep) deleteMessage() bool {
	at := offsets.Of(x.Ask.At)
	stored := x.selectLive(at, at+1, "", 1)
	switch n, placed := x.model.PlacedAt(at); {
	case request.Refused(x.Op):
		return x.noneIn(at, at+1, "")
	case len(stored) > 0:
		x.forget(stored[0])
		x.noteDeleted(stored[0].Message)
		x.live = x.live.without(stored[0])
		x.purges = &removal{op: x.Index, from: at, below: at + 1, end: x.end, earlier: x.purges}
	case !request.Answered(x.Op) || x.oldStart <= at && at < x.oldEnd:
	case placed && at < x.end:
		m := x.model.ByPosition[n]
		return x.Reject(broker.WrongAcceptance, machine.By(m.AppendedBy, x.removedBy(m, at)), "the deletion found %s after it had been removed", m)
	case placed || !x.model.Holes:
		return x.Reject(broker.WrongAcceptance, machine.By(x.endBy), "the deletion found a message at %s, where none is stored", x.model.Position(at))
	}
	return true
}

// addRollup adds the purge of an append, which follows the step stored. Without a reply that purge may be
// missing even if the message was read, because a crash can fall between the two.
func (m *Model) addRollup(i, stored int32) {
	s := m.NewStep(i)
	if o := &m.Ops[i]; request.Answered(o) {
		s.After = stored
	} else {
		s.Flags, s.Return = search.Optional, min(o.Under().Fence, search.Forever)
	}
	m.Push(s, machine.Part{Phase: machine.Rollup})
}

// rollUp removes the messages that an append supersedes, once its own is stored.
func (x *streamStep) rollUp() {
	messages, filter := x.model.MessagesOf[x.Index], x.Ask.Subject
	if x.Ask.Rollup == operation.RollupAll {
		filter = ""
	}
	if at, _ := x.find(messages[len(messages)-1]); at != offsets.Unknown && at < x.end {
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
