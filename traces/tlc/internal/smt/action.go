package smt

import (
	"fmt"
	"maps"
	"slices"

	"purgelab/traces/tlc/internal/sany"
)

// action is one alternative (disjunct) of a TLA+ module's next-state relation. The proof has a
// separate step for each.
type action struct {
	name      string
	formula   *sany.Expr
	scope     scope
	arguments []binding // the variables of the \E around the action
	given     string    // the formula stating that each argument is in its set
	sets      []Goal    // that those sets are well defined
}

// actions splits a TLA+ action into its alternatives, at each \/ and \E. A variable that \E binds
// becomes an arbitrary constant. It then needs no SMT quantifier, so its value may even be a set or a
// function.
func (t *translator) actions(a action) []action {
	e := a.formula
	defer locate(e)
	t.count()
	switch body := expand(e); {
	case body.Is(`\lor`, "$DisjList"):
		var all []action
		for _, a.formula = range body.Args {
			all = append(all, t.actions(a)...)
		}
		return all
	case body.Is("$BoundedExists"):
		defined := a.definedness(t)
		bound, inner, member := defined.choose(body.Bounds, a.scope, a.given)
		if bound == nil {
			refuse("the set is always empty, in %s", body.Text)
		}
		return t.actions(action{
			formula: body.Args[0], scope: inner, arguments: slices.Concat(a.arguments, bound),
			given: and(a.given, member), sets: defined.found,
		})
	}
	if a.name = fmt.Sprintf("line %d", e.Line); e.Op.Kind == sany.Definition {
		a.name = e.Op.Name
	}
	return []action{a}
}

// definedness returns a collection that starts with the conditions of the sets around a.
func (a action) definedness(t *translator) *definedness {
	d := &definedness{t: t, found: slices.Clone(a.sets)}
	for i := range d.found {
		d.found[i].Conjuncts = slices.Clone(d.found[i].Conjuncts)
	}
	return d
}

// initialStep returns the obligations that Init is well defined and implies Inv.
func (p *Proof) initialStep(init, inv *sany.Expr) *Step {
	empty := maps.Clone(p.now)
	for _, x := range p.module.Variables {
		empty[x] = slot{p.now[x].value, "false"}
	}
	defined := &definedness{t: p.t}
	formula, now := defined.runAll(init, scope{now: empty}, "true", p.module.Variables)
	return &Step{
		Name: StepInit, now: now, premise: and(p.assumptions, formula),
		Goals: append(defined.goals(p.assumptions), p.t.goals(inv, scope{now: now})...),
	}
}

// invariantStep returns the obligations that Inv, whose conjuncts are the formulas holds, is well
// defined and implies the state predicates in always.
func (p *Proof) invariantStep(holds []string, inv *sany.Expr, always []*sany.Expr) *Step {
	s, defined := scope{now: p.now}, &definedness{t: p.t}
	defined.require(inv, s, "true")
	var goals []Goal
	for _, property := range always {
		defined.require(property, s, "true")
		goals = append(goals, p.t.goals(property, s)...)
	}
	return &Step{
		Name: StepInv, now: p.now, premise: and(p.assumptions, and(holds...)),
		Goals: append(defined.goals(""), markGiven(goals, holds)...),
	}
}

// actionStep returns the proof obligations of one TLA+ action. From a state that satisfies the
// inductive invariant Inv, the action must be well defined, preserve Inv and satisfy the module's action
// properties. The last parameter holds those properties, each of the form [F]_v.
func (p *Proof) actionStep(a action, holds []string, inv *sany.Expr, stepwise []*sany.Expr) *Step {
	t, before := p.t, and(p.assumptions, and(holds...))
	defined := a.definedness(t)
	formula, next := defined.runAll(a.formula, a.scope, a.given, p.module.Variables)
	step := &Step{
		Name: a.name, arguments: a.arguments, now: p.now, next: next,
		premise: and(before, a.given, formula), Goals: defined.goals(before),
	}

	s := scope{now: p.now, next: next}
	defined = &definedness{t: t}
	var goals []Goal
	for _, claim := range stepwise {
		f, subscript := claim.Args[0], claim.Args[1]
		same := t.unchanged(subscript, s)
		defined.require(subscript, s, "true")
		defined.require(subscript, s.prime(), "true")
		defined.require(f, s, not(same))
		goals = append(goals, Goal{Name: f.Text, Conjuncts: []Conjunct{{expand(f).Line, expand(f).Text, or(t.eval(f, s).bool(), same)}}})
	}
	for i := range defined.found {
		defined.found[i].Fault = "makes a theorem apply a function outside its domain"
	}
	step.Goals = slices.Concat(step.Goals, defined.goals(""), goals, markGiven(t.goals(inv, s.prime()), holds))
	return step
}
