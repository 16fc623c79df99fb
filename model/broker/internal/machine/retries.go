package machine

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// A broker recognizes a retry by its session and sequence number, or by its Ask.DedupID. This file has the rule for
// brokers other than purgelab's replicas, whose sessions are part of the state (session.go in package log).
//
// NATS and Kafka keep identities in memory, where a purge leaves them alone. A restart or a snapshot may rebuild
// them from the stored messages. A DedupID may therefore be forgotten once its message is removed, but only in a fault.

// requestID is what the attempts of one request have in common.
type requestID struct {
	request.Number
	f, dedupID string
}

// mergeRetries merges the attempts of each request into one operation, which takes effect between the first call
// and the first acknowledgement.
func (p *History) mergeRetries() {
	first, cloned := map[requestID]int32{}, false
	// edit returns an operation that may be changed. The caller's own must stay as they are.
	edit := func(i int32) *operation.Op {
		if !cloned {
			p.Ops, cloned = slices.Clone(p.Ops), true
		}
		return &p.Ops[i]
	}
	for i := range int32(len(p.Ops)) {
		o := &p.Ops[i]
		if o.Ask.Sequence == nil && !request.HasDedupID(o) || !request.Granted(o) && o.Outcome != operation.Unknown || request.IsRead(o) {
			continue
		}
		id := requestID{Number: request.NumberOf(o), f: o.F}
		if request.HasDedupID(o) {
			id = requestID{dedupID: o.Ask.DedupID}
		}
		j, seen := first[id]
		earlier := &p.Ops[j]
		a, b := earlier.Answer.Position, o.Answer.Position
		placed, same := a != nil && b != nil, slices.Equal(earlier.Ask.Payloads, o.Ask.Payloads)
		switch {
		case !seen && request.HasDedupID(o) && o.Again && p.Excerpt != broker.Whole: // the excerpt may lack the first attempt
			dropReply(edit(i))
		case !seen || !same && !request.HasDedupID(o):
			first[id] = i
		case placed && *a != *b && !request.HasDedupID(o):
			p.Report(broker.RetriedTwice, i, By(j), "sequence %d of session %d was answered with %s and with %s", id.Sequence, id.Session, a, b)
		case placed && *a != *b: // see checkStoredOnce
			first[id] = i
		case same:
			kept, dropped := j, i
			if o.Return < earlier.Return {
				kept, dropped = i, j
			}
			edit(kept).Call = min(earlier.Call, o.Call)
			first[id], p.Repeat[dropped] = kept, true
		case placed && earlier.Return < o.Call:
			p.Repeat[i] = true
		default: // only a read can show which of the two payloads was stored
			if earlier.Return >= o.Call {
				dropReply(edit(j))
			}
			dropReply(edit(i))
			first[id] = i
		}
	}
}

func dropReply(o *operation.Op) {
	o.Outcome, o.Return, o.Answer = operation.Unknown, operation.Never, operation.Answer{Code: op.OK}
}

// checkStoredOnce reports two messages with one DedupID, unless the broker may have forgotten the first.
func (p *History) checkStoredOnce() {
	latest := map[string]*Message{}
	for _, m := range p.ByPosition {
		if m.AppendedBy == NoOp || !request.HasDedupID(&p.Ops[m.AppendedBy]) {
			continue
		}
		id := p.Ops[m.AppendedBy].Ask.DedupID
		first := latest[id]
		if latest[id] = m; first == nil {
			continue
		}
		const twice = "%s at %s and %s at %s have the same id"
		switch a, b := p.Position(first.At), p.Position(m.At); {
		case p.Ops[first.AppendedBy].Under().Fault > m.Stored:
			p.Report(broker.RetriedTwice, m.PlacedBy, By(first.AppendedBy, first.PlacedBy, m.AppendedBy), twice+", and no fault lies between them", first, a, m, b)
		case !p.MayBeRemovedBy(first, m.Stored):
			p.Report(broker.RetriedTwice, m.PlacedBy, By(first.AppendedBy, first.PlacedBy, m.AppendedBy), twice+", and nothing had removed the first", first, a, m, b)
		case first.Needed > m.Stored:
			p.Report(broker.RetriedTwice, p.ReaderAfter(first, m.Stored), By(first.AppendedBy, m.AppendedBy, m.PlacedBy), twice+", and the first is still stored", first, a, m, b)
		}
	}
}
