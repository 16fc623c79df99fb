package sany

import (
	"cmp"
	"maps"
	"slices"
)

// Omission is a variable that a model's view lacks, although the model's result may depend on it.
type Omission struct {
	Variable string
	Reader   string // the name of a formula, "a guard", or "the next value of x"
}

// Omissions returns the variables that model m's view must include as well, so that it hides no violation.
//
// TLC explores only the first of the states that have the same view. That is safe if the view determines the
// guards, the formulas, and its own next value. A formula may read the next value of an omitted variable, because TLC
// checks every step from an explored state. It may also read one within a definition that is a component of the view.
//
// The exception is a variable in m.Labels. A formula may read its initial value, ask whether a step leaves it unchanged,
// and read what such a step leaves in it. This assumes that no violation depends on a label that is left from an earlier step.
func (o *Outline) Omissions(m Model) ([]Omission, error) {
	a, err := o.analyse(m)
	if err != nil {
		return nil, err
	}
	v := viewCheck{analysis: a, labels: m.Labels, viewed: map[*element]bool{}, traced: map[*element]bool{}}
	for _, part := range a.components(a.formula(m.View)) {
		if variable := a.applied(part); isVariable(variable) {
			v.viewed[variable] = true
		} else if d := a.meaning(a.applied(part)); d != nil && len(operands(part)) == 0 {
			a.opaque[d] = true
		}
	}
	v.step = a.behaviour(m)
	for _, name := range m.Formulas {
		v.require(a.symbol(a.names[name]), name)
	}
	v.require(v.guards, "a guard")
	for _, variable := range slices.SortedFunc(maps.Keys(v.viewed), byName) {
		v.trace(variable)
	}
	return v.omissions, nil
}

func byName(a, b *element) int { return cmp.Compare(a.name(), b.name()) }

func (r reads) sorted() []read {
	return slices.SortedFunc(maps.Keys(r), func(x, y read) int {
		return cmp.Or(byName(x.symbol, y.symbol), position(x.symbol)-position(y.symbol), int(x.moment-y.moment))
	})
}

type viewCheck struct {
	*analysis
	step
	labels    []string
	viewed    map[*element]bool // the variables of the view, and the omissions
	traced    map[*element]bool // the symbols whose next value the view is known to determine
	omissions []Omission
}

// require adds the variables that the view needs to determine the value of an expression.
func (v *viewCheck) require(r reads, reader string) {
	for _, x := range r.sorted() {
		stale := (x.moment == compared || x.moment == initially) && slices.Contains(v.labels, x.symbol.name())
		if isVariable(x.symbol) && x.moment != after && !stale && !v.viewed[x.symbol] {
			v.viewed[x.symbol] = true
			v.omissions = append(v.omissions, Omission{x.symbol.name(), reader})
		}
		if isVariable(x.symbol) || v.opaque[x.symbol] {
			v.trace(x.symbol)
		}
	}
}

// trace adds the variables that the view needs to determine the next value of a variable or an opaque definition.
func (v *viewCheck) trace(symbol *element) {
	if v.traced[symbol] {
		return
	}
	v.traced[symbol] = true
	r := v.next[symbol]
	if v.opaque[symbol] {
		r = reads{}.add(v.transparent(v.definition(symbol)), after)
	}
	if slices.Contains(v.labels, symbol.name()) { // an operator may pass the old label on
		r = maps.Clone(r)
		delete(r, read{symbol, before})
	}
	v.require(r, "the next value of "+symbol.name())
}
