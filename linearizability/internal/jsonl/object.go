package jsonl

import (
	"bytes"
	"encoding/json"
	"strconv"
)

// object appends a JSON object to a buffer, with its fields in the order of the calls.
type object struct {
	b     []byte
	empty bool
}

func begin(b []byte) object { return object{append(b, '{'), true} }

func (v *object) end() []byte { return append(v.b, '}') }

// key begins a field. The name must need no escaping.
func (v *object) key(name string) {
	if !v.empty {
		v.b = append(v.b, ',')
	}
	v.b, v.empty = append(append(append(v.b, '"'), name...), `":`...), false
}

func (v *object) text(name, s string) {
	v.key(name)
	v.b = appendQuoted(v.b, s)
}

func (v *object) nonEmpty(name, s string) {
	if s != "" {
		v.text(name, s)
	}
}

func (v *object) number(name string, n int64) {
	v.key(name)
	v.b = strconv.AppendInt(v.b, n, 10)
}

func (v *object) nonZero(name string, n uint64) {
	if n != 0 {
		v.key(name)
		v.b = strconv.AppendUint(v.b, n, 10)
	}
}

// flag writes a field only if it is true.
func (v *object) flag(name string, set bool) {
	if set {
		v.key(name)
		v.b = append(v.b, "true"...)
	}
}

// optional writes a number unless it is nil.
func optional[T ~int64 | ~uint32](v *object, name string, n *T) {
	if n != nil {
		v.number(name, int64(*n))
	}
}

// list writes an array of n elements, each of which the given function appends.
func (v *object) list(name string, n int, element func(b []byte, i int) []byte) {
	v.key(name)
	v.b = append(v.b, '[')
	for i := range n {
		if i > 0 {
			v.b = append(v.b, ',')
		}
		v.b = element(v.b, i)
	}
	v.b = append(v.b, ']')
}

// texts writes an array of strings unless it is empty.
func texts[T ~string](v *object, name string, all []T) {
	if len(all) > 0 {
		v.list(name, len(all), func(b []byte, i int) []byte { return appendQuoted(b, string(all[i])) })
	}
}

// numbers writes an array of numbers unless it is empty.
func numbers[T int64 | uint32](v *object, name string, all []T) {
	if len(all) > 0 {
		v.list(name, len(all), func(b []byte, i int) []byte { return strconv.AppendInt(b, int64(all[i]), 10) })
	}
}

// appendQuoted appends s as encoding/json writes it, without the escaping of <, > and &.
func appendQuoted(b []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			out := bytes.NewBuffer(b)
			e := json.NewEncoder(out)
			e.SetEscapeHTML(false)
			_ = e.Encode(s) // a string and a Buffer cannot fail
			return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
		}
	}
	return append(append(append(b, '"'), s...), '"')
}
