package machine

import (
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// place identifies a message of another writer, whose payloads need not be unique.
type place struct {
	offset  int64
	payload op.Payload
}

func placeOf(r operation.Record) place { return place{offsets.Of(r.At), r.Payload} }

// indexOutside adds the messages that other writers have appended.
func (p *History) indexOutside() map[place]*Message {
	known := map[place]*Message{}
	for i := 0; i < len(p.Ops) && p.OtherWriters; i++ {
		for _, r := range p.Ops[i].Answer.Records {
			if r.Outside && known[placeOf(r)] == nil {
				m := p.newMessage(r.Payload, NoOp)
				m.Outside, known[placeOf(r)] = true, m
			}
		}
	}
	return known
}

// addOutsideTransaction adds one that stands for those of other writers. They may hold up a reader anywhere, at any time.
func (p *History) addOutsideTransaction() {
	if p.OtherWriters {
		unknown := &operation.Transaction{CommitCall: operation.Never}
		p.Transactions = append(p.Transactions, &Transaction{Transaction: unknown, Closed: operation.Never, ClosedBy: NoOp})
	}
}
