package broker

import "purgelab/model/operation"

// timesRise reports whether the recorded timestamps never fall from one position to the next. A stream
// finds a time by binary search, so its look-ups are defined only then.
func (m *streamModel) timesRise() bool {
	latest := int64(unknown)
	for _, stored := range m.placed {
		if stored.timestamp != unknown && stored.timestamp < latest {
			return false
		}
		latest = max(latest, stored.timestamp)
	}
	return true
}

// checksTime reports whether o is a look-up by time whose result the model can check.
func (m *streamModel) checksTime(o *operation.Op) bool {
	return m.ordered && o.Kind().Arguments().Has(operation.FieldAtTime) && o.Ask.Timestamp != nil && !m.stale(o) && !m.truncations.overlaps(o)
}

// firstAtTime checks that a look-up by time may have found the given position: the message there is not
// too old, and no stored message before it is new enough. The position is infinite if it found nothing.
func (x *streamStep) firstAtTime(at int64) bool {
	if !x.model.checksTime(x.Op) {
		return true
	}
	asked, explanation := x.model.askedTime(x.Op), x.violation
	for _, e := range x.live {
		switch {
		case e.offset > at:
			return true
		case e.timestamp == unknown:
		case e.offset == at && e.timestamp < asked && x.model.hasOwnTimestamp(e.message):
			return x.reject(WrongLookup, by(e.append, e.stampedBy), "the look-up for time %d found %s, which has timestamp %d", asked, e.message, e.timestamp)
		case e.offset < at && e.timestamp >= asked:
			x.violation = nil
			gone := x.noneIn(e.offset, e.offset+1, x.Ask.Subject)
			if x.violation = explanation; !gone {
				return x.reject(WrongLookup, by(e.append, e.stampedBy, x.latestPurge()),
					"the look-up for time %d did not find %s at %s, which has timestamp %d", asked, e.message, x.model.position(e.offset), e.timestamp)
			}
		}
	}
	return true
}

// hasOwnTimestamp reports whether the timestamp of a message is exact. An append reports only that of
// its first message, which is a lower bound for the others.
func (m *streamModel) hasOwnTimestamp(stored *message) bool {
	return stored.stampedBy != stored.append || m.of[stored.append][0] == stored
}
