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
	return value{kind: kindString, term: strconv.Itoa(slices.Index(l.strings, s))}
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

// arbitrary returns an unconstrained symbolic value of the same type as the sample value shape. It
// is built from uninterpreted SMT functions of args, so equal names and args give equal values.
func (l *logic) arbitrary(shape value, name string, args []value) value {
	with := func(x value) []value { return slices.Concat(args, x.like(*shape.member).scalars()) }
	if shape.has != nil && (shape.member == nil || shape.kind != kindSet && shape.at == nil) {
		refuse("the type of the elements of an empty set or sequence is not known here")
	}
	var v value
	switch shape.kind {
	case kindRecord:
		return shape.mapFields(func(f string, shape value) value { return l.arbitrary(shape, name+"."+f, args) })
	case kindSet:
		return set(shape.member, func(x value) string { return l.symbol(name, with(x), "Bool") })
	case kindFunction:
		v = function(l.arbitrary(shape.domain(), name+":domain", args), nil)
	case kindSequence:
		v = sequence(l.symbol(name+":len", args, "Int"), nil)
	default:
		return value{kind: shape.kind, term: l.symbol(name, args, shape.sort())}
	}
	element := shape.at(*shape.member)
	v.free, v.at = true, func(x value) value { return l.arbitrary(element, name+"[]", with(x)) }
	return v
}

// apply translates the function application f[x]. TLA+ leaves the result unspecified if x is outside
// the domain, so apply then returns an arbitrary value, on which no proof can depend.
func (l *logic) apply(f, x value) value {
	if f.is(kindFunction, kindSequence).at == nil {
		refuse("the empty sequence has no elements")
	}
	inside := f.at(x)
	if f.free {
		return inside
	}
	return ite(f.has(x), inside, l.arbitrary(inside, l.newName(), slices.Clone(l.bound)))
}

// forall returns a formula which states that body holds for all values of the same type as shape. A
// nil shape has no values, so the formula is then true.
func (l *logic) forall(shape *value, body func(value) string) string {
	if shape == nil {
		return "true"
	}
	outer := len(l.bound)
	var binders []string
	var bind func(string, value) value
	bind = func(_ string, shape value) value {
		if shape.kind == kindRecord {
			return shape.mapFields(bind)
		}
		if shape.has != nil {
			refuse("cannot quantify over values that contain %s, except in a top-level \\E of the next-state action", shape.kind)
		}
		// Naming a variable by its depth gives equal formulas the same text.
		x := value{kind: shape.kind, term: "q" + strconv.Itoa(len(l.bound))}
		l.bound, binders = append(l.bound, x), append(binders, call(x.term, x.sort()))
		return x
	}
	formula := body(bind("", *shape))
	l.bound = l.bound[:outer]
	return call("forall", "("+strings.Join(binders, " ")+")", formula)
}

// all translates the TLA+ formula \A x \in s : body.
func (l *logic) all(s value, body func(value) string) string {
	return l.forall(s.is(kindSet).member, func(x value) string { return implies(s.has(x), body(x)) })
}

func (l *logic) subset(a, b value) string { return l.all(a, b.is(kindSet).has) }

func (l *logic) equal(a, b value) string {
	pointwise := func(x value) string { return l.equal(a.at(x), b.at(x)) }
	switch a.like(b).kind {
	case kindRecord:
		var each []string
		for _, f := range a.names() {
			each = append(each, l.equal(a.fields[f], b.fields[f]))
		}
		return and(each...)
	case kindSet:
		return l.forall(either(a.member, b.member), func(x value) string { return call("=", a.has(x), b.has(x)) })
	case kindFunction:
		return and(l.equal(a.domain(), b.domain()), l.all(a.domain(), pointwise))
	case kindSequence:
		if a.at != nil && b.at != nil {
			return and(call("=", a.term, b.term), l.all(a.domain(), pointwise))
		}
	}
	return call("=", a.term, b.term)
}

// into returns a formula which states that every element of the function or sequence f is in set s.
func (l *logic) into(f, s value) string {
	if f.at == nil {
		return "true"
	}
	return l.all(f.domain(), func(x value) string { return s.has(f.at(x)) })
}
