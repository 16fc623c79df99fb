package contract

import (
	"cmp"
	"math"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// readings holds the offsets that some polls have returned, and those that they have returned or passed over.
type readings struct{ returned, passed spans }

// tallyRecords identifies a record by its offset, because equal ones share a payload, and a retry has the offset of the
// first attempt. From the first transaction on, a record that read_committed must return counts only if it has.
func (a *accountant) tallyRecords() {
	var appends []*operation.Op
	var all, committed readings
	var start int64 // the highest that a reply has shown
	for i := range a.ops {
		switch o := &a.ops[i]; {
		case isAcknowledgedAppend(o) && o.Answer.Position == nil:
			for _, payload := range o.Ask.Payloads {
				a.count(&a.Records, o, a.wasRead(o, payload), func() bool { return a.cutUnread(o, -1, o.Return) })
			}
		case isAcknowledgedAppend(o):
			appends = append(appends, o)
		case o.F == operation.ListOffsets && o.Ask.Which == op.EarliestOffset && o.Answer.Position != nil:
			start = max(start, o.Answer.Position.Offset)
		case o.Ask.ReadCommitted:
			committed.add(o)
			fallthrough
		default:
			all.add(o)
		}
	}
	for _, s := range []spans{all.returned, all.passed, committed.returned, committed.passed} {
		slices.SortFunc(s, func(x, y span) int { return cmp.Compare(x.from, y.from) })
	}
	slices.SortStableFunc(appends, func(x, y *operation.Op) int {
		return cmp.Or(cmp.Compare(x.Answer.Position.Offset, y.Answer.Position.Offset), cmp.Compare(x.Return, y.Return))
	})
	next, stableAt := int64(math.MinInt64), int64(0) // the last end of the transactions so far
	for _, o := range appends {
		switch t := o.Transaction; {
		case t == nil:
		case t.Acknowledgement() != nil:
			stableAt = max(stableAt, t.Acknowledgement().Return)
		case committed.passed.has(o.Answer.Position.Offset): // it has ended without a reply, as by a timeout
			stableAt = max(stableAt, o.Return)
		default:
			stableAt = operation.Never
		}
		mayBeAborted := o.Transaction != nil && !o.Transaction.Committed
		for k := range o.Ask.Payloads {
			offset := o.Answer.Position.Offset + int64(k)
			if offset < next {
				continue
			}
			next = offset + 1
			expired := offset < start && (a.anyRetention || o.Expires(k) != operation.Never)
			r := &all
			if stableAt != 0 && stableAt != operation.Never && !mayBeAborted && !expired && !a.cutUnread(o, offset, stableAt) {
				r = &committed
			}
			a.count(&a.Records, o, r.returned.has(offset), func() bool {
				// The model has verified why a poll passed over it.
				return expired || (mayBeAborted || o.Wire().Compaction != nil) && r.passed.has(offset) || a.cutUnread(o, offset, o.Return)
			})
		}
	}
}

func (r *readings) add(o *operation.Op) {
	var end int64
	for k, record := range o.Answer.Records {
		switch first := cmp.Or(o.Answer.Records[0].At, o.Answer.Position); {
		case record.At != nil:
			end = record.At.Offset + 1
		case first != nil:
			end = first.Offset + int64(k) + 1
		default:
			continue
		}
		r.returned.add(end-1, end)
	}
	if o.Answer.ResumeAt != nil {
		end = max(end, *o.Answer.ResumeAt)
	}
	if o.F == operation.Poll && o.Ask.Strategy == op.AtOffset && o.Ask.At.Offset < end {
		r.passed.add(o.Ask.At.Offset, end)
	}
}

// span holds the offsets from one up to, but not including, another.
type span struct{ from, to int64 }

type spans []span

func (s *spans) add(from, to int64) {
	if n := len(*s) - 1; n >= 0 && (*s)[n].to == from {
		(*s)[n].to = to
	} else {
		*s = append(*s, span{from, to})
	}
}

// has drops the spans that end before an offset. They must be sorted, and the offsets of successive calls must not fall.
func (s *spans) has(offset int64) bool {
	for len(*s) > 0 && (*s)[0].to <= offset {
		*s = (*s)[1:]
	}
	return len(*s) > 0 && (*s)[0].from <= offset
}
