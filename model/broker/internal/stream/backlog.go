package stream

import (
	"slices"

	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
)

// findAcks fills m.acks.
func (m *Model) findAcks() {
	m.acks = map[delivery][]int32{}
	for i := range int32(len(m.Ops)) {
		o, named := &m.Ops[i], m.MessagesOf[i]
		if o.F != operation.Settle && !o.Ask.AutoCommit || request.Refused(o) || o.Outcome == operation.NoEffect {
			continue
		}
		if request.IsBlind(o) {
			named = []*machine.Message{nil}
		}
		for _, acked := range named {
			d := delivery{o.Ask.Key, acked}
			m.acks[d] = append(m.acks[d], i)
		}
	}
}

// backlog checks the number of messages that a Pulsar subscription has not acknowledged. Unlike the count of
// other streams, it includes those that were delivered.
func (x *streamStep) backlog() bool {
	if x.cursor.next == offsets.Unknown {
		x.advance(0)
	}
	if !x.Settled() {
		return true
	}
	m, from := x.model, x.cursor.acked
	if m.Redelivery {
		from = x.cursor.cleared
	}
	sent := func(i int32) bool { return m.Ops[i].Call <= x.Return }
	confirmed := func(i int32) bool { return request.Granted(&m.Ops[i]) && m.Ops[i].Return < x.Call && !m.Redelivery }
	anyAcked := slices.ContainsFunc(m.acks[delivery{x.Ask.Key, nil}], sent)
	least, most := int64(0), max(x.oldEnd-max(x.oldStart, from), 0)
	for e := range x.live.from(from) {
		acks := m.acks[delivery{x.Ask.Key, e.Message}]
		if !slices.ContainsFunc(acks, confirmed) {
			most++
		}
		if e.Offset >= max(x.cursor.acked, x.expirable, x.aged) && !anyAcked && !slices.ContainsFunc(acks, sent) {
			least++
		}
	}
	return x.CountIn(offsets.Span{Lo: least, Hi: most}, operation.Printable(x.Ask.Key)+" has a backlog of", machine.By(x.cursor.clearedBy, x.endBy, x.cursor.by))
}
