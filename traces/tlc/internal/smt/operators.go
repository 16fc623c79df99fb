package smt

import (
	"slices"

	"purgelab/traces/tlc/internal/sany"
)

// This file translates the operators that subset.go lists. Each function handles one group of operators,
// and returns false for any other operator.

func (t *translator) logical(o operands) (value, bool) {
	var term string
	switch o.Op.Name {
	case "TRUE":
		term = "true"
	case "FALSE":
		term = "false"
	case `\land`, "$ConjList":
		term = and(o.terms(o.bool)...)
	case `\lor`, "$DisjList":
		term = or(o.terms(o.bool)...)
	case `\lnot`:
		term = not(o.bool(0))
	case "=>":
		term = implies(o.bool(0), o.bool(1))
	case `\equiv`:
		term = call("=", o.bool(0), o.bool(1))
	case "=":
		term = t.equal(o.value(0), o.value(1))
	case "/=":
		term = not(t.equal(o.value(0), o.value(1)))
	case "$BoundedForall":
		term = o.forall(0, false)
	case "$BoundedExists":
		term = not(o.forall(0, true))
	case "UNCHANGED":
		term = t.unchanged(o.Args[0], o.scope)
	case "$IfThenElse":
		return ite(o.bool(0), o.value(1), o.value(2)), true
	default:
		return value{}, false
	}
	return boolean(term), true
}

func (t *translator) arithmetic(o operands) (value, bool) {
	if op, ok := map[string]string{"<": "<", ">": ">", `\leq`: "<=", `\geq`: ">="}[o.Op.Name]; ok {
		return boolean(call(op, o.terms(o.int)...)), true
	}
	if op, ok := map[string]string{"+": "+", "-": "-", "-.": "-"}[o.Op.Name]; ok {
		return integer(call(op, o.terms(o.int)...)), true
	}
	return value{}, false
}

func (t *translator) sets(o operands) (value, bool) {
	switch o.Op.Name {
	case "BOOLEAN":
		return set(typeBool, func(value) string { return "true" }), true
	case "Int":
		return integers(func(string) string { return "true" }), true
	case "Nat":
		return integers(func(x string) string { return call("<=", "0", x) }), true
	case "..":
		low, high := o.int(0), o.int(1)
		return integers(func(x string) string { return call("<=", low, x, high) }), true
	case "$SetEnumerate":
		var key *typ
		members := make([]value, len(o.Args))
		for i := range members {
			members[i] = o.value(i)
			key = unify(members[i].typ, key)
		}
		return set(key, func(x value) string {
			return or(o.terms(func(i int) string { return t.equal(x, members[i]) })...)
		}), true
	case "$SubsetOf":
		s, test := o.binder()
		return set(s.key, func(x value) string { return and(s.has(x), test(x).bool()) }), true
	case "SUBSET":
		s := o.set(0)
		return set(s.typ, func(x value) string { return t.subset(x, s) }), true
	case `\union`:
		a, b := o.set(0), o.set(1)
		return set(unify(b.key, a.key), func(x value) string { return or(a.has(x), b.has(x)) }), true
	case `\intersect`:
		a, b := o.set(0), o.set(1)
		return set(unify(b.key, a.key), func(x value) string { return and(a.has(x), b.has(x)) }), true
	case `\`:
		a, b := o.set(0), o.set(1)
		return set(unify(b.key, a.key), func(x value) string { return and(a.has(x), not(b.has(x))) }), true
	case `\in`:
		return boolean(o.set(1).has(o.value(0))), true
	case `\notin`:
		return boolean(not(o.set(1).has(o.value(0)))), true
	case `\subseteq`:
		return boolean(t.subset(o.value(0), o.value(1))), true
	}
	return value{}, false
}

func (t *translator) records(o operands) (value, bool) {
	pairs := func() value {
		var names []string
		for _, pair := range o.Args {
			names = append(names, pair.Args[0].Op.Name)
		}
		return record(names, func(name string) value { return t.eval(o.Args[slices.Index(names, name)].Args[1], o.scope) })
	}
	switch o.Op.Name {
	case "$RcdConstructor":
		return pairs(), true
	case "$RcdSelect":
		return o.value(0).field(o.Args[1].Op.Name), true
	case "$SetOfRcds":
		sets, key := pairs(), &typ{kind: kindRecord, fields: map[string]*typ{}}
		for _, f := range sets.names() {
			key.fields[f] = sets.parts[f].is(kindSet).key
		}
		if slices.ContainsFunc(key.names(), func(f string) bool { return key.fields[f] == nil }) {
			return set(nil, nil), true
		}
		return set(key, func(r value) string {
			var each []string
			for _, f := range key.names() {
				each = append(each, sets.parts[f].has(r.parts[f]))
			}
			return and(each...)
		}), true
	}
	return value{}, false
}

func (t *translator) functions(o operands) (value, bool) {
	switch o.Op.Name {
	case "$FcnConstructor":
		domain, at := o.binder()
		if domain.key == nil {
			return function(domain, nil, nil), true
		}
		return function(domain, at(zero(domain.key)).typ, at), true
	case "$FcnApply":
		return o.value(0).apply(o.value(1)), true
	case "DOMAIN":
		return o.value(0).domain(), true
	case "$SetOfFcns":
		from, to := o.set(0), o.set(1)
		key := &typ{kind: kindFunction, key: from.key, item: to.key}
		if from.key == nil || to.key == nil {
			key = &typ{kind: kindFunction} // only the empty function can be a member
		}
		return set(key, func(f value) string { return and(t.equal(f.domain(), from), t.into(f, to)) }), true
	case "$Except":
		v := o.value(0)
		for _, pair := range o.Args[1:] {
			v = t.except(v, pair.Args[0].Args, pair.Args[1], o.scope)
		}
		return v, true
	case "@":
		if o.scope.old == nil {
			refuse("@ is supported only directly in its EXCEPT, and not primed")
		}
		return *o.scope.old, true
	}
	return value{}, false
}

// except translates the TLA+ expression [old EXCEPT !path = rhs]. A key outside the domain changes
// nothing.
func (t *translator) except(old value, path []*sany.Expr, rhs *sany.Expr, s scope) value {
	if len(path) == 0 {
		s.old = &old
		return t.eval(rhs, s)
	}
	if field := path[0].Op; old.kind == kindRecord && field.Kind == sany.String {
		changed := t.except(old.field(field.Name), path[1:], rhs, s)
		return record(old.names(), func(name string) value {
			if name == field.Name {
				return changed
			}
			return old.parts[name]
		})
	}
	if old.is(kindFunction, kindSequence).at == nil {
		return old
	}
	key := t.eval(path[0], s)
	changed := t.except(old.at(key), path[1:], rhs, s)
	item, at := unify(changed.typ, old.item), func(x value) value { return ite(t.equal(x, key), changed, old.at(x)) }
	if old.kind == kindSequence {
		return sequence(old.term, item, at)
	}
	return function(old.domain(), item, at)
}

func (t *translator) sequences(o operands) (value, bool) {
	switch o.Op.Name {
	case "$Tuple":
		s := sequence("0", nil, nil)
		for i := range o.Args {
			s = appended(s, o.value(i))
		}
		return s, true
	case "Len":
		return integer(o.value(0).is(kindSequence).term), true
	case "Append":
		return appended(o.value(0), o.value(1)), true
	case "SubSeq":
		s, before := o.value(0).is(kindSequence), call("-", o.int(1), "1")
		length := call("-", o.int(2), before)
		if s.at == nil {
			return s, true
		}
		return sequence(call("ite", call("<", length, "0"), "0", length), s.item, func(i value) value {
			return s.at(integer(call("+", i.term, before)))
		}), true
	case "Seq":
		of := o.set(0)
		return set(&typ{kind: kindSequence, key: typeInt, item: of.key}, func(s value) string {
			return and(call("<=", "0", s.term), t.into(s, of))
		}), true
	}
	return value{}, false
}
