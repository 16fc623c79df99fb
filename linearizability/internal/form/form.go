// Package form parses EDN, as Jepsen prints it, and JSON. It reads one value at a time from a
// stream, and each value has its line and column for error messages.
//
// The EDN parser accepts the data that Clojure prints: nil, booleans, numbers (with N, M and
// ratios), strings, characters, keywords, symbols, lists, vectors, maps, sets, tagged values
// (ignoring the tag), comments and #_. It also accepts what printed exceptions contain:
// hexadecimal numbers, regular expressions, vars and namespaced maps. JSON is parsed strictly, except
// that # or // begins a comment between top-level values. Byte order marks between values are skipped.
package form

import (
	"fmt"
	"strings"

	"purgelab/internal/excerpt"
)

// Kind is the type of an EDN or JSON value.
type Kind uint8

const (
	Nil Kind = iota
	Bool
	Number
	String
	Char
	Keyword
	Symbol
	// Seq is a list, a vector or an array.
	Seq
	// Map is a map or an object.
	Map
	Set
)

var kindNames = [...]string{"nil", "a boolean", "a number", "a string", "a character", "a keyword", "a symbol", "a sequence", "a map", "a set"}

func (k Kind) String() string { return kindNames[k] }

// Value is one parsed EDN or JSON value, with its position in the file.
type Value struct {
	Kind Kind
	// Text is set for a Bool, Number, String, Char, Keyword (without its colon) or Symbol.
	// A string is unescaped, and a number is kept as written.
	Text string
	// Items holds the elements of a Seq or a Set, or the alternating keys and values of a Map.
	Items []Value
	// Line and Column locate the value's first byte. They start at 1, and columns count bytes.
	Line, Column int
}

// Name returns the text of a keyword, symbol or string, so that EDN's :process and JSON's
// "process" are the same name.
func (v *Value) Name() (string, bool) {
	switch v.Kind {
	case Keyword, Symbol, String:
		return v.Text, true
	}
	return "", false
}

// Get returns the value that map v has for the key with the given name, or nil.
func (v *Value) Get(name string) *Value {
	if v.Kind != Map {
		return nil
	}
	for i := 0; i+1 < len(v.Items); i += 2 {
		if n, ok := v.Items[i].Name(); ok && n == name {
			return &v.Items[i+1]
		}
	}
	return nil
}

// String prints the value as EDN, for use in error messages.
func (v *Value) String() string {
	switch v.Kind {
	case Nil:
		return "nil"
	case String:
		return fmt.Sprintf("%q", v.Text)
	case Keyword:
		return ":" + v.Text
	case Seq:
		return "[" + v.join() + "]"
	case Map:
		return "{" + v.join() + "}"
	case Set:
		return "#{" + v.join() + "}"
	}
	return v.Text
}

func (v *Value) join() string {
	parts := make([]string, len(v.Items))
	for i := range v.Items {
		parts[i] = v.Items[i].String()
	}
	return strings.Join(parts, " ")
}

// Error says why an EDN or JSON value cannot be read, and where.
type Error struct {
	Line, Column int
	Err          error
}

func (e *Error) Error() string { return fmt.Sprintf("%d:%d: %v", e.Line, e.Column, e.Err) }
func (e *Error) Unwrap() error { return e.Err }

// Errorf returns an error at the position of v. Long string and *Value arguments are shortened.
func (v *Value) Errorf(format string, args ...any) error {
	for i, arg := range args {
		switch arg := arg.(type) {
		case string:
			args[i] = excerpt.Value(arg)
		case *Value:
			args[i] = excerpt.Value(arg.String())
		}
	}
	return &Error{v.Line, v.Column, fmt.Errorf(format, args...)}
}
