package jsonl

import (
	"strconv"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// The digest of a run covers its history file, so the order of the fields and the rules for
// omitting them must not change.

// Time is the time of an event to write: Text as a string if that is not empty, and otherwise Number.
type Time struct {
	Number int64
	Text   string
}

// Completion describes the event that ends an operation.
type Completion struct {
	Type Type
	// Answer is nil if the client received none.
	Answer          *operation.Answer
	Accepted, Again bool
	// Intent is that of a purge, if it became known only after the invocation.
	Intent op.Generation
	Note   string
	// ErrorReply is the text of an error that the broker returned and does not call temporary.
	ErrorReply string
}

// AppendInvocation appends to b the line that invokes o.
func AppendInvocation(b []byte, o *operation.Op, time Time) []byte {
	line := beginLine(b, o, Invoke)
	line.key("value")
	line.b = AppendRequest(line.b, o)
	return line.endLine(o, time)
}

// AppendCompletion appends to b the line that completes o. It does not use o's outcome or answer.
func AppendCompletion(b []byte, o *operation.Op, c Completion, time Time) []byte {
	line := beginLine(b, o, c.Type)
	without := len(line.b)
	line.key("value")
	value := begin(line.b)
	if c.Answer != nil {
		value.answer(c.Answer)
	}
	value.flag("accepted", c.Accepted)
	value.nonZero("intent", uint64(c.Intent))
	value.flag("again", c.Again)
	value.nonEmpty("note", c.Note)
	value.nonEmpty("error_reply", c.ErrorReply)
	if line.b = value.end(); value.empty {
		line.b = line.b[:without]
	}
	return line.endLine(o, time)
}

// AppendResponse appends to b the ok event of o with a value that is already JSON.
func AppendResponse(b []byte, o *operation.Op, value []byte, time Time) []byte {
	line := beginLine(b, o, OK)
	line.key("value")
	line.b = append(line.b, value...)
	return line.endLine(o, time)
}

// AppendNemesis appends to b the line of the fault injector's event f. The value is JSON, or nil.
func AppendNemesis(b []byte, f string, value []byte, time Time) []byte {
	line := begin(b)
	line.text("process", Nemesis)
	line.text("type", Types[Info])
	line.text("f", f)
	if value != nil {
		line.key("value")
		line.b = append(line.b, value...)
	}
	line.time(time)
	return append(line.end(), '\n')
}

// FenceValue returns the value of a fence event that covers the requests called before a time.
func FenceValue(before int64) []byte {
	value := begin(nil)
	value.number("before", before)
	return value.end()
}

// NoteValue returns the value of a fault's event, or nil if the note is empty.
func NoteValue(note string) []byte {
	if note == "" {
		return nil
	}
	value := begin(nil)
	value.text("note", note)
	return value.end()
}

func beginLine(b []byte, o *operation.Op, t Type) object {
	line := begin(b)
	line.number("process", int64(o.Process))
	line.text("type", Types[t])
	line.text("f", o.Name())
	return line
}

func (v *object) endLine(o *operation.Op, time Time) []byte {
	v.time(time)
	v.number("partition", int64(o.Partition))
	return append(v.end(), '\n')
}

func (v *object) time(t Time) {
	if t.Text != "" {
		v.text("time", t.Text)
	} else {
		v.number("time", t.Number)
	}
}

// AppendRequest appends to b the value of the event that invokes o.
func AppendRequest(b []byte, o *operation.Op) []byte {
	v, a := begin(b), &o.Ask
	texts(&v, "payloads", a.Payloads)
	if o.F == operation.Poll {
		v.text("strategy", a.Strategy.String())
	}
	v.nonEmpty("key", a.Key)
	v.position("at", a.At)
	optional(&v, "timestamp", a.Timestamp)
	if o.F == operation.Poll && a.Reset != op.Earliest {
		v.text("reset", a.Reset.String())
	}
	optional(&v, "max", a.Max)
	v.flag("auto_commit", a.AutoCommit)
	if o.F == operation.ListOffsets || a.Which != op.EarliestOffset && o.Kind().Arguments().Has(operation.FieldWhich) {
		v.text("which", a.Which.String())
	}
	v.nonEmpty("subject", a.Subject)
	optional(&v, "keep", a.Keep)
	v.flag("gradual", a.Gradual)
	v.flag("no_reply", a.NoReply)
	if a.Rollup != operation.NoRollup {
		v.text("rollup", a.Rollup.String())
	}
	v.nonEmpty("dedup_id", a.DedupID)
	v.nonZero("intent", uint64(a.Intent))
	v.position("expected", a.Expected)
	v.nonZero("session", uint64(a.Session))
	if a.Sequence != nil {
		v.key("sequence")
		v.b = strconv.AppendUint(v.b, uint64(*a.Sequence), 10)
	}
	v.nonZero("incarnation", uint64(a.Incarnation))
	texts(&v, "may_lose", a.MayLose.Names())
	v.position("before", o.Before)
	v.flag("from_start", o.FromStart)
	v.flag("follows", o.Follows)
	v.flag("tombstone", a.Tombstone)
	v.nonEmpty("transactional_id", a.Transaction)
	if a.Committed != nil {
		v.key("committed")
		v.b = strconv.AppendBool(v.b, *a.Committed)
	}
	if a.ReadCommitted {
		v.text("isolation_level", "read_committed")
	}
	if a.Wire != nil {
		v.wire(a.Wire)
	}
	return v.end()
}

// wire writes the members that the model needs. The times in the others serve only to account for a whole recording.
func (v *object) wire(w *operation.Wire) {
	without := *v
	v.key("on_wire")
	members := begin(v.b)
	members.nonZero("connection", uint64(w.Connection))
	members.flag("unreplicated", w.Unreplicated)
	members.flag("stable", w.Stable)
	members.flag("fences", w.Fences)
	members.flag("unmarked", w.Unmarked)
	members.nonZero("replica", uint64(w.Replica))
	members.nonZero("bytes", uint64(w.Bytes))
	numbers(&members, "age_ms", w.AgesMillis)
	texts(&members, "keys", w.Keys)
	numbers(&members, "tombstones", w.Tombstones)
	numbers(&members, "outside", w.Outside)
	numbers(&members, "invented", w.Invented)
	members.flag("unread_outside", w.UnreadOutside)
	v.b = members.end()
	if members.empty {
		*v = without
	}
}

// AppendAnswer appends to b the value of the event that records a.
func AppendAnswer(b []byte, a *operation.Answer) []byte {
	v := begin(b)
	v.answer(a)
	return v.end()
}

func (v *object) answer(a *operation.Answer) {
	if a.Code != op.OK {
		v.text("code", a.Code.String())
	}
	v.position("position", a.Position)
	if a.Found != nil {
		v.key("found")
		v.b = strconv.AppendBool(v.b, *a.Found)
	}
	optional(v, "timestamp", a.Timestamp)
	if a.Records != nil {
		v.list("records", len(a.Records), func(b []byte, i int) []byte {
			record := begin(b)
			record.text("p", string(a.Records[i].Payload))
			optional(&record, "t", a.Records[i].Timestamp)
			record.position("at", a.Records[i].At)
			return record.end()
		})
	}
	optional(v, "count", a.Count)
	for _, g := range operation.AllGauges {
		if n, ok := a.Gauges[g]; ok {
			v.number(string(g), n)
		}
	}
	optional(v, "start", a.Start)
	optional(v, "end", a.End)
	optional(v, "resume_at", a.ResumeAt)
	v.nonZero("session", uint64(a.Session))
	v.position("agreed", a.Agreed)
}

func (v *object) position(name string, p *operation.Position) {
	switch {
	case p == nil:
	case p.Bare():
		v.number(name, p.Offset)
	default:
		v.text(name, p.String())
	}
}
