package sany

import (
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// Formulas takes the formulas of one model apart, after the replacements of its configuration.
type Formulas struct {
	*analysis
	outline *Outline
	model   Model
	actions map[*element][]*Step // by definition
}

// Formulas prepares to read the formulas of model m. It ignores the names that the model's modules lack, which TLC reports.
func (o *Outline) Formulas(m Model) *Formulas {
	a, _ := o.analyse(m)
	return &Formulas{a, o, m, map[*element][]*Step{}}
}

// definition returns the definition that a name of the configuration stands for, or nil.
func (f *Formulas) definition(name string) *element {
	if f.names[name] == nil {
		return nil
	}
	return f.meaning(f.names[name])
}

// When says which part of a behaviour a formula is about.
type When int

const (
	Initially When = iota // a state predicate, in the first state
	Always                // a state predicate, in every state
	EveryStep             // an action, in every step
	Fairness              // WF or SF
	Temporal              // any other temporal formula
	Hiding                // a formula with \EE or \AA, which TLC cannot check
)

// Conjunct is a formula as a tree of conjunctions. It looks through names, and through [] and [][…]_v, so that an
// invariant Inv and the property []Inv have the same leaves.
type Conjunct struct {
	tlc.Span
	Unit  *Unit // set if the formula is the name of this definition
	Parts []*Conjunct

	// The remaining fields are those of a leaf.
	When     When
	Instance string // the name of the instance through which it is reached, if any

	node   *element
	action *element // A, in the first leaf of [][A]_v
}

// Leaves returns the conjuncts that have no parts.
func (c *Conjunct) Leaves() (leaves []*Conjunct) {
	if c.Parts == nil {
		return []*Conjunct{c}
	}
	for _, part := range c.Parts {
		leaves = append(leaves, part.Leaves()...)
	}
	return leaves
}

// Has reports whether one of the leaves is about the given part of a behaviour.
func (c *Conjunct) Has(when When) bool {
	return slices.ContainsFunc(c.Leaves(), func(leaf *Conjunct) bool { return leaf.When == when })
}

// Named returns the formula that a name of the configuration stands for. when applies unless it is temporal.
func (f *Formulas) Named(name string, when When) *Conjunct {
	if d := f.definition(name); d != nil {
		return f.defined(d, when, "", nil)
	}
	return &Conjunct{When: when, node: &element{}}
}

// Of returns the formula that unit u defines.
func (f *Formulas) Of(u *Unit, when When) *Conjunct { return f.defined(u.node, when, "", nil) }

// Theorem returns both sides of a theorem Spec => Property. They are nil if it has another form.
func (f *Formulas) Theorem(u *Unit) (specification, property *Conjunct) {
	e := body(u.node)
	if f.operator(e) != "=>" || operands(e)[0].number("level") != TemporalLevel {
		return nil, nil
	}
	return f.conjuncts(operands(e)[0], Initially, "", nil), f.conjuncts(operands(e)[1], Initially, "", nil)
}

// defined returns the formula of definition d. open holds the definitions that enclose it.
func (f *Formulas) defined(d *element, when When, instance string, open []*element) *Conjunct {
	if i := strings.LastIndex(d.name(), "!"); i >= 0 {
		instance += d.name()[:i+1]
	}
	e := body(d)
	for e.tag == "SubstInNode" {
		e = body(e)
	}
	c := &Conjunct{Span: e.span(), Parts: []*Conjunct{f.conjuncts(e, when, instance, append(open, d))}}
	if u := f.outline.owner(e.span()); u != nil && u.Body == e.span() {
		c.Unit = u
	}
	return c
}

func (f *Formulas) conjuncts(e *element, when When, instance string, open []*element) *Conjunct {
	c := &Conjunct{Span: e.span(), When: when, Instance: instance, node: e}
	name, args, called, temporal := f.operator(e), operands(e), f.meaning(f.applied(e)), e.number("level") == TemporalLevel
	switch {
	case e.tag == "LetInNode" || e.tag == "LabelNode":
		return f.conjuncts(body(e), when, instance, open)
	case name == "$ConjList" || name == `\land`:
		for _, arg := range args {
			c.Parts = append(c.Parts, f.conjuncts(arg, when, instance, open))
		}
	case called != nil && (len(args) == 0 || temporal) && !slices.Contains(open, called):
		return f.defined(called, when, instance, open)
	case name == "[]" && f.operator(args[0]) == "$SquareAct":
		c = f.conjuncts(operands(args[0])[0], EveryStep, instance, open)
		c.Leaves()[0].action = operands(args[0])[0]
	case name == "[]" && args[0].number("level") < ActionLevel:
		return f.conjuncts(args[0], Always, instance, open)
	case name == "$WF" || name == "$SF":
		c.When = Fairness
	case name == "$TemporalExists" || name == "$TemporalForall":
		c.When = Hiding
	case temporal:
		c.When = Temporal
		if name == "$BoundedForall" && !slices.ContainsFunc(f.conjuncts(args[0], when, instance, open).Leaves(), func(leaf *Conjunct) bool { return leaf.When != Fairness }) {
			c.When = Fairness
		}
	}
	return c
}

// Fair reports whether the model's specification requires that some step is eventually taken, by fairness or otherwise.
func (f *Formulas) Fair() bool {
	spec := f.Named(f.model.Specification, Initially)
	return spec.Has(Fairness) || spec.Has(Temporal)
}
