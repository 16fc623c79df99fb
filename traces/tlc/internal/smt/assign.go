package smt

import (
	"fmt"
	"maps"
	"slices"

	"purgelab/traces/tlc/internal/sany"
)

// This file runs Init or an action from left to right, as TLC does. The first conjunct x' = e, x' \in S,
// x' \subseteq S or UNCHANGED x assigns x', and later ones are tests. In Init, x takes the place of x'.
//
// The obligations then have e in place of x'. This spares the solver reasoning about the equality of
// functions, and makes a conjunct of Inv whose variables are unchanged identical to a premise.

// target returns the state that is being assigned.
func (s scope) target() state {
	if s.next == nil {
		return s.now
	}
	return s.next
}

func (s scope) withTarget(target state) scope {
	if s.next == nil {
		s.now = target
	} else {
		s.next = target
	}
	return s
}

// runAll is run for a whole action or Init. It also requires that every variable is assigned.
func (d *definedness) runAll(e *sany.Expr, s scope, guard string, variables []*sany.Decl) (string, state) {
	formula, target := d.run(e, s, guard)
	for _, x := range variables {
		if name := variableName(x, s.next != nil); target[x].assigned != "true" {
			d.add(fmt.Sprintf("does not assign %s", name), expand(e).Line, name+" has a value", and(guard, formula), target[x].assigned)
			target = target.with(x, target[x].value)
		}
	}
	return formula, target
}

// run returns the formula under which e is true, and the target state after its assignments. The
// choices of an \E or a \/ become fresh constants. It requires that e is well defined under guard.
func (d *definedness) run(e *sany.Expr, s scope, guard string) (string, state) {
	t := d.t
	defer locate(e)
	e, s = t.resolve(e, s)
	defer locate(e)
	switch {
	case !t.assigns(e, s):
		d.require(e, s, guard)
		return t.eval(e, s).bool(), s.target()
	case e.Is(`\land`, "$ConjList"):
		return d.runEach(e.Args, s, guard, d.run)
	case e.Is(`\lor`, "$DisjList"):
		// Every alternative must be well defined, since an earlier one that is true does not exclude it.
		formula, target := d.run(e.Args[0], s, guard)
		for _, arg := range e.Args[1:] {
			other, otherTarget := d.run(arg, s, guard)
			c := t.fresh(typeBool).term
			formula, target = choose(c, formula, other), merge(c, target, otherTarget)
		}
		return formula, target
	case e.Is("$IfThenElse", "=>"):
		d.require(e.Args[0], s, guard)
		c := t.eval(e.Args[0], s).bool()
		formula, target := d.run(e.Args[1], s, and(guard, c))
		other, otherTarget := "true", s.target()
		if e.Is("$IfThenElse") {
			other, otherTarget = d.run(e.Args[2], s, and(guard, not(c)))
		}
		return choose(c, formula, other), merge(c, target, otherTarget)
	case e.Is("$BoundedExists"):
		bound, inner, member := d.choose(e.Bounds, s, guard)
		if bound == nil {
			return "false", s.target()
		}
		formula, target := d.run(e.Args[0], inner, and(guard, member))
		return and(member, formula), target
	case e.Is("UNCHANGED"):
		return d.keep(e.Args[0], s, guard)
	}
	d.require(e.Args[1], s, guard)
	x, v := t.unassigned(e.Args[0], s), t.eval(e.Args[1], s)
	if e.Is("=") {
		return t.assign(s.target(), x, v)
	}
	// The variable's type is that of the set's members, which eval checks.
	return t.eval(e, s).bool(), s.target().with(x, s.target()[x].value)
}

// runEach runs a conjunction of the expressions.
func (d *definedness) runEach(all []*sany.Expr, s scope, guard string, run func(*sany.Expr, scope, string) (string, state)) (string, state) {
	var formulas []string
	for _, e := range all {
		formula, target := run(e, s, and(guard, and(formulas...)))
		formulas, s = append(formulas, formula), s.withTarget(target)
	}
	return and(formulas...), s.target()
}

// keep runs UNCHANGED e.
func (d *definedness) keep(e *sany.Expr, s scope, guard string) (string, state) {
	switch e, s = d.t.resolve(e, s); {
	case e.Is("$Tuple"):
		return d.runEach(e.Args, s, guard, d.keep)
	case e.Op.Kind == sany.Variable:
		return d.t.assign(s.prime().next, e.Op, s.now[e.Op].value)
	}
	d.require(e, s, guard)
	d.require(e, s.prime(), guard)
	return d.t.unchanged(e, s), s.target()
}

// assign runs x = v for a variable x of the target state.
func (t *translator) assign(target state, x *sany.Decl, v value) (string, state) {
	if v = v.as(target[x].typ); target[x].assigned == "false" {
		return "true", target.with(x, v)
	}
	return t.equal(target[x].value, v), target.with(x, target[x].value)
}

// merge returns the state that is a if the formula c holds, and otherwise b.
func merge(c string, a, b state) state {
	merged := maps.Clone(a)
	for x, other := range b {
		if x.Kind == sany.Variable {
			merged[x] = slot{ite(c, a[x].value, other.value), choose(c, a[x].assigned, other.assigned)}
		}
	}
	return merged
}

// assigns reports whether running e may assign a variable.
func (t *translator) assigns(e *sany.Expr, s scope) bool {
	some := func(all []*sany.Expr) bool {
		return slices.ContainsFunc(all, func(arg *sany.Expr) bool { return t.assigns(arg, s) })
	}
	switch e, s = t.resolve(e, s); {
	case e.Is(`\land`, "$ConjList", `\lor`, "$DisjList", "$BoundedExists"):
		return some(e.Args)
	case e.Is("$IfThenElse", "=>"):
		return some(e.Args[1:])
	case e.Is("=", `\in`, `\subseteq`):
		return t.unassigned(e.Args[0], s) != nil
	}
	return e.Is("UNCHANGED")
}

// unassigned returns the variable of the target state that e names, unless it certainly has a value.
func (t *translator) unassigned(e *sany.Expr, s scope) *sany.Decl {
	if e, s = t.resolve(e, s); e.Op.Kind == sany.Variable && s.slot(e.Op).assigned != "true" {
		return e.Op
	}
	return nil
}
