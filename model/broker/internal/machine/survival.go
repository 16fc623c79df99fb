package broker

import "purgelab/model/operation"

// Some replies are wrong only while a message is stored. If nothing can have removed the message, a rule blames such a
// reply itself. Otherwise the history can be right until a poll returns the message, and the rule blames that poll.

// mayBeRemovedBy reports whether a limit or a request may have removed message m by the given time. The append and the
// position of m must be known.
func (p *History) mayBeRemovedBy(m *message, time int64) bool {
	return p.Retention || p.Limits.isSet() || p.rollsBack || p.any(func(o *operation.Op) bool {
		switch at := offsetOf(o.Ask.At); {
		case !o.Removes() || o.Call > time:
			return false
		case p.late(o) || p.Cursors:
			return true
		case o.Outcome == operation.NoEffect || o.Return < p.Ops[m.append].Call:
			return false
		case o.DeletesMessage():
			return at == m.at
		case o.F == operation.DeleteRecords:
			return at < 0 || m.at < at
		case o.F == operation.Purge && p.Kind == Stream:
			return purgeSelects(o, m) && p.mayFollow(m, o) >= keep(o)
		}
		return true
	})
}

// mayFollow returns an upper bound on the number of messages after m that a purge selects by their subject.
func (p *History) mayFollow(m *message, purge *operation.Op) (n int) {
	for _, other := range p.all {
		if (other.at == unknown || other.at > m.at) &&
			(other.append == noOp || p.Ops[other.append].Call <= purge.Return && Matches(purge.Ask.Subject, other.subject)) {
			n++
		}
	}
	return n
}

// readerAfter returns the first poll that shows message m to be stored after a time below m.needed. It prefers a read of
// the stream to a consumer's, because the violation can then be reproduced without consumers.
func (p *History) readerAfter(m *message, time int64) int32 {
	first := int32(noOp)
	precedes := func(a, b *operation.Op) bool {
		if consumes(a) != consumes(b) {
			return consumes(b)
		}
		return a.Return < b.Return
	}
	for _, i := range m.readers {
		if o := &p.Ops[i]; p.showsStored(i) && o.Call > time && (first == noOp || precedes(o, &p.Ops[first])) {
			first = i
		}
	}
	return first
}

// purgeSelects reports whether message m matches the subject and the cutoff of a purge.
func purgeSelects(purge *operation.Op, m *message) bool {
	below := offsetOf(purge.Ask.At)
	return Matches(purge.Ask.Subject, m.subject) && (below <= 0 || m.at != unknown && m.at < below)
}
