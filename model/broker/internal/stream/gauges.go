package broker

import (
	"math/big"

	"purgelab/model/operation"
)

// This file checks the gauges of a whole stream. Those that follow from the stored messages are checked
// in the search. The size of a message is the broker's own matter, so sizes are compared between replies.

// gauges checks the gauges of a count whose number of messages is right.
func (x *streamStep) gauges() bool {
	if len(x.Answer.Gauges) == 0 || x.Answer.Count == nil {
		return true
	}
	if bytes, ok := x.Answer.Gauges[operation.StoredBytes]; ok && (bytes < 0 || (bytes == 0) != (*x.Answer.Count == 0)) {
		return x.reject(WrongSize, by(), "%s is %d, but the count is %d", operation.StoredBytes.Name(), bytes, *x.Answer.Count)
	}
	if x.oldStart < x.oldEnd {
		return true
	}
	stored := x.live[len(x.live)-int(*x.Answer.Count):] // the others have expired
	bytes, subjects := int64(0), map[string]bool{}
	for _, e := range stored {
		bytes, subjects[e.subject] = bytes+e.size, true
	}
	holes := int64(0)
	if len(stored) > 0 {
		holes = x.end - stored[0].offset - int64(len(stored))
	}
	causes := by(x.latestPurge(), x.endBy)
	return (x.model.Holes || x.gaugeIn(operation.HoleCount, exactly(holes), WrongHoles, causes)) &&
		(subjects[""] || x.gaugeIn(operation.SubjectCount, exactly(int64(len(subjects))), WrongCounter, causes)) &&
		(x.model.Limits.Bytes == 0 || x.gaugeIn(operation.StoredBytes, exactly(bytes), WrongSize, causes)) &&
		x.oldestTime(stored) && x.newestTime(stored)
}

func (x *streamStep) oldestTime(stored []entry) bool {
	shown, ok := x.Answer.Gauges[operation.OldestTime]
	switch {
	case !ok:
		return true
	case len(stored) == 0:
		return shown == 0 || x.reject(WrongBoundaryTime, by(x.latestPurge()), "%s is %d, but no message is stored", operation.OldestTime.Name(), shown)
	}
	return x.isTimeOf(operation.OldestTime, stored[0].message, "oldest")
}

// newestTime accepts the time of the newest stored message, and that of the last one appended.
func (x *streamStep) newestTime(stored []entry) bool {
	shown, ok := x.Answer.Gauges[operation.NewestTime]
	n, placed := x.model.placedAt(x.end - 1)
	switch {
	case !ok || !placed || x.model.placed[n].timestamp == shown:
		return true
	case len(stored) == 0:
		return shown == 0 || x.isTimeOf(operation.NewestTime, x.model.placed[n], "last")
	}
	newest := stored[len(stored)-1].message
	return x.model.placed[n].timestamp == unknown || newest.timestamp == shown || newest.timestamp == unknown ||
		x.isTimeOf(operation.NewestTime, x.model.placed[n], "last")
}

func (x *streamStep) isTimeOf(g operation.Gauge, m *message, which string) bool {
	shown := x.Answer.Gauges[g]
	return m.timestamp == unknown || m.timestamp == shown || !x.model.hasOwnTimestamp(m) ||
		x.reject(WrongBoundaryTime, by(m.append, m.stampedBy, x.latestPurge()), "%s is %d, but the %s message, %s, has timestamp %d", g.Name(), shown, which, m, m.timestamp)
}

// compareGauges checks each count of the whole stream against the earlier ones.
func (m *streamModel) compareGauges() {
	counts := m.effectiveByCall(func(o *operation.Op) bool {
		return o.F == operation.Count && checksCount(o) && o.Ask.Key == "" && selectsAll(o.Ask.Subject) && len(o.Answer.Gauges) > 0
	})
	if len(counts) == 0 {
		return
	}
	writes := m.activityOf(func(o *operation.Op) bool { return o.F == operation.Append || o.Removes() })
	equalUntil, previous, filled := m.equalSizesUntil(), int32(noOp), int32(noOp)
	for _, i := range counts {
		o := &m.Ops[i]
		if previous != noOp && *m.Ops[previous].Answer.Count == *o.Answer.Count && !writes.overlaps(&operation.Op{Call: m.Ops[previous].Call, Return: o.Return}) {
			m.checkUnchanged(previous, i, operation.StoredBytes, WrongSize)
			m.checkUnchanged(previous, i, operation.NewestTime, WrongBoundaryTime)
		}
		previous = i
		if o.Answer.Gauges[operation.StoredBytes] > 0 && *o.Answer.Count > 0 && o.Return < equalUntil {
			if filled != noOp {
				m.checkProportional(filled, i)
			}
			filled = i
		}
	}
}

func (m *streamModel) checkUnchanged(earlier, later int32, g operation.Gauge, class Class) {
	before, known := m.Ops[earlier].Answer.Gauges[g]
	if after, ok := m.Ops[later].Answer.Gauges[g]; ok && known && before != after {
		m.report(class, later, by(earlier), "%s changed from %d to %d, although no message was appended or removed", g.Name(), before, after)
	}
}

// checkProportional compares two counts of messages that all have the same size.
func (m *streamModel) checkProportional(earlier, later int32) {
	a, b := &m.Ops[earlier].Answer, &m.Ops[later].Answer
	size := func(a *operation.Answer) *big.Rat {
		return big.NewRat(a.Gauges[operation.StoredBytes], int64(*a.Count))
	}
	if size(a).Cmp(size(b)) != 0 {
		m.report(WrongSize, later, by(earlier, m.placed[0].append), "%s was %d with a count of %d and is %d with a count of %d, although all messages are equally long",
			operation.StoredBytes.Name(), a.Gauges[operation.StoredBytes], *a.Count, b.Gauges[operation.StoredBytes], *b.Count)
	}
}

// equalSizesUntil returns the time until which all messages of the stream are known to have the same size.
func (m *streamModel) equalSizesUntil() int64 {
	if len(m.placed) == 0 || m.placed[0].append == noOp || m.placed[0].at != m.firstPosition() && m.creation == noOp {
		return 0 // the stream may hold messages from before the recording
	}
	first, until := m.placed[0], int64(operation.Never)
	for _, other := range m.all {
		switch {
		case other.append == noOp:
			return 0
		case len(other.payload) != len(first.payload) || len(other.subject) != len(first.subject) || m.Ops[other.append].Removes(),
			len(m.Ops[other.append].Ask.DedupID) != len(m.Ops[first.append].Ask.DedupID):
			until = min(until, m.Ops[other.append].Call)
		}
	}
	return until
}
