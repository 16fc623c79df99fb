package traffic

import (
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// With adapter.CumulativeAcks, an ack also covers the consumer's earlier messages. The history names them all, so
// the checker needs no further rule. No requests may race.

// trackDeliveries updates the unacknowledged messages of each consumer after a successful request.
func (t *Traffic) trackDeliveries(o *operation.Op, pull bool) {
	switch key := o.Ask.Key; {
	case !t.profile.Has(adapter.CumulativeAcks):
	case pull:
		t.unacked[key] = append(t.unacked[key], o.Answer.Records...)
	case o.F == operation.Settle:
		t.unacked[key] = slices.DeleteFunc(t.unacked[key], func(r operation.Record) bool { return slices.Contains(o.Ask.Payloads, r.Payload) })
	case o.F == operation.SeekConsumer || o.F == operation.DeleteConsumer:
		delete(t.unacked, key)
	case o.F == operation.RecreateTopic:
		clear(t.unacked)
	}
}

// addCovered adds the messages that an ack covers after the one that it names.
func (t *Traffic) addCovered(ack *operation.Ask) {
	unacked := t.unacked[ack.Key]
	named := slices.IndexFunc(unacked, func(r operation.Record) bool { return r.Payload == ack.Payloads[0] })
	for _, r := range unacked {
		if named >= 0 && r.At.Offset < unacked[named].At.Offset && !slices.Contains(ack.Payloads, r.Payload) {
			ack.Payloads = append(slices.Clip(ack.Payloads), r.Payload)
		}
	}
}
