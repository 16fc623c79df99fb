package traces

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"purgelab/impl/observe"
	"purgelab/internal/excerpt"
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

// Read reads a trace. It returns a LineError for anything outside the schema: an unknown, repeated
// or missing field, an unknown action, null, a fraction, a number too large for TLC, or a decreasing
// time.
func Read(r io.Reader, name string) (*Trace, error) {
	t := &Trace{Name: name}
	err := scan(r, name, &t.Header, func(in *strictjson.Lines) error {
		if err := checkFields(in); err != nil {
			return err
		}
		var e observe.Event
		if err := in.DecodeOwn(&e); err != nil {
			return err
		}
		if err := t.Header.check(e); err != nil {
			return err
		}
		if k := len(t.Lines); k > 0 && e.Time < t.Lines[k-1].Time {
			return fmt.Errorf("t must not decrease, but is %d after %d", e.Time, t.Lines[k-1].Time)
		}
		t.Lines = append(t.Lines, Line{Number: in.Number(), Event: e})
		return nil
	})
	if err != nil {
		return nil, err
	}
	return t, nil
}

// Events yields the events of a trace one at a time, and ends with a LineError if the trace is
// malformed. It does not check events against the schema, so that it can show a defective replica's.
func Events(r io.Reader, name string) iter.Seq2[observe.Event, error] {
	return func(yield func(observe.Event, error) bool) {
		stopped := errors.New("stopped")
		err := scan(r, name, new(Header), func(in *strictjson.Lines) error {
			var e observe.Event
			if err := in.DecodeOwn(&e); err != nil {
				return err
			}
			if !yield(e, nil) {
				return stopped
			}
			return nil
		})
		if err != nil && !errors.Is(err, stopped) {
			yield(observe.Event{}, err)
		}
	}
}

// scan reads a trace's header into h, and calls event for each further line.
func scan(r io.Reader, name string, h *Header, event func(*strictjson.Lines) error) error {
	in := strictjson.NewLines(r)
	fail := func(line int, err error) error { return &LineError{File: name, Line: line, Err: err} }
	last, events := 0, 0
	for in.Scan() {
		var err error
		if last == 0 {
			err = readHeader(in, h)
		} else {
			err = event(in)
			events++
		}
		last = in.Number()
		if err != nil {
			return fail(last, in.Explain(err))
		}
	}
	switch {
	case in.Err() != nil:
		return fail(in.Number(), in.Err())
	case last == 0:
		return fail(1, errors.New("the file is empty; "+headerHelp))
	case h.Events > 0 && h.Events != events:
		return fail(last, fmt.Errorf("the file has %d events, but the header declares %d", events, h.Events))
	}
	return nil
}

// behaviourFormat is the value of "format" in the header of a file of TLC-generated steps for replay.
// Such files are easily mistaken for traces, so Read recognizes them and gives a specific error.
const behaviourFormat = "purgelab-behaviour"

// Limits on the numbers of replicas and partitions in a trace's header, because validation allocates
// state for each.
const maxReplicas, maxPartitions = 99, 9999

const headerHelp = `the first line must be a header such as {"format":"purgelab-trace","version":2,"design":"ordered","replicas":1,"partitions":1}`

var errNotObject = errors.New("each line must be one JSON object")

func readHeader(in *strictjson.Lines, h *Header) error {
	if in.Bytes()[0] != '{' {
		return fmt.Errorf("%w; %s", errNotObject, headerHelp)
	}
	var is struct{ Format string }
	switch err := in.DecodeOwn(&is); {
	case err == nil && is.Format == behaviourFormat:
		return fmt.Errorf("format %q: this file holds behaviours of the specification, not a trace; use 'purgelab trace replay'", is.Format)
	case err == nil && is.Format == "":
		return errors.New("no header; " + headerHelp + "; a trace of your own specification needs --module FILE.tla instead")
	case err == nil && is.Format != Format:
		return fmt.Errorf("format %q: must be %q", is.Format, Format)
	}
	if err := in.Decode(h); err != nil {
		return fmt.Errorf("header: %w", err)
	}
	switch {
	case h.Version < Version || h.Version > RequestVersion:
		return fmt.Errorf("header: version %d: must be between %d and %d", h.Version, Version, RequestVersion)
	case h.Sessions < 0 || h.Sessions > maxInt:
		return fmt.Errorf("header: sessions %d: must be between 0 and %d", h.Sessions, maxInt)
	case !slices.Contains(purgeAcks, h.PurgeAck):
		return fmt.Errorf("header: purgeAck %q: must be one of %s", h.PurgeAck, strings.Join(purgeAcks[1:], ", "))
	case findDesign(h.Design) == nil:
		return fmt.Errorf("header: design %q: must be one of %s", h.Design, strings.Join(designNames(), ", "))
	case h.Replicas < 1 || h.Replicas > maxReplicas:
		return fmt.Errorf("header: replicas %d: must be between 1 and %d", h.Replicas, maxReplicas)
	case h.Partitions < 1 || h.Partitions > maxPartitions:
		return fmt.Errorf("header: partitions %d: must be between 1 and %d", h.Partitions, maxPartitions)
	case slices.ContainsFunc(h.Stores, func(r int) bool { return r < 1 || r > h.Replicas }):
		return fmt.Errorf("header: stores %v: each must be a replica between 1 and %d", h.Stores, h.Replicas)
	case len(h.Unrecorded) > 0 && h.Version < RequestVersion:
		return fmt.Errorf("header: unrecorded needs version %d", RequestVersion)
	case !ascendingUpTo(h.Unrecorded, h.Replicas):
		return fmt.Errorf("header: unrecorded %v: must be replicas between 1 and %d, in ascending order", h.Unrecorded, h.Replicas)
	case len(h.Stores) > 0 && h.Design == resetRecord.name:
		return fmt.Errorf("header: stores: design %s has segment files only", h.Design)
	}
	return nil
}

// ascendingUpTo reports whether list has distinct numbers from 1 to limit, in ascending order.
func ascendingUpTo(list []int, limit int) bool {
	last := 0
	for _, n := range list {
		if n <= last || n > limit {
			return false
		}
		last = n
	}
	return true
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

// checkFields checks the names and types of an event's fields. Its error names the field that is wrong.
func checkFields(in *strictjson.Lines) error {
	if in.Bytes()[0] != '{' {
		return errNotObject
	}
	var fields map[string]jsontext.Value
	if err := in.DecodeOwn(&fields); err != nil {
		return err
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
	return nil
}

func checkValue(name string, isText bool, v jsontext.Value) error {
	if name == "request" {
		if v.Kind() != '{' {
			return fmt.Errorf("field %q must be an object, not %s", name, excerpt.Name(string(v)))
		}
		if err := strictjson.Decode(v, new(observe.Request)); err != nil {
			return fmt.Errorf("request: %w", errors.Unwrap(err))
		}
		return nil
	}
	if isText {
		text, _ := jsontext.AppendUnquote(nil, v) // invalid UTF-8 becomes U+FFFD, as in the event
		switch {
		case v.Kind() != '"':
			return fmt.Errorf("field %q must be a string, not %s", name, excerpt.Name(string(v)))
		case bytes.ContainsAny(text, "\"\\\n"):
			return fmt.Errorf("field %q is %q: quotes, backslashes and newlines are not allowed", name, text)
		}
		return nil
	}
	switch n, err := strconv.ParseInt(string(v), 10, 64); {
	case err != nil:
		return fmt.Errorf("field %q must be an integer, not %s", name, excerpt.Name(string(v)))
	case n > maxInt && name == "t":
		return fmt.Errorf("field %q must be at most %d, not %d: count milliseconds from the start of the trace", name, maxInt, n)
	case n > maxInt || n < -1:
		return fmt.Errorf("field %q must be between -1 and %d, not %d", name, maxInt, n)
	}
	return nil
}
