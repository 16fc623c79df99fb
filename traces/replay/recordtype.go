package replay

import (
	"reflect"
	"slices"
	"strings"
)

// A struct embeds one of these empty types to relax how it is decoded from a TLA+ record.
//
// By default, the record must have exactly the struct's exported fields, so that a comparison cannot skip
// one unnoticed. Only pointers and fields tagged ",optional" may be absent. A field's name in the record
// is its Go name with a lower-case first letter, or the name in its tla tag. The tag "-" hides a field.
type (
	partial struct{} // the record may have further fields, which replay does not use
	sparse  struct{} // as partial, and every field is optional
)

// A recordType is the mapping between the fields of a Go struct type and those of a TLA+ record. It
// is built by reflection, and used to decode, encode and compare states.
type recordType struct {
	fields []field // sorted by name
	open   bool    // the record may have further fields
}

type field struct {
	name     string
	index    []int
	optional bool
}

// The method "in" returns the value of field f of the struct record. If the field is optional and
// unset, it returns the zero reflect.Value, which callers treat as an absent field.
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
