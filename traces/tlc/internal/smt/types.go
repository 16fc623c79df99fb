package smt

import (
	"maps"
	"slices"
	"strings"
)

// kind is the outermost part of a type.
type kind string

const (
	kindInt      kind = "an integer"
	kindBool     kind = "a Boolean"
	kindString   kind = "a string" // encoded as an integer
	kindRecord   kind = "a record"
	kindSet      kind = "a set"
	kindFunction kind = "a function"
	kindSequence kind = "a sequence"
)

// typ is the type of a TLA+ value. TLA+ does not say whether values of different types are equal, so
// the translation refuses to compare them.
//
// The nil type has no values. It is the key of {}, and the item of <<>>.
type typ struct {
	kind   kind
	fields map[string]*typ // of a record
	key    *typ            // of the members of a set, or of the domain of a function or sequence
	item   *typ            // of the results of a function or sequence
}

var (
	typeInt    = &typ{kind: kindInt}
	typeBool   = &typ{kind: kindBool}
	typeString = &typ{kind: kindString}
)

func (t *typ) names() []string { return slices.Sorted(maps.Keys(t.fields)) }

// unify returns the least type that includes a and b. It aborts the translation if they differ in
// anything but nil, at any depth.
func unify(a, b *typ) *typ {
	switch {
	case a == nil || a == b:
		return b
	case b == nil:
		return a
	case a.kind != b.kind:
		refuse("found %s where %s is needed", a.kind, b.kind)
	case !slices.Equal(a.names(), b.names()):
		refuse("found a record with the fields %s where %s are needed", strings.Join(a.names(), ", "), strings.Join(b.names(), ", "))
	}
	u := &typ{kind: a.kind, fields: map[string]*typ{}, key: unify(a.key, b.key), item: unify(a.item, b.item)}
	for _, name := range a.names() {
		u.fields[name] = unify(a.fields[name], b.fields[name])
	}
	return u
}

// complete reports whether nil occurs nowhere in t.
func (t *typ) complete() bool {
	switch {
	case t == nil:
		return false
	case t.kind == kindSet:
		return t.key.complete()
	case t.kind == kindFunction || t.kind == kindSequence:
		return t.key.complete() && t.item.complete()
	}
	return !slices.ContainsFunc(t.names(), func(name string) bool { return !t.fields[name].complete() })
}

func (t *typ) collection() bool {
	return t.kind == kindSet || t.kind == kindFunction || t.kind == kindSequence
}

// sort returns the SMT sort of an integer, a Boolean or a string.
func (t *typ) sort() string {
	if t.kind == kindBool {
		return "Bool"
	}
	return "Int"
}
