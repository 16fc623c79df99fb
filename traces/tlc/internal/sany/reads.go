package sany

import (
	"maps"
	"slices"
	"strings"
)

// This file finds what an expression depends on. When in doubt, it counts a dependency.

// A moment says which state's value of a variable an expression reads.
type moment int

const (
	before moment = iota
	after
	// compared means that the expression only asks whether the value stays the same, by UNCHANGED or a subscript.
	compared
	// initially means that a temporal formula reads the value only in its first state.
	initially
)

// A read is a dependency on a symbol: a variable, a constant, a parameter, a definition in analysis.opaque,
// or an expression for which analysis.picks is true.
type read struct {
	symbol *element
	moment
}

// Reads are shared between expressions, so only their creator may change them.
type reads map[read]bool

// add adds the reads of an expression that is evaluated at a moment.
func (r reads) add(other reads, at moment) reads {
	for x := range other {
		if x.moment == before {
			x.moment = at
		}
		r[x] = true
	}
	return r
}

// replaced returns r after each symbol for which `by` has a result is replaced by an expression with those reads.
func (r reads) replaced(by func(symbol *element) (reads, bool)) reads {
	out := reads{}
	for x := range r {
		if other, ok := by(x.symbol); ok {
			out.add(other, x.moment)
		} else {
			out[x] = true
		}
	}
	return out
}

// An analysis reads the definitions of one model, after the replacements of its configuration.
type analysis struct {
	entries
	names    map[string]*element   // what the model's modules declare or inherit
	replaced map[*element]*element // Name <- Operator
	values   map[*element]string   // Name = value
	opaque   map[*element]bool     // definitions that count as symbols

	groups [][]string // the sets of model values that a symmetry permutes, while Asymmetry examines it

	definitions map[*element]reads
	steps       map[*element]step
	open        []*element // the definitions that are being read
	recursion   int        // the lowest index in open to which one of them has referred
}

// standardModules define their operators in Java. Their text has only placeholders.
var standardModules = []string{"Naturals", "Integers", "Reals", "Sequences", "FiniteSets", "Bags", "TLC"}

func operands(e *element) []*element { return e.first("operands").Children }
func body(e *element) *element       { return e.first("body").last() }

func isVariable(symbol *element) bool {
	return symbol.tag == "OpDeclNode" && symbol.number("kind") == 3
}

// meaning returns the definition that TLC evaluates for a symbol, or nil.
func (a *analysis) meaning(symbol *element) *element {
	if by := a.replaced[symbol]; by != nil {
		symbol = by
	}
	if _, assigned := a.values[symbol]; assigned || symbol.tag != "UserDefinedOpKind" ||
		slices.Contains(standardModules, symbol.first("location", "filename").Text) {
		return nil
	}
	return symbol
}

// readsOf returns the dependencies of an expression.
func (a *analysis) readsOf(e *element) reads {
	switch e.tag {
	case "OpApplNode":
		return a.application(e)
	case "LetInNode", "LabelNode":
		return a.readsOf(body(e))
	case "OpArgNode":
		return a.symbol(a.entry(e.first("argument").last()))
	case "SubstInNode":
		substitutes := map[*element]*element{}
		for _, s := range e.all("substs", "Subst") {
			substitutes[a.entry(s.Children[0])] = s.last()
		}
		return a.transparent(a.readsOf(body(e))).replaced(a.substitution(substitutes))
	}
	return nil // a literal, or the @ of an EXCEPT, whose function is read anyway
}

func (a *analysis) substitution(expressions map[*element]*element) func(*element) (reads, bool) {
	return func(symbol *element) (reads, bool) {
		if e := expressions[symbol]; e != nil {
			return a.readsOf(e), true
		}
		return nil, false
	}
}

// transparent replaces the opaque definitions by what they read.
func (a *analysis) transparent(r reads) reads {
	return r.replaced(func(symbol *element) (reads, bool) {
		if !a.opaque[symbol] {
			return nil, false
		}
		return a.transparent(a.definition(symbol)), true
	})
}

func (a *analysis) application(e *element) reads {
	operator, args := a.applied(e), operands(e)
	switch operator.name() {
	case "'":
		return reads{}.add(a.readsOf(args[0]), after)
	case "UNCHANGED":
		return reads{}.add(a.readsOf(args[0]), compared)
	case "$SquareAct", "$AngleAct":
		return reads{}.add(a.readsOf(args[0]), before).add(a.readsOf(args[1]), compared)
	case "$WF", "$SF":
		return reads{}.add(a.readsOf(args[1]), before).add(a.readsOf(args[0]), compared)
	case "$SetEnumerate":
		if a.isPermutedSet(args) {
			return nil
		}
	case "ENABLED":
		return a.stepOf(args[0]).enabling()
	case "$ConjList", `\land`:
		r := reads{}
		for _, conjunct := range args {
			if e.number("level") == TemporalLevel && conjunct.number("level") < TemporalLevel {
				r.add(a.readsOf(conjunct), initially)
			} else {
				r.add(a.readsOf(conjunct), before)
			}
		}
		return r
	}
	if d := a.meaning(operator); d != nil && !a.opaque[d] && !slices.Contains(a.open, d) {
		return a.definition(d).replaced(a.arguments(d, args))
	}
	r := a.bounds(e).add(a.symbol(operator), before)
	for _, arg := range args {
		r.add(a.readsOf(arg), before)
	}
	for x := range r { // any other temporal operator moves its operands to later states
		if x.moment == initially {
			r[read{x.symbol, before}] = true
		}
	}
	if a.picks(e) {
		r[read{symbol: e}] = true
	}
	return r
}

// bounds returns the reads of the sets over which e quantifies.
func (a *analysis) bounds(e *element) reads {
	r := reads{}
	for _, b := range e.all("boundSymbols", "bound") {
		r.add(a.readsOf(b.last()), before)
	}
	return r
}

func (a *analysis) parameters(definition *element) (list []*element) {
	for _, ref := range definition.all("params", "leibnizparam", "FormalParamNodeRef") {
		list = append(list, a.entry(ref))
	}
	return list
}

func (a *analysis) arguments(definition *element, args []*element) func(*element) (reads, bool) {
	expressions := map[*element]*element{}
	for i, p := range a.parameters(definition) {
		if i < len(args) {
			expressions[p] = args[i]
		}
	}
	return a.substitution(expressions)
}

// symbol returns the reads of an operator without those of its arguments.
func (a *analysis) symbol(operator *element) reads {
	d := a.meaning(operator)
	_, assigned := a.values[operator]
	switch {
	case d != nil && a.opaque[d]:
		return reads{{symbol: d}: true}
	case d != nil:
		return a.definition(d)
	case assigned || operator.tag == "OpDeclNode" || operator.tag == "FormalParamNode":
		return reads{{symbol: operator}: true}
	case strings.HasPrefix(operator.tag, "Theorem") || strings.HasPrefix(operator.tag, "Assume"):
		return a.readsOf(body(operator))
	}
	return nil
}

// definition returns the reads of a definition's body. Within a recursion, only the result for the outermost
// definition is complete.
func (a *analysis) definition(d *element) reads {
	if r, ok := a.definitions[d]; ok {
		return r
	}
	if i := slices.Index(a.open, d); i >= 0 {
		a.recursion = min(a.recursion, i)
		return nil
	}
	depth, outer := len(a.open), a.recursion
	a.open, a.recursion = append(a.open, d), depth
	r := a.readsOf(body(d))
	if a.recursion == depth {
		a.definitions[d] = r
	}
	a.open, a.recursion = a.open[:depth], min(outer, a.recursion)
	return r
}

// A step holds the dependencies of an action.
type step struct {
	guards reads              // these decide whether the action is possible
	next   map[*element]reads // these decide the next value of each variable
}

func newStep() step { return step{reads{}, map[*element]reads{}} }

// or adds an alternative.
func (s step) or(other step) {
	s.guards.add(other.guards, before)
	for variable, r := range other.next {
		s.next[variable] = reads{}.add(s.next[variable], before).add(r, before)
	}
}

// and adds a conjunct. If a variable has a next value already, a second one is a guard.
func (s step) and(other step) {
	for variable, r := range other.next {
		if _, assigned := s.next[variable]; assigned {
			s.guards.add(r, before)[read{variable, after}] = true
		}
	}
	s.or(other)
}

// enabling returns the reads of ENABLED A.
func (s step) enabling() reads {
	all := maps.Clone(s.guards)
	for size := 0; size < len(all); {
		size = len(all)
		for x := range maps.Clone(all) {
			for variable, r := range s.next {
				// A symbol that is no variable may stand for any of them.
				if x.moment == after && (x.symbol == variable || x.symbol.tag == "FormalParamNode" || x.symbol.tag == "UserDefinedOpKind") {
					all.add(r, before)
				}
			}
		}
	}
	maps.DeleteFunc(all, func(x read, _ bool) bool { return x.moment == after && isVariable(x.symbol) })
	return all
}

// stepOf returns the dependencies of an action. What it cannot take apart counts as a guard.
func (a *analysis) stepOf(e *element) step {
	s, args := newStep(), operands(e)
	name, definition := a.operator(e), a.meaning(a.applied(e))
	switch {
	case e.tag == "LetInNode" || e.tag == "LabelNode":
		return a.stepOf(body(e))
	case e.number("level") != ActionLevel:
		s.guards.add(a.readsOf(e), before)
	case name == "$ConjList" || name == `\land`:
		for _, conjunct := range args {
			s.and(a.stepOf(conjunct))
		}
	case slices.Contains([]string{"$DisjList", `\lor`, "$BoundedExists", "$Case"}, name):
		s.guards = a.bounds(e)
		for _, alternative := range args {
			s.or(a.stepOf(alternative))
		}
	case name == "$IfThenElse" || name == "$Pair": // the latter is an arm of a CASE
		s.guards.add(a.readsOf(args[0]), before)
		for _, branch := range args[1:] {
			s.or(a.stepOf(branch))
		}
	case name == "=" && a.operator(args[0]) == "'" && isVariable(a.applied(operands(args[0])[0])):
		s.next[a.applied(operands(args[0])[0])] = a.readsOf(args[1])
	case name == "UNCHANGED":
		for _, part := range a.components(args[0]) {
			if variable := a.applied(part); isVariable(variable) {
				s.next[variable] = reads{{variable, compared}: true}
			} else {
				s.guards.add(a.readsOf(part), compared)
			}
		}
	case definition != nil && len(definition.all("recursive")) == 0:
		inner, arguments := a.actionDefinition(definition), a.arguments(definition, args)
		s.guards = inner.guards.replaced(arguments)
		for variable, r := range inner.next {
			s.next[variable] = r.replaced(arguments)
		}
	default:
		s.guards.add(a.readsOf(e), before)
	}
	return s
}

func (a *analysis) actionDefinition(d *element) step {
	if _, ok := a.steps[d]; !ok {
		a.steps[d] = newStep() // a configuration may have made the definition circular
		a.steps[d] = a.stepOf(body(d))
	}
	return a.steps[d]
}

// components returns the expressions of which e is a tuple or a record, at any depth and behind any names.
func (a *analysis) components(e *element) (list []*element) {
	switch a.operator(e) {
	case "$Tuple", "$RcdConstructor", "$Pair":
		for _, item := range operands(e) {
			list = append(list, a.components(item)...)
		}
		return list
	}
	if d := a.meaning(a.applied(e)); d != nil && len(operands(e)) == 0 && len(d.all("recursive")) == 0 {
		inner := body(d)
		if list = a.components(inner); len(list) != 1 || list[0] != inner || isVariable(a.applied(inner)) {
			return list
		}
	}
	return []*element{e}
}
