package fields

import (
	"slices"

	"purgelab/linearizability/foreign/form"
	"purgelab/linearizability/internal/textfile"
	"purgelab/model/op"
)

// Nemesis is the process name of the fault injector, whose events describe the test and are not
// operations.
const Nemesis = "nemesis"

var (
	// Functions lists the values of f.
	Functions = append([]string{
		"append", "poll", "store-bookmark", "delete-bookmark", "get-bookmark", "list-offsets", "delete-records", "purge",
		"settle", "return", "register", "new-incarnation",
	}, Lifecycle...)
	// Lifecycle lists the values of f that the nemesis may also use as names of faults.
	Lifecycle = []string{"create-consumer", "delete-consumer", "seek-consumer", "recreate-topic"}
	// Types lists the values of type, in the order of history.Type.
	Types = []string{"invoke", "ok", "fail", "info"}

	// The first requiredLineFields of lineFields must be present.
	lineFields = [...]string{"process", "type", "f", "time", "value", "partition", textfile.VersionField}
	// valueOnly lists the fields that belong inside "value". At the top level they are an error,
	// because no logger adds them for other purposes.
	valueOnly = []string{"payloads", "records", "position", "code", "strategy", "auto_commit", "accepted", "keep"}
)

const requiredLineFields = 4

// Line is one decoded event of a JSON-lines history.
type Line struct {
	Process, Time *form.Value
	Type, F       int // indexes in Types and Functions
	Partition     op.Partition
	Values
	// Echoed are the fields of a request that a completion repeats. They are not decoded.
	Echoed Set
}

// OfNemesis reports whether an event comes from the fault injector (the nemesis).
func OfNemesis(v *form.Value) bool {
	return Where(v, "process").Text == Nemesis && IsNemesisEvent(Where(v, "f").Text)
}

// IsNemesisEvent reports whether f may name an event of the fault injector (the nemesis). The names
// of client operations, such as "append", are reserved. Only those that manage consumers and
// topics, such as "recreate-topic", may also name a fault.
func IsNemesisEvent(f string) bool {
	return !slices.Contains(Functions, f) || slices.Contains(Lifecycle, f)
}

// Line decodes one line of a JSON-lines history, which records the invocation or the completion of
// a client operation. The result is valid until the next call.
func (d *Decoder) Line(v *form.Value) (*Line, error) {
	if v.Kind != form.Map {
		return nil, v.Errorf("expected an object, got %s", v.Kind)
	}
	var values [len(lineFields)]*form.Value
	extra, err := d.Pick(v, lineFields[:], values[:])
	if version := values[len(values)-1]; version != nil {
		if err := textfile.CheckVersion(version.Text); err != nil {
			return nil, version.Errorf("%v", err)
		}
	}
	if err != nil {
		return nil, err
	}
	if i := slices.Index(values[:requiredLineFields], nil); i >= 0 {
		return nil, v.Errorf("%s: required on every event", lineFields[i])
	}
	d.line = Line{Process: values[0], Time: values[3]}
	l, kind, f, value, partition := &d.line, values[1], values[2], values[4], values[5]
	if extra {
		if err := outsideValue(v, value); err != nil {
			return nil, err
		}
	}
	if l.Type, err = OneOf("type", kind, Types); err != nil {
		return nil, err
	}
	if l.F, err = OneOf("f", f, Functions); err != nil {
		return nil, err
	}
	if partition != nil {
		if err := Unsigned(partition, &l.Partition); err != nil {
			return nil, About("partition", err)
		}
	} else if value != nil && value.Get("partition") != nil {
		return nil, value.Errorf("partition: belongs next to value, not inside it")
	}
	if value != nil {
		l.Echoed, err = d.Value(value, l.Type == 0, &l.Values)
	}
	return l, err
}

// outsideValue returns an error if an event has a field at its top level that belongs inside its
// "value" object.
func outsideValue(event, value *form.Value) error {
	for _, name := range valueOnly {
		if x := event.Get(name); x != nil && (value == nil || value.Get(name) == nil) {
			return x.Errorf("%s: belongs inside value, not next to it", name)
		}
	}
	return nil
}

// Value decodes the "value" object of a history event. The object holds the request's arguments in
// an invocation, and the reply in a completion. If a completion also repeats request fields, Value
// skips them and returns them as a set.
func (d *Decoder) Value(v *form.Value, invoke bool, to *Values) (echoed Set, err error) {
	if v.Kind != form.Map {
		return 0, v.Errorf("value: expected an object, got %s", v.Kind)
	}
	for i := 0; i < len(v.Items) && err == nil; i += 2 {
		key, x := &v.Items[i], &v.Items[i+1]
		field := Named(CanonicalName(key.Text))
		if field == Timestamp && invoke {
			field = AtTime
		}
		switch {
		case field == 0:
			err = d.IgnoreField(key, Names, hasField(v))
		case x.Kind == form.Nil, field == Note && (invoke || x.Kind != form.String):
		case to.Has(field):
			err = key.Errorf("field %s is given twice", field)
		case invoke == (field&OfRequest != 0), field == Intent, field == Session:
			err = About(key.Text, d.Decode(field, x, to))
		case invoke:
			err = key.Errorf("%s: belongs on the completion, not on the invoke", field)
		case d.Ignore == nil:
			err = key.Errorf("%s: belongs on the invoke, not on the completion", field)
		default:
			echoed |= field
			d.Ignore(field.String() + " on completions")
		}
	}
	return echoed, err
}
