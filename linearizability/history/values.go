package history

import (
	"errors"
	"fmt"

	"purgelab/linearizability/internal/fields"
	"purgelab/model/op"
)

// brokerOnly is the set of fields that appear in histories of third-party brokers, such as NATS,
// but never in those of purgelab's own replica.
const brokerOnly = fields.Subject | fields.Keep | fields.Before | fields.FromStart | fields.Follows

// requestOf converts the decoded fields of an invoke event into a request.
func requestOf(kind op.Kind, partition op.Partition, v *fields.Values) (*op.Request, error) {
	r := &op.Request{
		Kind: kind, Partition: partition, Payloads: v.Payloads, Timestamp: v.AtTime, AutoCommit: v.AutoCommit,
		Strategy: v.Strategy, Reset: v.Reset, Which: v.Which, Intent: v.Intent, Session: v.Session, Sequence: v.Sequence,
		Incarnation: v.Incarnation, MayLose: v.MayLose, At: v.At.Native(), Bare: v.Has(fields.At) && v.At.Incarnation == 0,
	}
	if kind == op.Poll {
		r.Max = v.Max
	}
	if v.Has(fields.Expected) {
		r.Expected = new(v.Expected.Native())
	}
	var numbered bool
	switch r.Key, numbered = fields.ParseKey(v.Key); {
	case v.Has(brokerOnly):
		return nil, fmt.Errorf("%s: not a field of a replica's request", v.Written&brokerOnly)
	case r.MayLose != 0 && kind != op.NewIncarnation:
		return nil, fmt.Errorf("may_lose: allowed only on %s, not on %s", op.NewIncarnation, kind)
	case kind == op.Poll && !v.Has(fields.Max):
		return nil, errors.New("max: the poll's maximum number of records is required")
	case r.Expected != nil && r.Expected.Incarnation == 0:
		return nil, fmt.Errorf("expected: a full position is required, got the offset %d", r.Expected.Offset)
	case v.Has(fields.At) && v.At.Ledger != fields.NoLedger:
		return nil, errors.New("at: a replica's position has no ledger")
	case usesAt(r) && !v.Has(fields.At):
		return nil, fmt.Errorf("at: %s requires a position", kind)
	case v.Has(fields.Key) && !numbered:
		return nil, fmt.Errorf("key %q: expected consumer-<number> or group-<number>", v.Key)
	case usesKey(r) && !numbered:
		return nil, errors.New("key: the bookmark's consumer or group is required")
	case kind == op.ListOffsets && !v.Has(fields.Which):
		return nil, errors.New("which: earliest, latest or timestamp is required")
	}
	return r, nil
}

// setReply sets the event's reply from the decoded fields of an ok, fail or info event.
func (e *Event) setReply(v *fields.Values) error {
	e.Intent, e.Again, e.Note, e.Accepted = v.Intent, v.Again, v.Note, v.Accepted
	replied := v.Has(^(fields.Intent | fields.Again | fields.Note))
	switch {
	case e.Type == Info && replied:
		return errors.New("value: an info event has no reply and can hold only intent, again and note")
	case e.Type != OK && !replied:
		return nil
	case v.Accepted && (e.Type != OK || e.Kind != op.Purge || v.Code != op.OK):
		return fmt.Errorf("accepted: allowed only on the ok event of a purge without a code, not on the %s event of %s", e.Type, e.Kind)
	case e.Kind == op.NewIncarnation && (v.Position.Incarnation == 0 || v.Agreed.Incarnation == 0):
		return errors.New("position and agreed are required: the position of the new incarnation, and the last committed one of the previous")
	case v.Has(fields.Position) && v.Position.Ledger != fields.NoLedger:
		return errors.New("position: a replica's position has no ledger")
	case v.Count != 0 && v.Code != op.Gone && int(v.Count) != len(v.Records):
		return fmt.Errorf("count: %d differs from the number of records, %d", v.Count, len(v.Records))
	}
	r := &op.Reply{
		Code: v.Code, Position: v.Position.Native(), Found: v.Found, Timestamp: v.Timestamp, Count: max(v.Count, uint32(len(v.Records))),
		Start: op.Offset(v.Start), End: op.Offset(v.End), Session: v.Session, Agreed: v.Agreed.Native(),
	}
	for _, m := range v.Records {
		if m.Written&fields.At != 0 {
			return errors.New("records: a replica's record has no field at")
		}
		r.Records = append(r.Records, op.Record{Payload: m.Payload, Timestamp: m.Timestamp})
	}
	looksUp := e.Kind == op.GetBookmark || e.Kind == op.ListOffsets
	if looksUp && !v.Has(fields.Found) {
		r.Found = v.Has(fields.Position)
	}
	switch e.Reply = r; {
	case v.Accepted:
	case HasBounds(r.Code): // with a full position, an omitted start or end means 0
		e.Partial = !v.Has(fields.Position) || r.Position.Incarnation == 0 && r.Start == 0 && r.End == 0
	case !v.Has(fields.Position):
		e.Partial = looksUp && r.Code == op.OK && !v.Has(fields.Found) || HasPosition(e.Kind, r)
	}
	return nil
}
