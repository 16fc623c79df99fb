package foreign

import (
	"errors"
	"fmt"

	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/fields"
	"purgelab/model/op"
)

// pools allocate, in blocks, the values that the optional pointer fields of operations refer to.
type pools struct {
	positions  fields.Pool[Position]
	counts     fields.Pool[uint32]
	offsets    fields.Pool[int64]
	timestamps fields.Pool[op.Timestamp]
	sequences  fields.Pool[op.Sequence]
	truths     fields.Pool[bool]
	records    fields.Pool[Record]
}

// ifWritten turns an optional field of a history event into a pointer. It returns a pointer to a copy of
// value if the field is in written, the set of fields present in the event, and nil otherwise.
func ifWritten[T any](pool *fields.Pool[T], written, field fields.Set, value T) *T {
	if written&field == 0 {
		return nil
	}
	return pool.New(value)
}

func (p *pools) position(written, field fields.Set, at fields.Place) *Position {
	return ifWritten(&p.positions, written, field, placed(at))
}

func (p *pools) setAsk(o *Op, v *fields.Values) {
	o.Ask = Ask{
		Payloads: v.Payloads, Key: v.Key, Subject: v.Subject, Strategy: v.Strategy, Reset: v.Reset, AutoCommit: v.AutoCommit,
		Which: v.Which, MayLose: v.MayLose, Session: v.Session, Intent: v.Intent, Incarnation: v.Incarnation,
		At:        p.position(v.Written, fields.At, v.At),
		Expected:  p.position(v.Written, fields.Expected, v.Expected),
		Max:       ifWritten(&p.counts, v.Written, fields.Max, v.Max),
		Keep:      ifWritten(&p.counts, v.Written, fields.Keep, v.Keep),
		Timestamp: ifWritten(&p.timestamps, v.Written, fields.AtTime, v.AtTime),
		Sequence:  ifWritten(&p.sequences, v.Written, fields.Sequence, v.Sequence),
	}
	o.Before, o.FromStart, o.Follows = p.position(v.Written, fields.Before, v.Before), v.FromStart, v.Follows
}

func (p *pools) answer(v *fields.Values) Answer {
	a := Answer{
		Code:      v.Code,
		Position:  p.position(v.Written, fields.Position, v.Position),
		Agreed:    p.position(v.Written, fields.Agreed, v.Agreed),
		Count:     ifWritten(&p.counts, v.Written, fields.Count, v.Count),
		Found:     ifWritten(&p.truths, v.Written, fields.Found, v.Found),
		Timestamp: ifWritten(&p.timestamps, v.Written, fields.Timestamp, v.Timestamp),
		Start:     ifWritten(&p.offsets, v.Written, fields.Start, v.Start),
		End:       ifWritten(&p.offsets, v.Written, fields.End, v.End),
	}
	if v.Has(fields.Records) {
		a.Records = p.records.Take(len(v.Records))
	}
	for k, m := range v.Records {
		a.Records[k] = Record{p.position(m.Written, fields.At, m.At), m.Payload, ifWritten(&p.timestamps, m.Written, fields.Timestamp, m.Timestamp)}
	}
	return a
}

// complete classifies an operation as answered, accepted, unknown or without effect, and sets
// o.Outcome. It goes by the type of the return event (ok, fail or info) and by the reply's error
// code, which must already be parsed into o.Answer.
func (r *Reader) complete(o *Op, kind history.Type, accepted bool) error {
	a := &o.Answer
	switch {
	case accepted && (kind != history.OK || o.F != Purge || a.Code != op.OK):
		return fmt.Errorf("accepted: allowed only on the ok event of a purge without a code, not on the %s event of %s", kind, o.F)
	case accepted:
		o.Outcome = history.Accepted
	case kind == history.Info:
		o.Outcome = history.Unknown
	case kind == history.Fail && (a.Code == op.OK || !history.Judged(a.Code)):
		o.Outcome = history.NoEffect
	case !history.Judged(a.Code):
		return fmt.Errorf("code: %s means that the request had no effect; record it as fail, not ok", a.Code)
	default:
		o.Outcome = history.Answered
	}
	if !o.answered() {
		if a.Code == op.OK && a.hasData() {
			r.notes.count(unusedAnswers)
		}
		*a = Answer{}
	}
	if o.F != Register {
		a.Session = 0
	}
	// If the position has a generation, an omitted start or end means 0.
	if (history.HasBounds(a.Code) || o.F == NewIncarnation) && a.Position.tagged() {
		a.Start, a.End = r.offsets.New(orZero(a.Start)), r.offsets.New(orZero(a.End))
	}
	return nil
}

func (o *Op) answered() bool { return o.Outcome == history.Answered || o.Outcome == history.Accepted }

func (a *Answer) hasData() bool {
	return a.Position != nil || len(a.Records) > 0 || a.Count != nil || a.Found != nil
}

func (p *Position) tagged() bool { return p != nil && p.Incarnation != 0 }

// validate refuses an operation that lacks a field that it needs.
func (o *Op) validate() error {
	var missing string
	switch a := &o.Ask; {
	case o.F != NewIncarnation && (a.MayLose != 0 || o.Answer.Agreed != nil):
		return errors.New("may_lose, agreed: allowed only on new-incarnation")
	case o.F == NewIncarnation && o.answered() && !(o.Answer.Position.tagged() && o.Answer.Agreed.tagged()):
		missing = "position, agreed"
	case a.needsKey(o.F) && a.Key == "":
		missing = "key"
	case a.needsAt(o.F) && a.At == nil:
		missing = "at"
	case o.F == Append && len(a.Payloads) == 0 && a.Session == 0 && o.Answer.Code == op.OK:
		missing = "payloads" // a replica's history may hold the refusal of an empty append
	case (o.F == Settle || o.F == Return) && len(a.Payloads) == 0:
		missing = "payloads"
	default:
		return nil
	}
	return fmt.Errorf("%s: required on this %s", missing, o.F)
}

func (a *Ask) needsAt(f string) bool {
	return f == StoreBookmark || f == DeleteRecords || f == SeekConsumer || f == Poll && a.Strategy == op.AtOffset
}

func (a *Ask) needsKey(f string) bool {
	switch f {
	case StoreBookmark, GetBookmark, DeleteBookmark, Settle, Return, CreateConsumer, DeleteConsumer, SeekConsumer:
		return true
	}
	return f == Poll && a.Strategy == op.Next
}

func orZero[T any](p *T) (value T) {
	if p != nil {
		return *p
	}
	return value
}
