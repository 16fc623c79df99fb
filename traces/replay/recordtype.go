package replay

import (
	"reflect"
	"slices"
	"strings"
)

// This file defines how a struct stands for a TLA+ record.
//
// Each exported field has its Go name with a lower-case first letter, or the name in its tla tag;
// the tag "-" hides it. A record must have exactly the fields of its struct, so that a comparison
// cannot skip one unnoticed. The exceptions are pointers and fields tagged ",optional", which may
// be absent, and structs that embed one of these markers:
type (
	partial struct{} // the record may have further fields, which replay does not use
	sparse  struct{} // as partial, and every field is optional
)

// A recordType describes the TLA+ record that a Go struct type is decoded from.
type recordType struct {
	fields []field // sorted by name
	open   bool    // the record may have further fields
}

type field struct {
	name     string
	index    []int
	optional bool
}

// in returns the value of field f in the given struct. It returns the invalid Value if the field is
// optional and zero.
func (f field) in(record reflect.Value) reflect.Value {
	if v := record.FieldByIndex(f.index); !f.optional || !v.IsZero() {
		return v
	}
	return reflect.Value{}
}

// recordTypes caches the descriptions of the struct types that every action uses, because reading
// their tags each time would double the cost of a replay. It is never written after initialization.
var recordTypes = func() map[reflect.Type]recordType {
	types := map[reflect.Type]recordType{}
	var add func(t reflect.Type)
	add = func(t reflect.Type) {
		switch t.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Map:
			add(t.Elem())
		case reflect.Struct:
			types[t] = newRecordType(t)
			for _, f := range types[t].fields {
				add(t.FieldByIndex(f.index).Type)
			}
		}
	}
	for _, v := range []any{
		localAct{}, localView{}, orderedState{}, orderedDisk{}, advanceState{}, advanceDisk{}, resetState{}, resetDisk{},
		groupAct{}, logGroupState{}, resetGroupState{}, agreedState{},
		groupView[logReplicaView]{}, groupView[resetReplicaView]{}, groupView[agreedReplicaView]{},
	} {
		add(reflect.TypeOf(v))
	}
	return types
}()

func recordTypeOf(t reflect.Type) recordType {
	if r, ok := recordTypes[t]; ok {
		return r
	}
	return newRecordType(t)
}

func newRecordType(t reflect.Type) (r recordType) {
	allOptional := false
	for _, f := range reflect.VisibleFields(t) {
		name, option, _ := strings.Cut(f.Tag.Get("tla"), ",")
		switch {
		case f.Type == reflect.TypeFor[partial]():
			r.open = true
		case f.Type == reflect.TypeFor[sparse]():
			r.open, allOptional = true, true
		case f.IsExported() && name != "-":
			if name == "" {
				name = strings.ToLower(f.Name[:1]) + f.Name[1:]
			}
			r.fields = append(r.fields, field{name, f.Index, allOptional || option == "optional" || f.Type.Kind() == reflect.Pointer})
		}
	}
	slices.SortFunc(r.fields, func(a, b field) int { return strings.Compare(a.name, b.name) })
	return r
}

// field returns the record's field with the given name, and whether it exists.
func (r recordType) field(name string) (field, bool) {
	i := slices.IndexFunc(r.fields, func(f field) bool { return f.name == name })
	if i < 0 {
		return field{}, false
	}
	return r.fields[i], true
}
