package stream

import (
	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/operation"
)

// timesRise reports whether the recorded timestamps never fall from one position to the next. A stream
// finds a time by binary search, so its look-ups are defined only then.
func (m *Model) timesRise() bool {
	latest := int64(offsets.Unknown)
	for _, stored := range m.ByPosition {
		if stored.Timestamp != offsets.Unknown && stored.Timestamp < latest {
			return false
		}
		latest = max(latest, stored.Timestamp)
	}
	return true
}

// checksTime reports whether o is a look-up by time whose result the model can check.
func (m *Model) checksTime(o *operation.Op) bool {
	return m.ordered && o.Kind().Arguments().Has(operation.FieldAtTime) && o.Ask.Timestamp != nil && !m.Stale(o) && !m.truncations.Overlaps(o)
}

// firstAtTime checks that a look-up by time may have found the given position: the message there is not
// too old, and no stored message before it is new enough. The position is infinite if it found nothing.
func (x *streamStep) firstAtTime(at int64) bool {
	if !x.model.checksTime(x.Op) {
		return true
	}
	asked, explanation := x.model.AskedTime(x.Op), x.Violation
	for e := range x.live.from(0) {
		switch {
		case e.Offset > at:
			return true
		case e.Timestamp == offsets.Unknown:
		case e.Offset == at && e.Timestamp < asked && x.model.hasOwnTimestamp(e.Message):
			return x.Reject(broker.WrongLookup, machine.By(e.AppendedBy, e.StampedBy), "the look-up for time %d found %s, which has timestamp %d", asked, e.Message, e.Timestamp)
		case e.Offset < at && e.Timestamp >= asked:
			x.Violation = nil
			gone := x.noneIn(e.Offset, e.Offset+1, x.Ask.Subject)
			if x.Violation = explanation; !gone {
				return x.Reject(broker.WrongLookup, machine.By(e.AppendedBy, e.StampedBy, x.latestPurge()),
					"the look-up for time %d did not find %s at %s, which has timestamp %d", asked, e.Message, x.model.Position(e.Offset), e.Timestamp)
			}
		}
	}
	return true
}

// hasOwnTimestamp reports whether the timestamp of a message is exact. An append reports only that of
// its first message, which is a lower bound for the others.
func (m *Model) hasOwnTimestamp(stored *machine.Message) bool {
	return stored.StampedBy != stored.AppendedBy || m.MessagesOf[stored.AppendedBy][0] == stored
}
