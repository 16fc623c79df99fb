package smt

import (
	"slices"
	"strconv"
)

// value is the symbolic value of a TLA+ expression. Collections are not enumerated and may have any
// size: a set is a membership predicate, and a function is a domain with a rule for its results.
type value struct {
	*typ
	term  string           // of an integer, Boolean or string; the length of a sequence
	parts map[string]value // of a record

	// has tests membership in a set, or in the domain of a function or sequence.
	has func(value) string
	// at applies a function or sequence. Outside the domain its result is meaningless, and
	// defined.go shows that nothing depends on it. It is nil if the item type is.
	at func(value) value
}

func boolean(term string) value { return value{typ: typeBool, term: term} }
func integer(term string) value { return value{typ: typeInt, term: term} }

func number(n int) value {
	if n < 0 {
		return integer(call("-", strconv.Itoa(-n)))
	}
	return integer(strconv.Itoa(n))
}

// record returns the record with the given fields, whose values f computes.
func record(names []string, f func(name string) value) value {
	r := value{typ: &typ{kind: kindRecord, fields: map[string]*typ{}}, parts: map[string]value{}}
	for _, name := range names {
		r.parts[name] = f(name)
		r.fields[name] = r.parts[name].typ
	}
	return r
}

// set returns the set of the values of type key that satisfy has. Testing a value of another type
// aborts the translation.
func set(key *typ, has func(value) string) value {
	return value{typ: &typ{kind: kindSet, key: key}, has: func(x value) string {
		if key == nil {
			return "false"
		}
		return has(x.as(key))
	}}
}

func integers(has func(x string) string) value {
	return set(typeInt, func(x value) string { return has(x.term) })
}

// function returns the function on a domain whose results, of type item, at computes. If item is nil,
// the domain must be empty.
func function(domain value, item *typ, at func(value) value) value {
	f := value{typ: &typ{kind: kindFunction, key: domain.key, item: item}, has: domain.has}
	if item != nil {
		f.at = func(x value) value { return at(x.as(domain.key)).as(item) }
	}
	return f
}

func sequence(length string, item *typ, at func(value) value) value {
	s := function(integers(func(i string) string { return call("<=", "1", i, length) }), item, at)
	s.kind, s.term = kindSequence, length
	return s
}

// zero returns some value of type t.
func zero(t *typ) value {
	switch t.kind {
	case kindRecord:
		return record(t.names(), func(name string) value { return zero(t.fields[name]) })
	case kindSet:
		return set(t.key, func(value) string { return "false" })
	case kindFunction:
		return function(zero(&typ{kind: kindSet, key: t.key}), t.item, func(value) value { return zero(t.item) })
	case kindSequence:
		return sequence("0", t.item, func(value) value { return zero(t.item) })
	case kindBool:
		return boolean("false")
	}
	return value{typ: t, term: "0"}
}

// as returns v with the type that it shares with t, and aborts the translation if there is none.
func (v value) as(t *typ) value {
	t = unify(v.typ, t)
	switch {
	case v.complete():
		return v
	case t.kind == kindRecord:
		return record(t.names(), func(name string) value { return v.parts[name].as(t.fields[name]) })
	case t.kind == kindSet:
		return set(t.key, v.has)
	case v.at == nil:
		return zero(t)
	case t.kind == kindSequence:
		return sequence(v.term, t.item, v.at)
	}
	return function(set(t.key, v.has), t.item, v.at)
}

func (v value) is(kinds ...kind) value {
	if !slices.Contains(kinds, v.kind) {
		refuse("found %s where %s is needed", v.kind, kinds[0])
	}
	return v
}

func (v value) int() string   { return v.is(kindInt).term }
func (v value) bool() string  { return v.is(kindBool).term }
func (v value) domain() value { return set(v.is(kindFunction, kindSequence).key, v.has) }

func (v value) field(name string) value {
	f, ok := v.is(kindRecord).parts[name]
	if !ok {
		refuse("the record has no field %s", name)
	}
	return f
}

// apply translates the function application v[x].
func (v value) apply(x value) value {
	if v.is(kindFunction, kindSequence).at == nil {
		refuse("an empty sequence or function has no elements")
	}
	return v.at(x)
}

// scalars flattens v, which may be a nested record, into its integers, Booleans and strings. It aborts
// the translation to SMT if v contains a set, function or sequence. Those cannot be function keys or
// members of a set in the state, because the solver's logic is first-order.
func (v value) scalars() []value {
	if v.collection() {
		refuse("%s cannot be part of a key, or of a member of a set, in a variable or constant", v.kind)
	}
	if v.kind != kindRecord {
		return []value{v}
	}
	var all []value
	for _, name := range v.names() {
		all = append(all, v.parts[name].scalars()...)
	}
	return all
}

// ite translates the TLA+ expression IF c THEN a ELSE b.
func ite(c string, a, b value) value {
	a, b = a.as(b.typ), b.as(a.typ)
	at := func(x value) value { return ite(c, a.at(x), b.at(x)) }
	switch a.kind {
	case kindRecord:
		return record(a.names(), func(name string) value { return ite(c, a.parts[name], b.parts[name]) })
	case kindSet:
		return set(a.key, func(x value) string { return choose(c, a.has(x), b.has(x)) })
	case kindFunction:
		return function(ite(c, a.domain(), b.domain()), a.item, at)
	case kindSequence:
		return sequence(choose(c, a.term, b.term), a.item, at)
	}
	return value{typ: a.typ, term: choose(c, a.term, b.term)}
}

// appended translates the TLA+ expression Append(s, x).
func appended(s, x value) value {
	n := call("+", s.is(kindSequence).term, "1")
	if s.at == nil {
		return sequence(n, x.typ, func(value) value { return x })
	}
	return sequence(n, unify(x.typ, s.item), func(i value) value { return ite(call("=", i.term, n), x, s.at(i)) })
}
