package sany

import (
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// Step is a part of an action that can change the state: the definition of a named action, or a disjunct within one.
// A mere disjunction is no step by itself, and neither is an action that can only stutter.
type Step struct {
	tlc.Span
	Unit  *Unit // the definition that contains it
	Whole bool  // it is the only way to take the action that Unit defines
	Inner []*Step
	// Guarded reports whether the step itself has a condition on the current state.
	Guarded bool
	// Assigned names the variables to which the step itself gives a new value.
	Assigned []string
	// Unchanged holds the variables that the step always keeps.
	Unchanged []Unchanged
}

// Unchanged is a variable, and the UNCHANGED that keeps it.
type Unchanged struct {
	Variable string
	tlc.Span
}

// Steps returns the outermost steps of the model's next-state action.
func (f *Formulas) Steps() (steps []*Step) {
	if f.model.Specification == "" {
		return f.stepsOfDefinition(f.definition(f.model.Next))
	}
	for _, c := range f.Named(f.model.Specification, Initially).Leaves() {
		if c.action != nil {
			steps = append(steps, f.stepsIn(c.action, alternative, &Step{})...)
		}
	}
	return steps
}

// StepsOf returns the outermost steps of the action that unit u defines.
func (f *Formulas) StepsOf(u *Unit) []*Step { return f.stepsOfDefinition(u.node) }

// A place says what encloses a part of an action.
type place int

const (
	wholeBody place = iota
	alternative
	conjunct
)

func (f *Formulas) stepsOfDefinition(d *element) []*Step {
	if d == nil {
		return nil
	}
	if _, known := f.actions[d]; !known {
		f.actions[d] = nil // the answer within a recursion
		f.actions[d] = f.stepsIn(body(d), wholeBody, &Step{})
	}
	return f.actions[d]
}

// stepsIn returns the outermost steps in e. It adds an assignment that belongs to none of them to the enclosing step.
func (f *Formulas) stepsIn(e *element, at place, enclosing *Step) (steps []*Step) {
	each := func(parts []*element, at place) []*Step {
		for _, part := range parts {
			steps = append(steps, f.stepsIn(part, at, enclosing)...)
		}
		return steps
	}
	name, args, called := f.operator(e), operands(e), f.meaning(f.applied(e))
	switch {
	case e.tag == "LetInNode" || e.tag == "LabelNode" || e.tag == "SubstInNode":
		return f.stepsIn(body(e), at, enclosing)
	case !f.changesState(e, map[*element]bool{}):
		enclosing.Guarded = enclosing.Guarded || at == conjunct && e.number("level") < ActionLevel
		return nil
	case name == "$BoundedExists" || name == "$SquareAct":
		return f.stepsIn(args[0], at, enclosing)
	case name == "$DisjList" || name == `\lor`:
		return each(args, alternative)
	case at == wholeBody || at == alternative && called == nil:
		s := &Step{Span: e.span(), Unit: f.outline.owner(e.span()), Unchanged: f.unchanged(e, map[*element]bool{})}
		if s.Unit == nil {
			return nil
		}
		s.Whole = at == wholeBody && f.isCoreOf(s.Unit, e)
		s.Inner = f.stepsIn(e, conjunct, s)
		return []*Step{s}
	case name == "$ConjList" || name == `\land` || name == "$Case":
		return each(args, conjunct)
	case name == "$IfThenElse" || name == "$Pair":
		return each(args[1:], conjunct)
	case (name == "=" || name == `\in`) && f.operator(args[0]) == "'":
		enclosing.Assigned = append(enclosing.Assigned, f.variables(operands(args[0])[0])...)
	case called != nil:
		actions := slices.DeleteFunc(slices.Clone(args), func(arg *element) bool { return arg.number("level") < ActionLevel })
		return slices.Concat(f.stepsOfDefinition(called), each(actions, conjunct))
	}
	return nil
}

// isCoreOf reports whether e is the body of unit u, apart from the quantifiers and local definitions around it.
func (f *Formulas) isCoreOf(u *Unit, e *element) bool {
	for outer := body(u.node); outer.span() != e.span(); {
		switch {
		case outer.tag == "LetInNode" || outer.tag == "LabelNode":
			outer = body(outer)
		case f.operator(outer) == "$BoundedExists":
			outer = operands(outer)[0]
		default:
			return false
		}
	}
	return true
}

// unchanged returns the variables in the UNCHANGED conjuncts of e.
func (f *Formulas) unchanged(e *element, seen map[*element]bool) (list []Unchanged) {
	var parts []*element
	switch name, called := f.operator(e), f.meaning(f.applied(e)); {
	case seen[e]:
	case name == "UNCHANGED":
		for _, variable := range f.variables(operands(e)[0]) {
			list = append(list, Unchanged{variable, e.span()})
		}
	case e.tag == "LetInNode" || e.tag == "LabelNode":
		parts = []*element{body(e)}
	case name == "$ConjList" || name == `\land` || name == "$BoundedExists":
		parts = operands(e)
	case called != nil && e.number("level") == ActionLevel:
		parts = []*element{body(called)}
	}
	seen[e] = true
	for _, part := range parts {
		list = append(list, f.unchanged(part, seen)...)
	}
	return list
}

// variables returns the names of the variables of which e is a tuple.
func (f *Formulas) variables(e *element) (names []string) {
	switch called := f.meaning(f.applied(e)); {
	case isVariable(f.applied(e)):
		return []string{f.operator(e)}
	case f.operator(e) == "$Tuple":
		for _, part := range operands(e) {
			names = append(names, f.variables(part)...)
		}
	case called != nil && called.number("arity") == 0 && len(called.all("recursive")) == 0:
		return f.variables(body(called))
	}
	return names
}

// changesState reports whether e is an action with a prime, other than in x' = x. Any other action can only stutter.
func (all entries) changesState(e *element, seen map[*element]bool) bool {
	if strings.HasSuffix(e.tag, "Ref") {
		e = all.entry(e)
		if seen[e] || e.tag != "UserDefinedOpKind" {
			return e.name() == "'"
		}
		seen[e] = true
	}
	if e.tag == "OpApplNode" && (e.number("level") < ActionLevel || all.keepsValue(e)) {
		return false
	}
	return e.tag != "location" && slices.ContainsFunc(e.Children, func(child *element) bool { return all.changesState(child, seen) })
}

// keepsValue reports whether e has the form x' = x.
func (all entries) keepsValue(e *element) bool {
	args := operands(e)
	return all.operator(e) == "=" && all.operator(args[0]) == "'" && all.operator(args[1]) != "" && len(operands(args[1])) == 0 &&
		all.applied(operands(args[0])[0]) == all.applied(args[1])
}

// otherFormulas lists the operators with a truth value that are neither connectives nor predicates.
var otherFormulas = []string{"TRUE", "FALSE", "ENABLED", "UNCHANGED", "$SquareAct", "$AngleAct", "$UnboundedExists", "$UnboundedForall"}

// isFormula reports whether the syntax of e shows that it has a truth value.
func (o *outliner) isFormula(e *element, seen map[*element]bool) bool {
	if e.tag == "" || seen[e] {
		return false
	}
	seen[e] = true
	var values []*element
	switch name := o.operator(e); {
	case e.number("level") == TemporalLevel || slices.Contains(slices.Concat(connectives, predicates, otherFormulas), name):
		return true
	case e.tag != "OpApplNode":
		values = []*element{body(e)}
	case name == "$IfThenElse" || name == "$Pair":
		values = operands(e)[1:]
	case name == "$Case" || name == "'":
		values = operands(e)
	default:
		values = []*element{body(o.applied(e))}
	}
	return slices.ContainsFunc(values, func(value *element) bool { return o.isFormula(value, seen) })
}
