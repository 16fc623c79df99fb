package replay

import (
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"

	"purgelab/internal/excerpt"
)

// This file converts between the JSON values of a behaviours.Act and the typed states and
// parameters that the drivers use.

// A jsonDecoder is a type that has more than one JSON form. Its method decodeJSON decodes v, and
// reports whether v has one of those forms.
type jsonDecoder interface{ decodeJSON(v any) bool }

// ignored is the Go type for a field of a TLA+ state that is not compared with the real replica. It
// accepts any value when the state is decoded, and discards it.
type ignored struct{}

func (*ignored) decodeJSON(any) bool { return true }

// decode stores the JSON value v in *out. The error names the first field that is missing, unknown or
// of the wrong type, prefixed with path. All other fields are decoded even then.
func decode(path string, v, out any) error {
	var d decoder
	d.value(path, v, reflect.ValueOf(out).Elem())
	return d.err
}

type decoder struct{ err error }

func (d *decoder) fail(path, problem string) {
	if d.err == nil {
		d.err = malformed(path, problem)
	}
}

func malformed(path, problem string) error {
	return &invalidAction{fmt.Sprintf("malformed action: %s %s", path, problem)}
}

func missing(path string) error { return malformed(path, "is missing") }

func (d *decoder) value(path string, v any, out reflect.Value) {
	if !d.store(path, v, out) {
		d.fail(path, "cannot be "+excerpt.Value(tlaText(v)))
	}
}

// store decodes the JSON value v into out, and reports whether v has the right type.
func (d *decoder) store(path string, v any, out reflect.Value) bool {
	if custom, ok := reflect.TypeAssert[jsonDecoder](out.Addr()); ok {
		return custom.decodeJSON(v)
	}
	switch out.Kind() {
	case reflect.Pointer:
		out.Set(reflect.New(out.Type().Elem()))
		return d.store(path, v, out.Elem())
	case reflect.Struct:
		record, ok := v.(map[string]any)
		if ok {
			d.record(path, record, out)
		}
		return ok
	case reflect.Map:
		return d.function(path, v, out)
	case reflect.Slice:
		items, ok := v.([]any)
		out.Set(reflect.MakeSlice(out.Type(), len(items), len(items)))
		for i, item := range items {
			d.value(path+"["+strconv.Itoa(i)+"]", item, out.Index(i))
		}
		return ok
	case reflect.String:
		text, ok := v.(string)
		out.SetString(text)
		return ok
	case reflect.Bool:
		is, ok := v.(bool)
		out.SetBool(is)
		return ok
	}
	n, ok := v.(float64)
	if !ok || n != math.Trunc(n) || math.Abs(n) > math.MaxInt32 || n < 0 && out.CanUint() {
		return false
	}
	out.Set(reflect.ValueOf(int(n)).Convert(out.Type()))
	return true
}

func (d *decoder) record(path string, record map[string]any, out reflect.Value) {
	t, found := recordTypeOf(out.Type()), 0
	for _, f := range t.fields {
		if v := record[f.name]; v != nil {
			found++
			d.value(path+"."+f.name, v, out.FieldByIndex(f.index))
		} else if !f.optional {
			d.fail(path+"."+f.name, "is missing")
		}
	}
	if t.open || found == len(record) {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(record)) {
		if _, ok := t.field(name); !ok {
			d.fail(path+"."+excerpt.Value(name), "is unknown")
		}
	}
}

// function decodes a TLA+ function into a map with string or int keys. TLC prints a function as a
// sequence if its domain is empty or 1..n.
func (d *decoder) function(path string, v any, out reflect.Value) bool {
	entries, ok := v.(map[string]any)
	if items, isSequence := v.([]any); isSequence {
		entries, ok = map[string]any{}, true
		for i, item := range items {
			entries[strconv.Itoa(i+1)] = item
		}
	}
	out.Set(reflect.MakeMap(out.Type()))
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		key, value := reflect.ValueOf(name), reflect.New(out.Type().Elem()).Elem()
		if out.Type().Key().Kind() == reflect.Int {
			n, err := strconv.Atoi(name)
			if err != nil {
				return false
			}
			key = reflect.ValueOf(n)
		}
		d.value(path+"."+excerpt.Value(name), entries[name], value)
		out.SetMapIndex(key, value)
	}
	return ok
}

// encode converts a typed value to its JSON value, the inverse of decode.
func encode(v any) any { return encodeValue(reflect.ValueOf(v)) }

func encodeValue(v reflect.Value) any {
	switch v = indirect(v); v.Kind() {
	case reflect.Invalid:
		return none
	case reflect.Struct:
		record := map[string]any{}
		for _, f := range recordTypeOf(v.Type()).fields {
			if value := f.in(v); value.IsValid() {
				record[f.name] = encodeValue(value)
			}
		}
		return record
	case reflect.Map:
		function := map[string]any{}
		for key, value := range v.Seq2() {
			function[keyText(key)] = encodeValue(value)
		}
		return function
	case reflect.Slice:
		items := []any{}
		for i := range v.Len() {
			items = append(items, encodeValue(v.Index(i)))
		}
		return items
	case reflect.String:
		if n, err := strconv.Atoi(v.String()); err == nil && v.Type() == reflect.TypeFor[payload]() {
			return float64(n)
		}
		return v.String()
	case reflect.Bool:
		return v.Bool()
	}
	return v.Convert(reflect.TypeFor[float64]()).Float()
}

// indirect follows pointers and interfaces. For nil it returns the invalid Value.
func indirect(v reflect.Value) reflect.Value {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	return v
}
