package smt

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// logic creates the symbols and quantifiers of SMT formulas.
type logic struct {
	decls    []string // SMT-LIB declarations, in order
	declared map[string]bool
	strings  []string // a string is encoded as its index
	names    int      // the number of names generated so far
	bound    []value  // the variables of the quantifiers that are being built
}

func (l *logic) newName() string {
	l.names++
	return "x!" + strconv.Itoa(l.names)
}

func (l *logic) text(s string) value {
	if !slices.Contains(l.strings, s) {
		l.strings = append(l.strings, s)
	}
	return value{typ: typeString, term: strconv.Itoa(slices.Index(l.strings, s))}
}

// symbol returns the SMT-LIB term (name args...), whose result has the given sort. The arguments
// must be integers, Booleans or strings. On first use of a name, it also emits a declare-fun for it.
func (l *logic) symbol(name string, args []value, sort string) string {
	var sorts, terms []string
	for _, a := range args {
		sorts, terms = append(sorts, a.sort()), append(terms, a.term)
	}
	name = "|v:" + name + "|" // the prefix avoids the solver's own names
	if !l.declared[name] {
		l.declared[name] = true
		l.decls = append(l.decls, fmt.Sprintf("(declare-fun %s (%s) %s)", name, strings.Join(sorts, " "), sort))
	}
	return call(name, terms...)
}

// arbitrary returns an unconstrained symbolic value of type t. It is built from uninterpreted SMT
// functions of args, so equal names and args give equal values.
func (l *logic) arbitrary(t *typ, name string, args []value) value {
	with := func(x value) []value { return slices.Concat(args, x.scalars()) }
	at := func(x value) value { return l.arbitrary(t.item, name+"[]", with(x)) }
	switch {
	case t.kind == kindRecord:
		return record(t.names(), func(f string) value { return l.arbitrary(t.fields[f], name+"."+f, args) })
	case t.kind == kindSet:
		return set(t.key, func(x value) string { return l.symbol(name, with(x), "Bool") })
	case !t.collection():
		return value{typ: t, term: l.symbol(name, args, t.sort())}
	case t.item == nil:
		return zero(t)
	case t.kind == kindSequence:
		return sequence(l.symbol(name+":len", args, "Int"), t.item, at)
	}
	return function(l.arbitrary(&typ{kind: kindSet, key: t.key}, name+":domain", args), t.item, at)
}

// fresh returns an unconstrained value of type t that no other formula mentions.
func (l *logic) fresh(t *typ) value { return l.arbitrary(t, l.newName(), nil) }

// forall returns a formula which states that body holds for all values of type t.
func (l *logic) forall(t *typ, body func(value) string) string {
	if t == nil {
		return "true"
	}
	outer := len(l.bound)
	var binders []string
	var bind func(*typ) value
	bind = func(t *typ) value {
		if t.kind == kindRecord {
			return record(t.names(), func(name string) value { return bind(t.fields[name]) })
		}
		if t.collection() {
			refuse("cannot quantify over values that contain %s, except in an \\E that chooses the next state", t.kind)
		}
		// Naming a variable by its depth gives equal formulas the same text.
		x := value{typ: t, term: "q" + strconv.Itoa(len(l.bound))}
		l.bound, binders = append(l.bound, x), append(binders, call(x.term, x.sort()))
		return x
	}
	formula := body(bind(t))
	l.bound = l.bound[:outer]
	return call("forall", "("+strings.Join(binders, " ")+")", formula)
}

// all translates the TLA+ formula \A x \in s : body.
func (l *logic) all(s value, body func(value) string) string {
	return l.forall(s.is(kindSet).key, func(x value) string { return implies(s.has(x), body(x)) })
}

func (l *logic) subset(a, b value) string { return l.all(a, b.is(kindSet).has) }

func (l *logic) equal(a, b value) string {
	a, b = a.as(b.typ), b.as(a.typ)
	pointwise := func(x value) string { return l.equal(a.at(x), b.at(x)) }
	switch {
	case a.kind == kindRecord:
		var each []string
		for _, f := range a.names() {
			each = append(each, l.equal(a.parts[f], b.parts[f]))
		}
		return and(each...)
	case a.kind == kindSet:
		return l.forall(a.key, func(x value) string { return call("=", a.has(x), b.has(x)) })
	case !a.collection():
		return call("=", a.term, b.term)
	case a.item == nil:
		return "true" // both are empty
	case a.kind == kindSequence:
		return and(call("=", a.term, b.term), l.all(a.domain(), pointwise))
	}
	return and(l.equal(a.domain(), b.domain()), l.all(a.domain(), pointwise))
}

// into returns a formula which states that every element of the function or sequence f is in set s.
func (l *logic) into(f, s value) string {
	if f.at == nil {
		return "true"
	}
	return l.all(f.domain(), func(x value) string { return s.has(f.at(x)) })
}
