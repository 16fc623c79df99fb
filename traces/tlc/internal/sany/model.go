package sany

import (
	"fmt"
	"slices"
	"strings"
)

// Model is a TLC configuration, with the modules in which its names are visible.
type Model struct {
	Modules []string
	// Specification names a temporal formula. Without one, Next names the next-state action.
	Specification, Next string
	// Formulas names the invariants, properties and constraints.
	Formulas       []string
	View, Symmetry string
	// Replaced and Values have the key Module!Name for an assignment that applies only within a module.
	Replaced map[string]string // Name <- Operator
	Values   map[string]string // Name = value
	// Labels names the variables that only describe the latest step. Omissions explains them.
	Labels []string
}

// analyse prepares the analysis of a model. If the modules lack one of its names, it also returns an error.
func (o *Outline) analyse(m Model) (a *analysis, err error) {
	a = &analysis{
		entries: o.entries, names: map[string]*element{}, replaced: map[*element]*element{}, values: map[*element]string{},
		opaque: map[*element]bool{}, definitions: map[*element]reads{}, steps: map[*element]step{},
	}
	for _, module := range m.Modules {
		if o.modules[module] == nil {
			return a, fmt.Errorf("the syntax tree lacks module %s", module)
		}
		for _, ref := range o.modules[module].Children {
			if e := o.entry(ref); e.name() != "" {
				a.names[e.name()] = e
			}
		}
	}
	symbol := func(name string) *element {
		if module, local, ok := strings.Cut(name, "!"); ok && o.modules[module] != nil && a.names[name] == nil {
			return o.declaration(module, local)
		}
		return a.names[name]
	}
	for name, by := range m.Replaced {
		if symbol(name) == nil || a.names[by] == nil {
			err = fmt.Errorf("the replacement of %s is not of the form Name <- Operator, with names of the module", name)
			continue
		}
		a.replaced[symbol(name)] = a.names[by]
	}
	for name, value := range m.Values {
		if symbol(name) != nil {
			a.values[symbol(name)] = value
		}
	}
	for _, name := range slices.Concat(m.Formulas, []string{m.Specification, m.Next, m.View, m.Symmetry}) {
		if name != "" && a.names[name] == nil {
			return a, fmt.Errorf("the module does not define %s", name)
		}
	}
	return a, err
}

// declaration returns what a name stands for in a module, or nil.
func (o *Outline) declaration(module, name string) *element {
	for _, ref := range o.modules[module].Children {
		if e := o.entry(ref); e.name() == name {
			return e
		}
	}
	return nil
}

// formula returns the expression that a name of the configuration stands for. It is empty for a name with a value.
func (a *analysis) formula(name string) *element {
	if d := a.meaning(a.names[name]); d != nil {
		return body(d)
	}
	return &element{}
}

// behaviour returns the dependencies of a model's steps. Those of its fairness count as guards. The initial
// states have none, because no reduction changes them.
func (a *analysis) behaviour(m Model) step {
	if m.Specification == "" && m.Next != "" {
		return a.stepOf(a.formula(m.Next))
	}
	s := newStep()
	for pending := []*element{a.formula(m.Specification)}; len(pending) > 0; pending = pending[1:] {
		e := pending[0]
		switch name, args, definition := a.operator(e), operands(e), a.meaning(a.applied(e)); {
		case e.number("level") < TemporalLevel:
		case name == "$ConjList" || name == `\land`:
			pending = append(pending, args...)
		case definition != nil && len(args) == 0:
			pending = append(pending, body(definition))
		case name == "[]" && a.operator(args[0]) == "$SquareAct":
			s.and(a.stepOf(operands(args[0])[0]))
		default:
			s.guards.add(a.readsOf(e), before)
		}
	}
	return s
}
