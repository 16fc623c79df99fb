package smt

import (
	"fmt"
	"maps"
	"slices"

	"purgelab/traces/internal/sany"
)

// action is one alternative (disjunct) of a TLA+ module's next-state relation. The proof has a
// separate step for each.
type action struct {
	name      string
	formula   *sany.Expr
	scope     scope
	arguments []binding // the variables of the \E around the action
	given     string    // the formula stating that each argument is in its set
}

// actions splits a TLA+ action into its alternatives, at each \/ and \E. A variable that \E binds
// becomes an arbitrary constant. It then needs no SMT quantifier, so its value may even be a set or a
// function.
func (t *translator) actions(a action) []action {
	e := a.formula
	defer locate(e)
	switch body := expand(e); {
	case body.Is(`\lor`, "$DisjList"):
		var all []action
		for _, a.formula = range body.Args {
			all = append(all, t.actions(a)...)
		}
		return all
	case body.Is("$BoundedExists"):
		for _, b := range body.Bounds {
			from := t.eval(b.Set, a.scope)
			x := t.arbitrary(memberOf(from), t.newName(), nil)
			a.scope, a.given = a.scope.with(b.Name, x), and(a.given, from.has(x))
			a.arguments = append(slices.Clone(a.arguments), binding{b.Name.Name, x, b.Set})
		}
		a.formula = body.Args[0]
		return t.actions(a)
	}
	if a.name = fmt.Sprintf("line %d", e.Line); e.Op.Kind == sany.Definition {
		a.name = e.Op.Name
	}
	return []action{a}
}

// step returns the proof obligations of one TLA+ action. From a state that satisfies the inductive
// invariant Inv, the action must preserve Inv and satisfy the module's action properties. The last
// parameter holds those properties, each of the form [F]_v.
//
// If the action implies x' = e, step substitutes e for x' in the obligations. This spares the solver
// reasoning about the equality of functions. It also makes a conjunct of Inv whose variables are
// unchanged identical to one of the premises.
func (t *translator) step(a action, holds []string, inv *sany.Expr, stepwise []*sany.Expr) *Step {
	unknown := t.next
	defer func() { t.next = unknown }()
	next := maps.Clone(unknown)
	maps.Copy(next, t.assignments(a.formula, a.scope))
	t.next = next

	s := &Step{Name: a.name, arguments: a.arguments, next: next}
	s.premise = and(and(holds...), a.given, t.eval(a.formula, a.scope).bool())
	for _, claim := range stepwise {
		f := claim.Args[0]
		term := or(t.eval(f, scope{}).bool(), t.unchanged(claim.Args[1], scope{}))
		s.Goals = append(s.Goals, Goal{Name: f.Text, Conjuncts: []Conjunct{{expand(f).Line, expand(f).Text, term}}})
	}
	s.Goals = append(s.Goals, markGiven(t.goals(inv, scope{primed: true}), holds)...)
	return s
}

// assignments returns the value that each primed variable must have if the formula e is true, as in
// x' = 1. The result may be incomplete.
func (t *translator) assignments(e *sany.Expr, s scope) map[*sany.Decl]value {
	defer locate(e)
	t.count()
	found := map[*sany.Decl]value{}
	switch {
	case e.Op.Kind == sany.Definition:
		return t.assignments(e.Op.Body, t.enter(e, s))
	case e.Is(`\land`, "$ConjList"):
		for _, arg := range e.Args {
			maps.Copy(found, t.assignments(arg, s))
		}
	case e.Is("$IfThenElse"):
		c, then, otherwise := t.eval(e.Args[0], s).bool(), t.assignments(e.Args[1], s), t.assignments(e.Args[2], s)
		for x, a := range then {
			if b, ok := otherwise[x]; ok {
				found[x] = ite(c, a, b)
			}
		}
	case e.Is("=") && e.Args[0].Is("'") && e.Args[0].Args[0].Op.Kind == sany.Variable:
		// ite checks that the value has x's shape, and gives that shape to {} and <<>>.
		x := e.Args[0].Args[0].Op
		found[x] = ite("true", t.eval(e.Args[1], s), t.now[x])
	case e.Is("UNCHANGED"):
		for _, x := range variables(e.Args[0]) {
			found[x] = t.now[x]
		}
	}
	return found
}

// variables returns the variables that are elements of a tuple, which may be nested.
func variables(e *sany.Expr) []*sany.Decl {
	if e = expand(e); e.Op.Kind == sany.Variable {
		return []*sany.Decl{e.Op}
	}
	var all []*sany.Decl
	if e.Is("$Tuple") {
		for _, arg := range e.Args {
			all = append(all, variables(arg)...)
		}
	}
	return all
}
