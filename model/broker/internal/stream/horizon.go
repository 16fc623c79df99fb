package stream

import (
	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
)

// recent executes the phase machine.Recent.
func (x *streamStep) recent() bool {
	horizon := x.model.HorizonOf(x.Op)
	for _, m := range x.model.MessagesOf[x.Index] {
		if at, live := x.find(m); !live && m.Predates(horizon) {
			return x.Reject(broker.PurgedReturned, machine.By(m.AppendedBy, x.removedBy(m, at)), "%s was read after it had been removed, and later than a reader may lag", m)
		}
	}
	return true
}

// complete executes the phase machine.Complete.
func (x *streamStep) complete() bool {
	from, to := int64(0), int64(offsets.Infinite)
	anchored := x.Ask.Strategy == op.First
	if x.Ask.Strategy == op.AtOffset {
		from, anchored = max(offsets.Of(x.Ask.At), 0), len(x.model.ByPosition) > 0
		if x.getsBySequence() {
			to = from + 1
		}
	}
	for _, m := range x.model.MessagesOf[x.Index] {
		if anchored && !x.noneOverdue(from, m.At) {
			return false
		}
		from, anchored = m.At+1, m.At != offsets.Unknown
	}
	claimsEnd := x.model.ClaimsEnd(x.Op) || request.Refused(x.Op) && x.Answer.Code == op.NotFound
	return !anchored || !claimsEnd || x.noneOverdue(from, to)
}

// noneOverdue is noneIn for a reader that lags. It requires only the messages that are older than the reader's horizon,
// and that no limit may have removed from its replica.
func (x *streamStep) noneOverdue(from, to int64) bool {
	found := x.selectLive(max(from, x.removable()), to, x.Ask.Subject, 1)
	if len(found) == 0 || !found[0].Predates(x.model.HorizonOf(x.Op)) || x.model.LateLimits && x.model.Compacts() {
		return true
	}
	class := broker.LostAppend
	if request.Consumes(x.Op) {
		class = broker.LateDelivery
	}
	return x.Reject(class, machine.By(found[0].AppendedBy, x.cursor.by), "%s at %s is missing later than a reader may lag", found[0].Message, x.model.Position(found[0].Offset))
}
