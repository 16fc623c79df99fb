package traces

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"

	"purgelab/impl/observe"
	"purgelab/internal/strictjson"
)

// maxInt is the largest integer that TLC supports.
const maxInt = 1<<31 - 1

// LineError reports a malformed trace, with the file and line.
type LineError struct {
	File string
	Line int
	Err  error
}

func (e *LineError) Error() string { return fmt.Sprintf("%s:%d: %v", e.File, e.Line, e.Err) }
func (e *LineError) Unwrap() error { return e.Err }

// ReadFile reads a trace from a file.
func ReadFile(path string) (*Trace, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("traces: %w", err)
	}
	defer f.Close()
	return Read(f, path)
}

// Read reads a trace. It returns a LineError for anything outside the schema: an unknown field or
// action, a missing field, null, a fraction, a number too large for TLC, or a decreasing time.
func Read(r io.Reader, name string) (*Trace, error) {
	in := strictjson.NewLines(r)
	t := &Trace{Name: name}
	n := 0
	fail := func(err error) (*Trace, error) { return nil, &LineError{File: name, Line: n, Err: err} }
	for in.Scan() {
		first := n == 0
		n = in.Number()
		if first {
			if err := readHeader(in.Bytes(), &t.Header); err != nil {
				return fail(in.Explain(err))
			}
			continue
		}
		var e observe.Event
		if err := decodeEvent(in.Bytes(), &e); err != nil {
			return fail(in.Explain(err))
		}
		if err := t.Header.check(e); err != nil {
			return fail(err)
		}
		if k := len(t.Lines); k > 0 && e.Time < t.Lines[k-1].Time {
			return fail(fmt.Errorf("t must not decrease, but is %d after %d", e.Time, t.Lines[k-1].Time))
		}
		t.Lines = append(t.Lines, Line{Number: n, Event: e})
	}
	if err := in.Err(); err != nil {
		n = in.Number()
		return fail(err)
	}
	if n == 0 {
		n = 1
		return fail(errors.New("the file is empty; " + headerHelp))
	}
	if want := t.Header.Events; want > 0 && want != len(t.Lines) {
		return fail(fmt.Errorf("the file has %d events, but the header declares %d", len(t.Lines), want))
	}
	return t, nil
}

// behaviourFormat is the value of "format" in the header of a file of TLC-generated steps for replay.
// Such files are easily mistaken for traces, so Read recognizes them and gives a specific error.
const behaviourFormat = "purgelab-behaviour"

// Limits on the numbers of replicas and partitions in a trace's header, because validation allocates
// state for each.
const maxReplicas, maxPartitions = 99, 9999

const headerHelp = `the first line must be a header such as {"format":"purgelab-trace","version":2,"design":"ordered","replicas":1,"partitions":1}`

var errNotObject = errors.New("each line must be one JSON object")

func readHeader(line []byte, h *Header) error {
	if line[0] != '{' {
		return fmt.Errorf("%w; %s", errNotObject, headerHelp)
	}
	var is struct{ Format string }
	switch err := json.Unmarshal(line, &is); {
	case err == nil && is.Format == behaviourFormat:
		return fmt.Errorf("format %q: this file holds behaviours of the specification, not a trace; use 'purgelab trace replay'", is.Format)
	case err == nil && is.Format == "":
		return errors.New("no header; " + headerHelp)
	case err == nil && is.Format != Format:
		return fmt.Errorf("format %q: must be %q", is.Format, Format)
	}
	dec := json.NewDecoder(bytes.NewReader(line))
	dec.DisallowUnknownFields()
	if err := dec.Decode(h); err != nil {
		return fmt.Errorf("header: %w", err)
	}
	switch {
	case dec.More():
		return errors.New("header: more than one JSON object on the line; lines must end in LF or CRLF")
	case h.Version != Version && h.Version != ExactVersion:
		return fmt.Errorf("header: version %d: must be %d or %d", h.Version, Version, ExactVersion)
	case findDesign(h.Design) == nil:
		return fmt.Errorf("header: design %q: must be one of %s", h.Design, strings.Join(designNames(), ", "))
	case h.Replicas < 1 || h.Replicas > maxReplicas:
		return fmt.Errorf("header: replicas %d: must be between 1 and %d", h.Replicas, maxReplicas)
	case h.Partitions < 1 || h.Partitions > maxPartitions:
		return fmt.Errorf("header: partitions %d: must be between 1 and %d", h.Partitions, maxPartitions)
	case slices.ContainsFunc(h.Stores, func(r int) bool { return r < 1 || r > h.Replicas }):
		return fmt.Errorf("header: stores %v: each must be a replica between 1 and %d", h.Stores, h.Replicas)
	case len(h.Stores) > 0 && h.Design == resetRecord.name:
		return fmt.Errorf("header: stores: design %s has segment files only", h.Design)
	}
	return nil
}

// eventFields records, for the JSON name of each event field, whether the field is a string.
// requiredFields lists the fields that every event must have.
var eventFields, requiredFields = func() (map[string]bool, []string) {
	text := map[string]bool{}
	var must []string
	t := reflect.TypeFor[observe.Event]()
	for i := range t.NumField() {
		name, option, _ := strings.Cut(t.Field(i).Tag.Get("json"), ",")
		if name == "-" {
			continue
		}
		text[name] = t.Field(i).Type.Kind() == reflect.String
		if option == "" {
			must = append(must, name)
		}
	}
	return text, must
}()

// decodeEvent decodes one event. Its error names the field that is wrong.
func decodeEvent(line []byte, e *observe.Event) error {
	if line[0] != '{' {
		return errNotObject
	}
	dec := json.NewDecoder(bytes.NewReader(line))
	dec.UseNumber()
	var fields map[string]any
	if err := dec.Decode(&fields); err != nil {
		return err
	}
	if dec.More() {
		return errors.New("more than one JSON object, or other text after the object")
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		isText, known := eventFields[name]
		if !known {
			return fmt.Errorf("unknown field %q; the fields are %s", name, strings.Join(slices.Sorted(maps.Keys(eventFields)), ", "))
		}
		if err := checkValue(name, isText, fields[name]); err != nil {
			return err
		}
	}
	for _, name := range requiredFields {
		if _, ok := fields[name]; !ok {
			return fmt.Errorf("missing field %q; every event has %s, even where they are 0", name, strings.Join(requiredFields, ", "))
		}
	}
	return json.Unmarshal(line, e)
}

func checkValue(name string, isText bool, v any) error {
	wrongType := func() error {
		want := "an integer"
		if isText {
			want = "a string"
		}
		return fmt.Errorf("field %q must be %s, not %s", name, want, jsonWord(v))
	}
	switch v := v.(type) {
	case string:
		if !isText {
			return wrongType()
		}
		if strings.ContainsAny(v, "\"\\\n") {
			return fmt.Errorf("field %q is %q: quotes, backslashes and newlines are not allowed", name, v)
		}
	case json.Number:
		n, err := v.Int64()
		if isText || err != nil {
			return wrongType()
		}
		switch {
		case n > maxInt && name == "t":
			return fmt.Errorf("field %q must be at most %d, not %d: count milliseconds from the start of the trace", name, maxInt, n)
		case n > maxInt || n < -1:
			return fmt.Errorf("field %q must be between -1 and %d, not %d", name, maxInt, n)
		}
	default:
		return wrongType()
	}
	return nil
}

func jsonWord(v any) string {
	if v == nil {
		return "null"
	}
	b, _ := json.Marshal(v)
	return string(b)
}
