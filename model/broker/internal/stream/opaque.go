package stream

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/undecided"
)

// prepareOpaque preprocesses the history of a broker whose message IDs are ordered but not numeric.
// It collects the requested IDs that belong to no known message. Such a broker must accept any ID,
// so prepareOpaque also reports a refused purge or poll as a violation.
func (m *Model) prepareOpaque() {
	for i := range int32(len(m.Ops)) {
		o := &m.Ops[i]
		if _, placed := m.PlacedAt(offsets.Of(o.Ask.At)); o.Ask.At != nil && !placed {
			m.vacant = append(m.vacant, offsets.Of(o.Ask.At))
		}
		if request.Refused(o) && (o.F == operation.Purge || o.F == operation.Poll && o.Answer.Code != op.NotFound) {
			m.Report(broker.WrongRefusal, i, machine.By(), "the %s was refused with %s, but every position is valid", o.F, o.Answer.Code)
		}
	}
	slices.Sort(m.vacant)
	m.vacant = slices.Compact(m.vacant)
	inBatch := func(x *machine.Message) bool {
		return x.At == offsets.Unknown && x.AppendedBy != machine.NoOp && len(m.MessagesOf[x.AppendedBy]) > 1
	}
	if len(m.vacant) > 0 && slices.ContainsFunc(m.Messages, inBatch) {
		m.vacant = nil // unrecordedOffset guesses one position per append
		m.Unsupported = undecided.PositionNotRecorded.Because("a batch has a message of unknown position, which may lie on either side of a requested position; record one message per append")
	}
}

// unrecordedOffset guesses the offset of an appended message whose ID the history does not record.
// The candidates are the log's end, and each unused ID that a request mentions before the next known
// message. The checker tries them all; x.variant is the index of the current guess.
func (x *streamStep) unrecordedOffset() int64 {
	m := x.model
	vacant := notBelow(m.vacant, x.end+1)
	if n, _ := m.PlacedAt(x.end); n < len(m.ByPosition) {
		vacant = vacant[:len(vacant)-len(notBelow(vacant, m.ByPosition[n].At))]
	}
	x.variants = len(vacant) + 1
	if x.Variant == 0 {
		return x.end
	}
	return vacant[x.Variant-1]
}

// lowestEnd finds the last known message below the given offset, and returns its offset plus 1. It
// returns 0 if there is no such message.
func (m *Model) lowestEnd(offset int64) int64 {
	if n, _ := m.PlacedAt(offset); n > 0 {
		return m.ByPosition[n-1].At + 1
	}
	return 0
}
