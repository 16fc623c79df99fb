package contract

import (
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// A recording lacks the requests of a client that connects to the broker itself. On the wire, such a removal or commit
// is the same as the broker's loss, so the broker is blamed. A write leaves evidence: a record that no recorded request
// has sent anywhere, at an offset that none can have taken. The broker may have invented it, so neither verdict holds.

// unrecordedWrite returns a poll of a partition, or of one life of it, that has returned such a record, or nil.
func (t *topology) unrecordedWrite(part []operation.Op) *operation.Op {
	first, taken := int64(operation.Never), map[int64]bool{}
	for i := range part {
		switch o := &part[i]; {
		case o.F != operation.Append || o.Outcome == operation.NoEffect:
		case o.Answer.Position != nil:
			first = min(first, o.Answer.Position.Offset)
			for k := range o.Ask.Payloads {
				taken[o.Answer.Position.Offset+int64(k)] = true
			}
		case slices.ContainsFunc(o.Ask.Payloads, func(p op.Payload) bool { return !t.payloadsRead()[payloadIn{t.RecordedPartition(o.Partition), p}] }):
			return nil // the broker may have changed that record
		}
	}
	for i := range part {
		for _, r := range part[i].Answer.Records {
			if r.At != nil && r.At.Offset >= first && !taken[r.At.Offset] && !t.payloadsSent()[r.Payload] {
				return &part[i]
			}
		}
	}
	return nil
}

func (h *History) findPayloadsSent() map[op.Payload]bool {
	sent := map[op.Payload]bool{}
	for i := range h.Foreign {
		for _, payload := range h.Foreign[i].Ask.Payloads {
			sent[payload] = true
		}
	}
	return sent
}

func (t *topology) wordUnrecordedWrite(poll *operation.Op) string {
	return t.quote(poll) + " returned a record that no recorded request has written; a client has bypassed the recorder, or the broker has invented it"
}
