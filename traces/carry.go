package traces

import (
	"bufio"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"purgelab/traces/tlc"
)

// This file carries the states in which TLC ended one part of a piece into the module for the
// next part. They are written as TLA+, except for long sequences such as the log. Those are
// encoded as strings like the steps, and TraceItem decodes them.

// fewItems is the length of the longest sequence that is written to a generated module as plain TLA+.
// Longer sequences are encoded as numbers.
const fewItems = 8

// An itemShape describes the fields of the elements of a long TLA+ sequence, so that they can be
// encoded as numbers and decoded again. An element is a record of numbers and strings, or a single
// such value, which counts as a record with one unnamed field.
type itemShape struct {
	fields  []string
	numbers []bool // for each field, true for a number and false for a string
}

// A fragment is a piece of a TLC state that is being written to a generated TLA+ module. Long
// sequences are slow to parse as TLA+, so the state's text is cut at each one. A fragment holds the
// text up to a cut, and the sequence at that cut encoded as numbers (nil in the last fragment).
type fragment struct {
	text  string
	items [][]int
}

// carry encodes the final states of one TLC run as the initial states of the next. A long trace is
// validated in several consecutive runs.
func (e *encoder) carry(states []tlc.Value) []fragment {
	w := &stateWriter{e: e}
	w.list("<<", states, ">>")
	return append(w.done, fragment{text: w.text.String()})
}

type stateWriter struct {
	e    *encoder
	text strings.Builder
	done []fragment
}

func (w *stateWriter) list(open string, items []tlc.Value, end string) {
	w.text.WriteString(open)
	for i, v := range items {
		if i > 0 {
			w.text.WriteString(", ")
		}
		w.value(v)
	}
	w.text.WriteString(end)
}

func (w *stateWriter) value(v tlc.Value) {
	switch v.Shape {
	case tlc.Set:
		w.list("{", v.Items, "}")
	case tlc.Tuple:
		if items, ok := w.e.items(v); ok {
			w.done = append(w.done, fragment{w.text.String(), items})
			w.text.Reset()
			return
		}
		w.list("<<", v.Items, ">>")
	case tlc.Record, tlc.Function:
		open, arrow, and, end := "[", " |-> ", ", ", "]"
		if v.Shape == tlc.Function {
			open, arrow, and, end = "(", " :> ", " @@ ", ")"
		}
		w.text.WriteString(open)
		for i, k := range v.Keys {
			if i > 0 {
				w.text.WriteString(and)
			}
			w.value(k)
			w.text.WriteString(arrow)
			w.value(v.Items[i])
		}
		w.text.WriteString(end)
	default:
		w.text.WriteString(v.Text)
	}
}

var reNumber = regexp.MustCompile(`^(-1|[0-9]+)$`)

// items encodes a long TLA+ sequence, such as a log, as numbers, which TLC loads faster. Each
// element becomes the index of its record type in e.itemShapes, followed by its field values. It
// returns false if the sequence is short or has nested values.
func (e *encoder) items(v tlc.Value) ([][]int, bool) {
	if len(v.Items) <= fewItems {
		return nil, false
	}
	var out [][]int
	for _, it := range v.Items {
		fields, values := []string{""}, []tlc.Value{it}
		if it.Shape == tlc.Record {
			it = it.Sorted()
			fields, values = nil, it.Items
			for _, k := range it.Keys {
				fields = append(fields, k.Text)
			}
		}
		s := itemShape{fields: fields}
		var numbers []int
		for _, x := range values {
			if x.Shape != tlc.Atom {
				return nil, false
			}
			is := reNumber.MatchString(x.Text)
			s.numbers = append(s.numbers, is)
			if is {
				n, err := strconv.Atoi(x.Text)
				if err != nil {
					return nil, false
				}
				numbers = append(numbers, e.number(n))
			} else {
				numbers = append(numbers, e.word(x.Text))
			}
		}
		out = append(out, append([]int{e.itemShape(s)}, numbers...))
	}
	return out, true
}

func (e *encoder) itemShape(s itemShape) int {
	k := slices.IndexFunc(e.itemShapes, func(o itemShape) bool {
		return slices.Equal(o.fields, s.fields) && slices.Equal(o.numbers, s.numbers)
	})
	if k < 0 {
		k = len(e.itemShapes)
		e.itemShapes = append(e.itemShapes, s)
	}
	return e.number(k)
}

// writeCarried writes the TLA+ definitions that let TLC resume a long trace where its previous run
// stopped. TraceCarried holds the states to resume from. TraceItem decodes the elements of long
// sequences in those states, which are written as strings of digits.
func (e *encoder) writeCarried(b *bufio.Writer, width int) {
	if len(e.itemShapes) > 0 {
		b.WriteString("TraceItem(t, i) ==\n    LET s == TraceNumber(t, i)\n    IN CASE ")
		for k, s := range e.itemShapes {
			if k > 0 {
				b.WriteString("\n         [] ")
			}
			fmt.Fprintf(b, "s = %d -> %s", k, s.reader())
		}
		b.WriteString("\n")
	}
	b.WriteString("TraceCarried == <<\n")
	for i, part := range e.carried {
		if i > 0 {
			b.WriteString(",\n")
		}
		for _, s := range part {
			b.WriteString(s.text)
			if s.items == nil {
				continue
			}
			size := 0
			for _, it := range s.items {
				size = max(size, len(it))
			}
			b.WriteString("TraceRead(")
			text(b, padded(s.items, size), size, width)
			fmt.Fprintf(b, ", %d, TraceItem)", size)
		}
	}
	b.WriteString("\n>>\n")
}

// reader returns a TLA+ expression that rebuilds one element of a long sequence, with the fields
// that s lists. Such sequences are passed to TLC as strings of digits, which it parses faster.
func (s itemShape) reader() string {
	var parts []string
	for i, f := range s.fields {
		of := "TraceWord"
		if s.numbers[i] {
			of = "TraceNumber"
		}
		value := fmt.Sprintf("%s(t, i + %d)", of, i+1)
		if f == "" {
			return value
		}
		parts = append(parts, f+" |-> "+value)
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

// padded concatenates the slices in items. It first pads each with -1 until it has "size" elements.
func padded(items [][]int, size int) []int {
	out := make([]int, 0, size*len(items))
	for _, it := range items {
		out = append(out, it...)
		for range size - len(it) {
			out = append(out, -1)
		}
	}
	return out
}
