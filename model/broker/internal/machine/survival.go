package machine

import (
	"purgelab/model/broker"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
)

// Some replies are wrong only while a message is stored. If nothing can have removed the message, a rule blames such a
// reply itself. Otherwise the history can be right until a poll returns the message, and the rule blames that poll.

// MayBeRemovedBy reports whether a limit or a request may have removed message m by the given time. The append and the
// position of m must be known.
func (p *History) MayBeRemovedBy(m *Message, time int64) bool {
	return p.Retention || p.Limits.IsSet() || p.RollsBack || p.Any(func(o *operation.Op) bool {
		switch at := offsets.Of(o.Ask.At); {
		case !o.Removes() || o.Call > time:
			return false
		case p.Late(o) || p.Cursors:
			return true
		case o.Outcome == operation.NoEffect || o.Return < p.Ops[m.AppendedBy].Call:
			return false
		case o.DeletesMessage():
			return at == m.At
		case o.F == operation.DeleteRecords:
			return at < 0 || m.At < at
		case o.F == operation.Purge && p.Kind == broker.Stream:
			return PurgeSelects(o, m) && p.mayFollow(m, o) >= request.Keep(o)
		}
		return true
	})
}

// mayFollow returns an upper bound on the number of messages after m that a purge selects by their subject.
func (p *History) mayFollow(m *Message, purge *operation.Op) (n int) {
	for _, other := range p.Messages {
		if (other.At == offsets.Unknown || other.At > m.At) &&
			(other.AppendedBy == NoOp || p.Ops[other.AppendedBy].Call <= purge.Return && broker.Matches(purge.Ask.Subject, other.Subject)) {
			n++
		}
	}
	return n
}

// ReaderAfter returns the first poll that shows message m to be stored after a time below m.needed. It prefers a read of
// the stream to a consumer's, because the violation can then be reproduced without consumers.
func (p *History) ReaderAfter(m *Message, time int64) int32 {
	first := int32(NoOp)
	precedes := func(a, b *operation.Op) bool {
		if request.Consumes(a) != request.Consumes(b) {
			return request.Consumes(b)
		}
		return a.Return < b.Return
	}
	for _, i := range m.Readers {
		if o := &p.Ops[i]; p.ShowsStored(i) && o.Call > time && (first == NoOp || precedes(o, &p.Ops[first])) {
			first = i
		}
	}
	return first
}

// PurgeSelects reports whether message m matches the subject and the cutoff of a purge.
func PurgeSelects(purge *operation.Op, m *Message) bool {
	below := offsets.Of(purge.Ask.At)
	return broker.Matches(purge.Ask.Subject, m.Subject) && (below <= 0 || m.At != offsets.Unknown && m.At < below)
}
