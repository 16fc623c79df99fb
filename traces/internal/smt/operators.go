package smt

import (
	"maps"

	"purgelab/traces/internal/sany"
)

// This file translates the supported operators. Each function handles one group of operators,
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
	case "'":
		return t.eval(o.Args[0], o.scope.prime()), true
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
		member := boolean("true")
		return set(&member, func(x value) string { x.is(kindBool); return "true" }), true
	case "Int":
		return integers(func(string) string { return "true" }), true
	case "Nat":
		return integers(func(x string) string { return call("<=", "0", x) }), true
	case "..":
		low, high := o.int(0), o.int(1)
		return integers(func(x string) string { return call("<=", low, x, high) }), true
	case "$SetEnumerate":
		var member *value
		members := make([]value, len(o.Args))
		for i := range members {
			members[i], member = o.value(i), &members[0]
		}
		return set(member, func(x value) string {
			return or(o.terms(func(i int) string { return t.equal(x, members[i]) })...)
		}), true
	case "$SubsetOf":
		s, test := o.binder()
		return set(s.member, func(x value) string { return and(s.has(x), test(x).bool()) }), true
	case "SUBSET":
		s := o.set(0)
		return set(&s, func(x value) string { return t.subset(x, s) }), true
	case `\union`:
		a, b := o.set(0), o.set(1)
		return set(either(a.member, b.member), func(x value) string { return or(a.has(x), b.has(x)) }), true
	case `\intersect`:
		a, b := o.set(0), o.set(1)
		return set(a.member, func(x value) string { return and(a.has(x), b.has(x)) }), true
	case `\`:
		a, b := o.set(0), o.set(1)
		return set(a.member, func(x value) string { return and(a.has(x), not(b.has(x))) }), true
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
		r := value{kind: kindRecord, fields: map[string]value{}}
		for _, pair := range o.Args {
			r.fields[pair.Args[0].Op.Name] = t.eval(pair.Args[1], o.scope)
		}
		return r
	}
	switch o.Op.Name {
	case "$RcdConstructor":
		return pairs(), true
	case "$RcdSelect":
		return o.value(0).field(o.Args[1].Op.Name), true
	case "$SetOfRcds":
		sets := pairs()
		member := sets.mapFields(func(_ string, s value) value { return memberOf(s) })
		return set(&member, func(r value) string {
			var each []string
			for _, f := range r.like(member).names() {
				each = append(each, sets.fields[f].has(r.fields[f]))
			}
			return and(each...)
		}), true
	}
	return value{}, false
}

func memberOf(s value) value {
	if s.is(kindSet).member == nil {
		refuse("the type of the elements of {} is not known here")
	}
	return *s.member
}

func (t *translator) functions(o operands) (value, bool) {
	switch o.Op.Name {
	case "$FcnConstructor":
		return function(o.binder()), true
	case "$FcnApply":
		return t.apply(o.value(0), o.value(1)), true
	case "DOMAIN":
		return o.value(0).domain(), true
	case "$SetOfFcns":
		from, to := o.set(0), o.set(1)
		member := function(from, func(value) value { return memberOf(to) })
		return set(&member, func(f value) string { return and(t.equal(f.is(kindFunction).domain(), from), t.into(f, to)) }), true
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
	v := old
	if name := path[0].Op; old.kind == kindRecord && name.Kind == sany.String {
		v.fields = maps.Clone(old.fields)
		v.fields[name.Name] = t.except(old.field(name.Name), path[1:], rhs, s)
		return v
	}
	if old.is(kindFunction, kindSequence).at == nil {
		return old
	}
	key := t.eval(path[0], s)
	changed := t.except(old.at(key), path[1:], rhs, s)
	v.free, v.at = false, func(x value) value { return ite(t.equal(x, key), changed, old.at(x)) }
	return v
}

func (t *translator) sequences(o operands) (value, bool) {
	switch o.Op.Name {
	case "$Tuple":
		s := sequence("0", nil)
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
		return sequence(call("ite", call("<", length, "0"), "0", length), func(i value) value {
			return t.apply(s, integer(call("+", i.int(), before)))
		}), true
	case "Seq":
		of := o.set(0)
		member := sequence("0", func(value) value { return memberOf(of) })
		return set(&member, func(s value) string { return and(call("<=", "0", s.is(kindSequence).term), t.into(s, of)) }), true
	}
	return value{}, false
}
