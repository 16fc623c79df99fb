package smt

import (
	"cmp"
	"fmt"
	"slices"

	"purgelab/traces/tlc/internal/sany"
)

const (
	// wellDefined is the name of the goals that this file creates.
	wellDefined  = "well-definedness"
	outsideFault = "applies a function outside its domain"
)

// definedness collects the conditions under which formulas are well defined: each function is applied
// inside its domain, and each variable is read after it has been assigned. TLA+ says nothing about any
// other value, not even its type.
//
// Formulas are read from left to right, as TLC does: in a /\ b, b must be well defined only if a is
// true. A bound variable becomes a fresh constant, since the conditions must hold for all its values.
type definedness struct {
	t     *translator
	found []Goal // one for each kind of fault
}

// add records that the formula condition must hold whenever guard does. The text states it in TLA+.
func (d *definedness) add(fault string, line int, text, guard, condition string) {
	i := slices.IndexFunc(d.found, func(g Goal) bool { return g.Fault == fault })
	if i < 0 {
		i, d.found = len(d.found), append(d.found, Goal{Name: wellDefined, Fault: fault})
	}
	g, term := &d.found[i], implies(guard, condition)
	if !slices.ContainsFunc(g.Conjuncts, func(c Conjunct) bool { return c.term == term }) {
		g.Conjuncts = append(g.Conjuncts, Conjunct{line, text, term})
	}
}

// goals returns the conditions as goals that must follow from premise, or from the step's if it is "".
func (d *definedness) goals(premise string) []Goal {
	for i := range d.found {
		d.found[i].premise = premise
	}
	return d.found
}

// require adds the conditions under which e is well defined whenever the formula guard holds.
func (d *definedness) require(e *sany.Expr, s scope, guard string) {
	t := d.t
	defer locate(e)
	e, s = t.resolve(e, s)
	defer locate(e)
	o := operands{t, e, s}
	switch {
	case e.Op.Kind == sany.Variable:
		if assigned, name := s.slot(e.Op).assigned, variableName(e.Op, s.primed); assigned != "true" {
			d.add(fmt.Sprintf("reads %s before assigning it", name), e.Line, name+" has a value", guard, assigned)
		}
	case e.Is(`\land`, "$ConjList", "=>", `\lor`, "$DisjList"):
		for i, arg := range e.Args {
			if i > 0 && e.Is(`\lor`, "$DisjList") {
				guard = and(guard, not(o.bool(i-1)))
			} else if i > 0 {
				guard = and(guard, o.bool(i-1))
			}
			d.require(arg, s, guard)
		}
	case e.Is("$IfThenElse"):
		d.require(e.Args[0], s, guard)
		d.require(e.Args[1], s, and(guard, o.bool(0)))
		d.require(e.Args[2], s, and(guard, not(o.bool(0))))
	case len(e.Bounds) > 0:
		if bound, inner, member := d.choose(e.Bounds, s, guard); bound != nil {
			d.require(e.Args[0], inner, and(guard, member))
		}
	case e.Is("UNCHANGED"):
		d.require(e.Args[0], s, guard)
		d.require(e.Args[0], s.prime(), guard)
	case e.Is("$Except"):
		d.require(e.Args[0], s, guard)
		v := o.value(0)
		for _, pair := range e.Args[1:] {
			d.require(pair.Args[0], s, guard)
			d.requireUpdate(v, pair.Args[0].Args, pair.Args[1], s, guard)
			v = t.except(v, pair.Args[0].Args, pair.Args[1], s)
		}
	default:
		for _, arg := range e.Args {
			d.require(arg, s, guard)
		}
		d.requireDomain(o, guard)
	}
}

// requireDomain adds the condition of a partial operator.
func (d *definedness) requireDomain(o operands, guard string) {
	switch {
	case o.Is("$FcnApply"):
		text := fmt.Sprintf(`%s \in DOMAIN %s`, cmp.Or(o.Args[1].Text, "the argument"), o.Args[0].Text)
		d.add(outsideFault, o.Line, text, guard, o.value(0).domain().has(o.value(1)))
	case o.Is("SubSeq"):
		text := fmt.Sprintf(`%s .. %s \subseteq DOMAIN %s`, o.Args[1].Text, o.Args[2].Text, o.Args[0].Text)
		first, last, length := o.int(1), o.int(2), o.value(0).is(kindSequence).term
		d.add(outsideFault, o.Line, text, guard, or(call(">", first, last), and(call("<=", "1", first), call("<=", last, length))))
	}
}

// requireUpdate adds the conditions of [old EXCEPT !path = rhs], in which rhs matters only if the path
// exists.
func (d *definedness) requireUpdate(old value, path []*sany.Expr, rhs *sany.Expr, s scope, guard string) {
	switch {
	case len(path) == 0:
		s.old = &old
		d.require(rhs, s, guard)
	case old.kind == kindRecord && path[0].Op.Kind == sany.String:
		d.requireUpdate(old.field(path[0].Op.Name), path[1:], rhs, s, guard)
	case old.is(kindFunction, kindSequence).at != nil:
		key := d.t.eval(path[0], s)
		d.requireUpdate(old.at(key), path[1:], rhs, s, and(guard, old.has(key)))
	}
}

// choose binds each bound variable to a fresh constant, and requires that its set is well defined. It
// returns the constants, the scope with them, and the formula that they are members of their sets. The
// first result is nil if a set is empty by its type.
func (d *definedness) choose(bounds []sany.Bound, s scope, guard string) (chosen []binding, inner scope, member string) {
	inner, member = s, "true"
	empty := false
	for _, b := range bounds {
		d.require(b.Set, s, guard)
		from := d.t.eval(b.Set, s).is(kindSet)
		if empty = empty || from.key == nil; !empty {
			x := d.t.fresh(from.key)
			chosen, inner, member = append(chosen, binding{b.Name.Name, x, b.Set}), inner.with(b.Name, x), and(member, from.has(x))
		}
	}
	if empty {
		return nil, s, "false"
	}
	return chosen, inner, member
}

func variableName(d *sany.Decl, primed bool) string {
	if primed {
		return d.Name + "'"
	}
	return d.Name
}
