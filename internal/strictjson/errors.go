package strictjson

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"purgelab/internal/excerpt"
)

// Error says why a JSON text cannot be read.
type Error struct {
	Line int // from 1
	Err  error
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }
func (e *Error) Unwrap() error { return e.Err }

// ErrTrailing reports text after a complete value.
var ErrTrailing = errors.New("unexpected text after the JSON value")

// worded marks an error of this package's unmarshalers, which lacks only the name of the field.
type worded struct{ error }

// explain rewords an error of the library, and finds its line in text.
func explain(text []byte, err error) *Error {
	var offset int64
	if e, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		offset, err = e.ByteOffset, syntaxError(text, e)
	} else if e, ok := errors.AsType[*json.SemanticError](err); ok {
		offset, err = e.ByteOffset, valueError(e)
	}
	return &Error{1 + bytes.Count(text[:offset], []byte("\n")), err}
}

func syntaxError(text []byte, e *jsontext.SyntacticError) error {
	switch {
	case errors.Is(e, io.ErrUnexpectedEOF):
		return errors.New("the JSON value is cut off")
	case errors.Is(e, jsontext.ErrDuplicateName):
		return fmt.Errorf("field %q is given twice", excerpt.Value(e.JSONPointer.LastToken()))
	case jsontext.Value(text[:e.ByteOffset]).IsValid(common):
		rest := text[e.ByteOffset:]
		return fmt.Errorf("%w: %s", ErrTrailing, excerpt.Head(string(bytes.TrimSpace(rest)), 20))
	}
	return e.Err
}

func valueError(e *json.SemanticError) error {
	if errors.Is(e, json.ErrUnknownName) {
		return fmt.Errorf("unknown field %q", excerpt.Value(e.JSONPointer.LastToken()))
	}
	if _, ok := e.Err.(*worded); ok {
		return fmt.Errorf("%s: %w", fieldName(e.JSONPointer), e.Err)
	}
	if e.Err != nil {
		return e.Err
	}
	return fmt.Errorf("%s: %w", fieldName(e.JSONPointer), mismatch(e.GoType, kindNames[e.JSONKind]))
}

var kindNames = map[jsontext.Kind]string{'n': "null", 't': "bool", 'f': "bool", '"': "string", '0': "number", '[': "array", '{': "object"}

// fieldName returns a path such as faults.at. It omits the indexes of arrays, since the line is known.
func fieldName(p jsontext.Pointer) string {
	var names []string
	for name := range p.Tokens() {
		if strings.Trim(name, "0123456789") != "" {
			names = append(names, excerpt.Name(name))
		}
	}
	return cmp.Or(strings.Join(names, "."), "value")
}

func mismatch(want reflect.Type, got string) error {
	return fmt.Errorf("expected %s, got %s", typeName(want), excerpt.Value(got))
}

// typeName returns the JSON term for the values of Go type t.
func typeName(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Pointer:
		return typeName(t.Elem())
	case reflect.Bool:
		return "true or false"
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return "a whole number"
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return fmt.Sprintf("a whole number from 0 to %d", uint64(1)<<(t.Bits()-1)-1+uint64(1)<<(t.Bits()-1))
	case reflect.Float32, reflect.Float64:
		return "a number"
	case reflect.String:
		return "a string"
	case reflect.Slice, reflect.Array:
		return "an array"
	}
	return "an object"
}
