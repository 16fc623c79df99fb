package smt

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// kind is the sort of a TLA+ value. TLA+ does not say whether values of different kinds
// are equal, so the translation refuses to compare them.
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

// value is the symbolic value of a TLA+ expression. Collections are not enumerated and may have any
// size: a set is a membership predicate, and a function is a domain with a rule for its results.
type value struct {
	kind   kind
	term   string           // of an integer, Boolean or string; the length of a sequence
	fields map[string]value // of a record

	// has tests membership in a set, or in the domain of a function or sequence.
	has func(value) string
	// member gives the shape of the members of that set or domain; its terms are placeholders.
	// It is nil for {}.
	member *value

	// at applies a function or sequence, inside its domain only. It is nil for <<>>.
	at func(value) value
	// free says that at is an uninterpreted symbol, and so is arbitrary outside the domain.
	free bool
}

// refusal is the panic value that aborts the translation from TLA+ to SMT formulas, for example at
// an unsupported operator. Translate recovers it and returns an error.
type refusal struct {
	line   int
	reason string
}

func refuse(format string, args ...any) { panic(refusal{reason: fmt.Sprintf(format, args...)}) }

func call(f string, args ...string) string {
	if len(args) == 0 {
		return f
	}
	return "(" + f + " " + strings.Join(args, " ") + ")"
}

func and(terms ...string) string { return call("and", append([]string{"true"}, terms...)...) }
func or(terms ...string) string  { return call("or", append([]string{"false"}, terms...)...) }
func not(term string) string     { return call("not", term) }
func implies(a, b string) string { return call("=>", a, b) }

func boolean(term string) value { return value{kind: kindBool, term: term} }
func integer(term string) value { return value{kind: kindInt, term: term} }

func number(n int) value {
	if n < 0 {
		return integer(call("-", strconv.Itoa(-n)))
	}
	return integer(strconv.Itoa(n))
}

func set(member *value, has func(value) string) value {
	return value{kind: kindSet, member: member, has: has}
}

func integers(has func(x string) string) value {
	zero := number(0)
	return set(&zero, func(x value) string { return has(x.int()) })
}

func function(domain value, at func(value) value) value {
	return value{kind: kindFunction, member: domain.member, has: domain.has, at: at}
}

func sequence(length string, at func(value) value) value {
	s := function(integers(func(i string) string { return call("<=", "1", i, length) }), at)
	s.kind, s.term = kindSequence, length
	return s
}

func (v value) is(kinds ...kind) value {
	if !slices.Contains(kinds, v.kind) {
		refuse("found %s where %s is needed", v.kind, kinds[0])
	}
	return v
}

func (v value) int() string     { return v.is(kindInt).term }
func (v value) bool() string    { return v.is(kindBool).term }
func (v value) names() []string { return slices.Sorted(maps.Keys(v.fields)) }
func (v value) domain() value   { return set(v.is(kindFunction, kindSequence).member, v.has) }

func (v value) field(name string) value {
	f, ok := v.is(kindRecord).fields[name]
	if !ok {
		refuse("the record has no field %s", name)
	}
	return f
}

// mapFields returns the record whose fields f computes from those of v.
func (v value) mapFields(f func(name string, field value) value) value {
	r := value{kind: kindRecord, fields: map[string]value{}}
	for _, name := range v.is(kindRecord).names() {
		r.fields[name] = f(name, v.fields[name])
	}
	return r
}

// like is a type check in the translation from TLA+ to SMT. It returns v if v and the argument have
// the same kind and the same record fields. Otherwise it aborts the translation.
func (v value) like(other value) value {
	if !slices.Equal(v.is(other.kind).names(), other.names()) {
		refuse("found a record with fields %v where %v are needed", v.names(), other.names())
	}
	return v
}

// scalars flattens v, which may be a nested record, into its integers, Booleans and strings. It aborts
// the translation to SMT if v contains a set, function or sequence. Those cannot be bound variables,
// function keys or members of a set in the state, because the solver's logic is first-order.
func (v value) scalars() []value {
	if v.kind != kindRecord {
		return []value{v.is(kindInt, kindBool, kindString)}
	}
	var all []value
	for _, name := range v.names() {
		all = append(all, v.fields[name].scalars()...)
	}
	return all
}

func (v value) sort() string {
	if v.kind == kindBool {
		return "Bool"
	}
	return "Int"
}

// either returns a, or b if a is nil.
func either(a, b *value) *value {
	if a != nil {
		return a
	}
	return b
}

// ite translates the TLA+ expression IF c THEN a ELSE b.
func ite(c string, a, b value) value {
	switch a.like(b).kind {
	case kindRecord:
		return a.mapFields(func(name string, f value) value { return ite(c, f, b.fields[name]) })
	case kindSet:
		return set(either(a.member, b.member), func(x value) string { return choose(c, a.has(x), b.has(x)) })
	case kindFunction:
		return function(ite(c, a.domain(), b.domain()), func(x value) value { return ite(c, a.at(x), b.at(x)) })
	case kindSequence:
		at := func(i value) value { return ite(c, a.at(i), b.at(i)) }
		if a.at == nil {
			at = b.at
		} else if b.at == nil {
			at = a.at
		}
		return sequence(choose(c, a.term, b.term), at)
	}
	return value{kind: a.kind, term: choose(c, a.term, b.term)}
}

func choose(c, a, b string) string {
	if c == "true" || a == b {
		return a
	}
	return call("ite", c, a, b)
}

// appended translates the TLA+ expression Append(s, x).
func appended(s, x value) value {
	n := call("+", s.is(kindSequence).term, "1")
	if s.at == nil {
		return sequence(n, func(value) value { return x })
	}
	return sequence(n, func(i value) value { return ite(call("=", i.int(), n), x, s.at(i)) })
}
