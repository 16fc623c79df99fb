package stream

import (
	"math/big"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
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
		return x.Reject(broker.WrongSize, machine.By(), "%s is %d, but the count is %d", operation.StoredBytes.Name(), bytes, *x.Answer.Count)
	}
	if x.oldStart < x.oldEnd {
		return true
	}
	stored := x.live.all()[x.live.len()-int(*x.Answer.Count):] // the others have expired
	bytes, subjects := int64(0), map[string]bool{}
	for _, e := range stored {
		bytes, subjects[e.Subject] = bytes+e.Size, true
	}
	holes := int64(0)
	if len(stored) > 0 {
		holes = x.end - stored[0].Offset - int64(len(stored))
	}
	causes := machine.By(x.latestPurge(), x.endBy)
	return (x.model.Holes || x.GaugeIn(operation.HoleCount, offsets.Exactly(holes), broker.WrongHoles, causes)) &&
		(subjects[""] || x.GaugeIn(operation.SubjectCount, offsets.Exactly(int64(len(subjects))), broker.WrongCounter, causes)) &&
		(x.model.Limits.Bytes == 0 || x.GaugeIn(operation.StoredBytes, offsets.Exactly(bytes), broker.WrongSize, causes)) &&
		x.oldestTime(stored) && x.newestTime(stored)
}

func (x *streamStep) oldestTime(stored []machine.Entry) bool {
	shown, ok := x.Answer.Gauges[operation.OldestTime]
	switch {
	case !ok:
		return true
	case len(stored) == 0:
		return shown == 0 || x.Reject(broker.WrongBoundaryTime, machine.By(x.latestPurge()), "%s is %d, but no message is stored", operation.OldestTime.Name(), shown)
	}
	return x.isTimeOf(operation.OldestTime, stored[0].Message, "oldest")
}

// newestTime accepts the time of the newest stored message, and that of the last one appended.
func (x *streamStep) newestTime(stored []machine.Entry) bool {
	shown, ok := x.Answer.Gauges[operation.NewestTime]
	n, placed := x.model.PlacedAt(x.end - 1)
	switch {
	case !ok || !placed || x.model.ByPosition[n].Timestamp == shown:
		return true
	case len(stored) == 0:
		return shown == 0 || x.isTimeOf(operation.NewestTime, x.model.ByPosition[n], "last")
	}
	newest := stored[len(stored)-1].Message
	return x.model.ByPosition[n].Timestamp == offsets.Unknown || newest.Timestamp == shown || newest.Timestamp == offsets.Unknown ||
		x.isTimeOf(operation.NewestTime, x.model.ByPosition[n], "last")
}

func (x *streamStep) isTimeOf(g operation.Gauge, m *machine.Message, which string) bool {
	shown := x.Answer.Gauges[g]
	return m.Timestamp == offsets.Unknown || m.Timestamp == shown || !x.model.hasOwnTimestamp(m) ||
		x.Reject(broker.WrongBoundaryTime, machine.By(m.AppendedBy, m.StampedBy, x.latestPurge()), "%s is %d, but the %s message, %s, has timestamp %d", g.Name(), shown, which, m, m.Timestamp)
}

// compareGauges checks each count of the whole stream against the earlier ones.
func (m *Model) compareGauges() {
	counts := m.EffectiveByCall(func(o *operation.Op) bool {
		return o.F == operation.Count && request.ChecksCount(o) && o.Ask.Key == "" && broker.SelectsAll(o.Ask.Subject) && len(o.Answer.Gauges) > 0
	})
	if len(counts) == 0 {
		return
	}
	writes := m.ActivityOf(func(o *operation.Op) bool { return o.F == operation.Append || o.Removes() })
	equalUntil, previous, filled := m.equalSizesUntil(), int32(machine.NoOp), int32(machine.NoOp)
	for _, i := range counts {
		o := &m.Ops[i]
		if previous != machine.NoOp && *m.Ops[previous].Answer.Count == *o.Answer.Count && !writes.Overlaps(&operation.Op{Call: m.Ops[previous].Call, Return: o.Return}) {
			m.checkUnchanged(previous, i, operation.StoredBytes, broker.WrongSize)
			m.checkUnchanged(previous, i, operation.NewestTime, broker.WrongBoundaryTime)
		}
		previous = i
		if o.Answer.Gauges[operation.StoredBytes] > 0 && *o.Answer.Count > 0 && o.Return < equalUntil {
			if filled != machine.NoOp {
				m.checkProportional(filled, i)
			}
			filled = i
		}
	}
}

func (m *Model) checkUnchanged(earlier, later int32, g operation.Gauge, class broker.Class) {
	before, known := m.Ops[earlier].Answer.Gauges[g]
	if after, ok := m.Ops[later].Answer.Gauges[g]; ok && known && before != after {
		m.Report(class, later, machine.By(earlier), "%s changed from %d to %d, although no message was appended or removed", g.Name(), before, after)
	}
}

// checkProportional compares two counts of messages that all have the same size.
func (m *Model) checkProportional(earlier, later int32) {
	a, b := &m.Ops[earlier].Answer, &m.Ops[later].Answer
	size := func(a *operation.Answer) *big.Rat {
		return big.NewRat(a.Gauges[operation.StoredBytes], int64(*a.Count))
	}
	if size(a).Cmp(size(b)) != 0 {
		m.Report(broker.WrongSize, later, machine.By(earlier, m.ByPosition[0].AppendedBy), "%s was %d with a count of %d and is %d with a count of %d, although all messages are equally long",
			operation.StoredBytes.Name(), a.Gauges[operation.StoredBytes], *a.Count, b.Gauges[operation.StoredBytes], *b.Count)
	}
}

// equalSizesUntil returns the time until which all messages of the stream are known to have the same size.
func (m *Model) equalSizesUntil() int64 {
	if len(m.ByPosition) == 0 || m.ByPosition[0].AppendedBy == machine.NoOp || m.ByPosition[0].At != m.firstPosition() && m.Creation == machine.NoOp {
		return 0 // the stream may hold messages from before the recording
	}
	first, until := m.ByPosition[0], int64(operation.Never)
	for _, other := range m.Messages {
		switch {
		case other.AppendedBy == machine.NoOp:
			return 0
		case len(other.Payload) != len(first.Payload) || len(other.Subject) != len(first.Subject) || m.Ops[other.AppendedBy].Removes(),
			len(m.Ops[other.AppendedBy].Ask.DedupID) != len(m.Ops[first.AppendedBy].Ask.DedupID):
			until = min(until, m.Ops[other.AppendedBy].Call)
		}
	}
	return until
}
