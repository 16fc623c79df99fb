// Package jsonl is the reader and the writer of histories in JSON lines, which docs/history.md
// specifies. Each line is an event: the invocation or the completion of an operation, or an event
// of the fault injector. The package neither orders nor pairs events; package foreign does.
package jsonl

import (
	"bytes"
	"errors"
	"io"
	"slices"

	"purgelab/internal/textfile"
	"purgelab/linearizability/internal/fields"
	"purgelab/linearizability/internal/form"
	"purgelab/model/operation"
)

// Nemesis is the process name of the fault injector, whose events describe the test and are not
// operations.
const Nemesis = "nemesis"

// Type is the type of an event. Its values equal those of history.Type.
type Type uint8

const (
	Invoke Type = iota
	OK
	Fail
	Info
)

var (
	// Types lists the name of each Type.
	Types = []string{"invoke", "ok", "fail", "info"}
	// Functions lists the values of f in the events of an operation.
	Functions = operation.Functions(func(*operation.Kind) bool { return true })
	// reserved lists the values of f that the fault injector cannot use.
	reserved = operation.Functions(func(k *operation.Kind) bool { return !k.NamesFault })

	// The first requiredLineFields of lineFields must be present.
	lineFields = [...]string{"process", "type", "f", "time", "value", "partition", textfile.VersionField}
	// valueOnly lists the fields that belong inside "value". At the top level they are an error,
	// because no logger adds them for other purposes.
	valueOnly = []string{"payloads", "records", "position", "code", "strategy", "auto_commit", "accepted", "keep"}
)

const requiredLineFields = 4

// Event is one decoded line. It is valid until the reader decodes the next.
type Event struct {
	// Object is the line as parsed. If OfNemesis is set, no other field is.
	Object    *form.Value
	OfNemesis bool

	Process, Time *form.Value
	Type          Type
	// Values.Op has the F and the Partition of the event, and the part of the operation that it records.
	fields.Values
	// Function is the index of F in Functions.
	Function int
	// Echoed are the fields of a request that a completion repeats. They are not decoded.
	Echoed operation.Fields
}

// Reader reads the events of one stream. Every error about the content is a *form.Error.
type Reader struct {
	in      *form.Reader
	decoder *fields.Decoder
	event   Event
}

// NewReader returns a reader of r. The decoder's settings say what it tolerates.
func NewReader(r io.Reader, decoder *fields.Decoder) *Reader {
	in := form.NewJSON(r)
	in.ReuseItems = true
	return &Reader{in: in, decoder: decoder}
}

// Next reads one event. The error is io.EOF at the end.
func (r *Reader) Next() (*Event, error) {
	v, err := r.in.Next()
	if err != nil {
		return nil, err
	}
	return &r.event, r.decode(&v)
}

// Each calls visit for each remaining event, until it or the stream returns an error. It is faster
// than Next, because it parses ahead on another goroutine.
func (r *Reader) Each(visit func(*Event) error) error {
	return r.in.Each(func(v *form.Value) error {
		if err := r.decode(v); err != nil {
			return err
		}
		return visit(&r.event)
	})
}

// IsNemesisEvent reports whether f may name an event of the fault injector.
func IsNemesisEvent(f string) bool { return !slices.Contains(reserved, f) }

func (r *Reader) decode(v *form.Value) error {
	r.event = Event{Object: v}
	e := &r.event
	if err := r.decoder.Rename(v, lineFields[:], fields.EventNames); err != nil {
		return err
	}
	if e.OfNemesis = fields.Where(v, "process").Text == Nemesis && IsNemesisEvent(fields.Where(v, "f").Text); e.OfNemesis {
		return nil
	}
	if v.Kind != form.Map {
		return v.Errorf("expected an object, got %s", v.Kind)
	}
	var values [len(lineFields)]*form.Value
	extra, err := r.decoder.Pick(v, lineFields[:], values[:])
	if version := values[len(values)-1]; version != nil {
		if err := textfile.CheckVersion(version.Text); err != nil {
			return version.Errorf("%v", err)
		}
	}
	if err != nil {
		return err
	}
	if i := slices.Index(values[:requiredLineFields], nil); i >= 0 {
		return v.Errorf("%s: required on every event", lineFields[i])
	}
	e.Process, e.Time = values[0], values[3]
	kind, f, value, partition := values[1], values[2], values[4], values[5]
	if extra {
		if err := outsideValue(v, value); err != nil {
			return err
		}
	}
	typeIndex, err := fields.OneOf("type", kind, Types)
	if err != nil {
		return err
	}
	if e.Function, err = r.decoder.Function(f, Functions, &e.Values); err != nil {
		return err
	}
	e.Type = Type(typeIndex)
	if partition != nil {
		if err := fields.Unsigned(partition, &e.Op.Partition); err != nil {
			return fields.About("partition", err)
		}
	} else if value != nil && value.Get("partition") != nil {
		return value.Errorf("partition: belongs next to value, not inside it")
	}
	if value != nil {
		err = e.decodeValue(r.decoder, value)
	}
	if err == nil && extra && r.decoder.Renamed != nil {
		err = e.checkMisplaced()
	}
	if err != nil {
		return err
	}
	if err := e.Finish(); err != nil {
		return v.Errorf("%w", err)
	}
	r.decoder.ReportUnused(&e.Values)
	return nil
}

// missing returns the fields that the event's value could have, and lacks.
func (e *Event) missing() operation.Fields {
	switch e.Type {
	case Invoke:
		return operation.RequestFields &^ e.Written
	case OK:
		return ^operation.RequestFields &^ e.Written
	}
	return 0
}

// checkMisplaced returns an error if a field beside the event's value may be one that the value lacks.
func (e *Event) checkMisplaced() error {
	for v, i := e.Object, 0; i < len(v.Items); i += 2 {
		x := fields.Extra{Name: &v.Items[i], Value: &v.Items[i+1]}
		if x.Value.Kind == form.Nil || slices.Contains(lineFields[:], fields.CanonicalName(x.Name.Text)) {
			continue
		}
		if field := x.Misplaced(&e.Op, e.missing()); field != 0 {
			return x.Name.Errorf("field %q may mean %q on this %s: move it inside value, or rename it to something unrelated to have it ignored", x.Name.Text, field.String(), e.Op.F)
		}
	}
	return nil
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

// ParseRequest decodes the value of an event that invokes f. Its errors have no line or column.
func ParseRequest(f string, value []byte, d *fields.Decoder) (*fields.Values, error) {
	e := Event{Type: Invoke}
	in := form.NewJSON(bytes.NewReader(value))
	v, err := in.Next()
	if e.Op.F = f; err == nil {
		err = e.decodeValue(d, &v)
	}
	if cause, ok := errors.AsType[*form.Error](err); ok {
		return nil, cause.Err
	} else if _, end := in.Next(); err != nil || end != io.EOF {
		return nil, errors.New("expected one JSON object")
	}
	return &e.Values, nil
}

// decodeValue decodes the "value" object of an event, which holds the request's arguments in an
// invocation, and the reply in a completion.
func (e *Event) decodeValue(d *fields.Decoder, v *form.Value) (err error) {
	if v.Kind != form.Map {
		return v.Errorf("value: expected an object, got %s", v.Kind)
	}
	invoke := e.Type == Invoke
	var extras []fields.Extra
	for i := 0; i < len(v.Items) && err == nil; i += 2 {
		key, x := &v.Items[i], &v.Items[i+1]
		name := fields.CanonicalName(key.Text)
		field := fields.Named(name)
		if field == operation.FieldTimestamp && invoke {
			field = operation.FieldAtTime
		}
		switch {
		case field == 0 && !invoke && e.Op.F == operation.Count && operation.IsGauge(name):
			if x.Kind != form.Nil {
				err = fields.Gauge(name, x, &e.Op.Answer)
			}
		case field == 0 && d.Renamed != nil && fields.MayMean(name) != 0:
			if x.Kind != form.Nil {
				extras = append(extras, fields.Extra{Name: key, Value: x})
			}
		case field == 0:
			err = d.IgnoreField(key, operation.FieldNames, fields.HasField(v))
			if err == nil && !fields.HasField(v)(operation.FieldIsolation.String()) {
				err = fields.RefuseByValue(key.Text, x, &e.Op, e.missing())
			}
		case x.Kind == form.Nil, field == operation.FieldNote && (invoke || x.Kind != form.String):
		case e.Written.Has(field):
			err = key.Errorf("field %s is given twice", name)
		case invoke == field.OfRequest(), field == operation.FieldIntent, field == operation.FieldSession:
			err = fields.About(key.Text, d.Decode(field, x, &e.Values))
		case invoke:
			err = key.Errorf("%s: belongs on the completion, not on the invoke", name)
		case d.Ignore == nil:
			err = key.Errorf("%s: belongs on the invoke, not on the completion", name)
		default:
			e.Echoed |= field
			d.Ignore(name + " on completions")
		}
	}
	if err == nil && extras != nil {
		err = d.ReadSynonyms(extras, &e.Values, e.missing(), 0, 0, func(field operation.Fields, x *form.Value) error {
			if field.Has(operation.FieldPayloads|operation.FieldRecords) && x.Kind != form.Seq {
				x = &form.Value{Kind: form.Seq, Items: []form.Value{*x}, Line: x.Line, Column: x.Column}
			}
			return d.Decode(field, x, &e.Values)
		})
	}
	if !invoke {
		e.Op.Answer.Session, e.Op.Ask.Session = e.Op.Ask.Session, 0
	}
	return err
}

// Numbers returns the process and the time of an event, for a history that has only whole numbers
// there, as that of a simulated run does.
func (e *Event) Numbers() (process int, time int64, err error) {
	var number int64
	if err := fields.Signed(e.Process, &number); err != nil {
		return 0, 0, fields.About("process", err)
	}
	err = fields.Signed(e.Time, &time)
	return int(number), time, fields.About("time", err)
}
