package userspec

import (
	"bytes"
	"encoding/binary"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"

	"purgelab/internal/excerpt"
	"purgelab/internal/spelling"
	"purgelab/internal/strictjson"
	"purgelab/traces"
)

// maxDepth limits the nesting of a value.
const maxDepth = 100

var eventFields = []string{"action", "args", "state"}

// Trace holds the events of a file, in the form in which the launcher of TLC reads them (EventFile.java):
//
//	file   = number of events, number of texts, text..., event...
//	text   = length, UTF-8 bytes, value that it spells as a key of an object
//	event  = line, index of the action's text, value of args, value of state
//	value  = 'n' (absent) | 't' | 'f' | '0' integer | '"' index | '[' size value... | '{' size (index value)...
//
// A size has four bytes and is big-endian. Other numbers are varints of 32 bits.
type Trace struct {
	Name   string
	Events int

	texts, events []byte
	textCount     int
}

// Read reads a trace. It returns a traces.LineError for a line that is no event, whatever the specification.
func Read(r io.Reader, name string) (*Trace, error) {
	t := &Trace{Name: name}
	e := encoder{trace: t, strings: map[string]int{}, keys: map[string]int{}}
	in := strictjson.NewLines(r)
	for in.Scan() {
		if err := e.event(in.Number(), in.Bytes()); err != nil {
			if errors.As(err, new(*jsontext.SyntacticError)) || errors.Is(err, strictjson.ErrTrailing) {
				err = syntaxError(in, err)
			}
			return nil, &traces.LineError{File: name, Line: in.Number(), Err: err}
		}
		t.Events++
	}
	if in.Err() != nil {
		return nil, &traces.LineError{File: name, Line: in.Number(), Err: in.Err()}
	}
	if t.Events == 0 {
		return nil, &traces.LineError{File: name, Line: 1, Err: errors.New("the file has no events; " + eventHelp)}
	}
	return t, nil
}

const eventHelp = `each line must be one JSON object, such as {"action":"Send","args":{"to":1},"state":{"sent":1}}`

// syntaxError words an error in the JSON of a line as the other readers do.
func syntaxError(in *strictjson.Lines, cause error) error {
	if err := in.Decode(new(map[string]jsontext.Value)); err != nil {
		return in.Explain(err)
	}
	return cause
}

func (t *Trace) encoded() []byte {
	header := binary.AppendUvarint(binary.AppendUvarint(nil, uint64(t.Events)), uint64(t.textCount))
	return slices.Concat(header, t.texts, t.events)
}

// An encoder adds events to a trace.
type encoder struct {
	trace *Trace
	// The indices of the texts, by their quoted form. A key also has the value that it spells.
	strings, keys map[string]int

	line        bytes.Buffer
	in          jsontext.Decoder
	args, state []byte
}

func (e *encoder) event(number int, line []byte) error {
	if line[0] != '{' {
		return errors.New(eventHelp)
	}
	e.line.Reset()
	e.line.Write(line)
	e.in.Reset(&e.line)
	action, err := e.fields()
	if err != nil {
		return err
	}
	if _, err := e.in.ReadToken(); err != io.EOF {
		return strictjson.ErrTrailing
	}
	if action == nil {
		return errors.New(`missing field "action"; ` + eventHelp)
	}
	t := e.trace
	t.events = binary.AppendUvarint(binary.AppendUvarint(t.events, uint64(number)), uint64(e.text(action, false)))
	t.events = append(append(t.events, e.args...), e.state...)
	return nil
}

// fields reads an event into e.args and e.state, and returns its quoted action, or nil.
func (e *encoder) fields() (action jsontext.Value, err error) {
	in := &e.in
	e.args, e.state = append(e.args[:0], 'n'), append(e.state[:0], 'n')
	if _, err := in.ReadToken(); err != nil {
		return nil, err
	}
	for in.PeekKind() != '}' {
		token, err := in.ReadToken()
		if err != nil {
			return nil, err
		}
		name := token.String()
		switch kind := in.PeekKind(); {
		case name == "format":
			return nil, errors.New(`a trace for --module has no header; without --module, a trace is validated against the design that its header names`)
		case !slices.Contains(eventFields, name):
			return nil, fmt.Errorf("unknown field %q%s; an event has only action, args and state", excerpt.Value(name), spelling.Hint(name, eventFields))
		case kind == 0, kind == 'n' && name != "action":
			err = in.SkipValue()
		case name == "action" && kind == '"':
			action, err = in.ReadValue()
			action = slices.Clone(action)
		case name == "action":
			err = errors.New(`field "action" must be a string`)
		case name == "args" && (kind == '{' || kind == '['):
			e.args, err = e.collection(e.args[:0], in, kind == '[')
		case name == "args":
			err = errors.New(`field "args" must be an object or an array`)
		case kind == '{':
			e.state, err = e.collection(e.state[:0], in, false)
		default:
			err = errors.New(`field "state" must be an object`)
		}
		if err != nil {
			return nil, err
		}
	}
	_, err = in.ReadToken()
	return action, err
}

func (e *encoder) value(out []byte, in *jsontext.Decoder) ([]byte, error) {
	kind := in.PeekKind()
	if kind == '[' || kind == '{' {
		return e.collection(out, in, false)
	}
	raw, err := in.ReadValue()
	if err != nil {
		return nil, err
	}
	switch kind {
	case '"':
		return binary.AppendUvarint(append(out, '"'), uint64(e.text(raw, false))), nil
	case '0':
		n, ok := integer(raw)
		if !ok {
			return nil, fmt.Errorf("%s is %s, but TLC has only the integers from %d to %d", place(in), excerpt.Name(string(raw)), math.MinInt32, math.MaxInt32)
		}
		return binary.AppendUvarint(append(out, '0'), uint64(uint32(n))), nil
	case 'n':
		return nil, fmt.Errorf(`%s is null, which TLA+ does not have: write [] for an empty collection, a model value such as "Nil" by its name, or leave the value out`, place(in))
	}
	return append(out, byte(kind)), nil
}

// integer parses a JSON number that is an integer of 32 bits, which may be written as 2.0 or 2e3.
func integer(raw jsontext.Value) (int32, bool) {
	if n, err := strconv.ParseInt(string(raw), 10, 32); err == nil {
		return int32(n), true
	}
	n, err := strconv.ParseFloat(string(raw), 64)
	return int32(n), err == nil && n == math.Trunc(n) && n >= math.MinInt32 && n <= math.MaxInt32
}

// place names the value that has just been read.
func place(in *jsontext.Decoder) string { return excerpt.Name(string(in.StackPointer())) }

// collection encodes an array or an object. If gaps is set, an item may be null.
func (e *encoder) collection(out []byte, in *jsontext.Decoder, gaps bool) ([]byte, error) {
	if in.StackDepth() > maxDepth {
		return nil, fmt.Errorf("a value is nested more than %d levels deep", maxDepth)
	}
	open, err := in.ReadToken()
	if err != nil {
		return nil, err
	}
	kind := open.Kind()
	out = append(out, byte(kind), 0, 0, 0, 0)
	sizeAt, size := len(out)-4, uint32(0)
	for ; in.PeekKind() != ']' && in.PeekKind() != '}'; size++ {
		if kind == '{' {
			key, err := in.ReadValue()
			if err != nil {
				return nil, err
			}
			out = binary.AppendUvarint(out, uint64(e.text(key, true)))
		}
		if gaps && in.PeekKind() == 'n' {
			out, err = append(out, 'n'), in.SkipValue()
		} else {
			out, err = e.value(out, in)
		}
		if err != nil {
			return nil, err
		}
	}
	binary.BigEndian.PutUint32(out[sizeAt:], size)
	_, err = in.ReadToken()
	return out, err
}

// text returns the index of a valid JSON string among the trace's texts, to which it adds a new one.
func (e *encoder) text(quoted jsontext.Value, isKey bool) int {
	known := e.strings
	if isKey {
		known = e.keys
	}
	if index, ok := known[string(quoted)]; ok {
		return index
	}
	text, _ := jsontext.AppendUnquote(nil, quoted)
	spelled := []byte{'n'}
	if isKey && jsontext.Value(text).IsValid() {
		if value, err := e.value(nil, jsontext.NewDecoder(bytes.NewReader(text))); err == nil {
			spelled = value
		}
	}
	t := e.trace
	t.texts = append(append(binary.AppendUvarint(t.texts, uint64(len(text))), text...), spelled...)
	known[string(quoted)] = t.textCount
	t.textCount++
	return t.textCount - 1
}
