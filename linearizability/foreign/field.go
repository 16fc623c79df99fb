package foreign

import (
	"purgelab/linearizability/foreign/form"
	"purgelab/model/op"
)

// side is the event that a field belongs to.
type side string

const (
	onInvoke side = "invoke"
	onEnd    side = "completion"
)

// field is one thing that may be written about an operation, under the same name
// in a JSON value and as a column of a table.
type field struct {
	name string
	side side
	set  func(*Reader, *entry, *form.Value) error
}

// fieldSet has bit i set for fields[i].
type fieldSet uint64

var fields = []field{
	{"payloads", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return payloads(v, &e.Ask.Payloads) }},
	{"key", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return text(v, &e.Ask.Key) }},
	{"at", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return position(v, &e.Ask.At) }},
	{"at_time", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return signed(v, &e.Ask.Timestamp) }},
	{"strategy", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return named(v, op.ParseStrategy, &e.Ask.Strategy) }},
	{"reset", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return named(v, op.ParseReset, &e.Ask.Reset) }},
	{"max", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return unsigned(v, allocate(&e.Ask.Max)) }},
	{"auto_commit", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return truth(v, &e.Ask.AutoCommit) }},
	{"which", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return named(v, op.ParseWhich, &e.Ask.Which) }},
	{"subject", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return text(v, &e.Ask.Subject) }},
	{"keep", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return unsigned(v, allocate(&e.Ask.Keep)) }},
	{"session", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return unsigned(v, &e.Ask.Session) }},
	{"sequence", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return unsigned(v, allocate(&e.Ask.Sequence)) }},
	{"intent", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return unsigned(v, &e.Ask.Intent) }},
	{"expected", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return position(v, &e.Ask.Expected) }},
	{"before", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return position(v, &e.Before) }},
	{"from_start", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return truth(v, &e.FromStart) }},
	{"follows", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return truth(v, &e.Follows) }},
	{"incarnation", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return unsigned(v, &e.incarnation) }},
	{"may_lose", onInvoke, func(_ *Reader, e *entry, v *form.Value) error { return losses(v, &e.mayLose) }},

	{"code", onEnd, func(_ *Reader, e *entry, v *form.Value) error { return named(v, op.ParseCode, &e.Answer.Code) }},
	{"position", onEnd, func(_ *Reader, e *entry, v *form.Value) error { return position(v, &e.Answer.Position) }},
	{"records", onEnd, func(r *Reader, e *entry, v *form.Value) error { return r.records(v, &e.Answer.Records) }},
	{"count", onEnd, func(_ *Reader, e *entry, v *form.Value) error { return unsigned(v, allocate(&e.Answer.Count)) }},
	{"found", onEnd, func(_ *Reader, e *entry, v *form.Value) error { return truth(v, allocate(&e.Answer.Found)) }},
	{"timestamp", onEnd, func(_ *Reader, e *entry, v *form.Value) error { return signed(v, &e.Answer.Timestamp) }},
	{"start", onEnd, func(_ *Reader, e *entry, v *form.Value) error { return signed(v, &e.Answer.Start) }},
	{"end", onEnd, func(_ *Reader, e *entry, v *form.Value) error { return signed(v, &e.Answer.End) }},
	{"accepted", onEnd, func(_ *Reader, e *entry, v *form.Value) error { return truth(v, &e.accepted) }},
	{"again", onEnd, func(_ *Reader, e *entry, v *form.Value) error { return truth(v, &e.again) }},
	{"agreed", onEnd, func(_ *Reader, e *entry, v *form.Value) error { return position(v, &e.agreed) }},
	{"note", onEnd, func(_ *Reader, e *entry, v *form.Value) error { return nil }},
}

// fieldNames lists the names of fields, and fieldIndex finds one.
var fieldNames, fieldIndex = indexFields()

func indexFields() (names []string, index map[string]int) {
	index = map[string]int{}
	for i, f := range fields {
		names = append(names, f.name)
		index[f.name] = i
	}
	return names, index
}
