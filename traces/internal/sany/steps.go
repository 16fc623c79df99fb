package sany

import (
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// A place says what encloses a part of an action.
type place int

const (
	wholeBody place = iota
	alternative
	conjunct
)

// steps computes Unit.Steps for the expression e.
func (o *outliner) steps(e *element, at place) (spans []tlc.Span) {
	if e.number("level") < ActionLevel {
		return nil
	}
	var parts []*element
	isStep := false
	switch name := o.operator(e); {
	case e.tag == "LetInNode" || e.tag == "LabelNode":
		parts = []*element{body(e)}
		for _, local := range e.first("opDefs").Children {
			spans = append(spans, o.steps(body(o.entry(local)), wholeBody)...)
		}
	case name == "$BoundedExists" || name == "[]" || name == "$Pair":
		parts = operands(e)
	case slices.Contains([]string{"$DisjList", `\lor`, "$Case", "$SquareAct"}, name):
		parts, at = operands(e), alternative
	case name == "$IfThenElse":
		parts, at = operands(e)[1:], alternative
	case name == "$ConjList" || name == `\land`:
		isStep = at != conjunct
		parts, at = operands(e), conjunct
	case name == "=" || name == `\in`:
		isStep = at != conjunct && o.operator(operands(e)[0]) == "'"
	case o.applied(e).tag == "UserDefinedOpKind":
		isStep = at == wholeBody && o.isFormula(e, map[*element]bool{})
	}
	if isStep && e.number("level") == ActionLevel && o.hasPrime(e, map[*element]bool{}) {
		spans = append(spans, e.span())
	}
	for _, part := range parts {
		spans = append(spans, o.steps(part, at)...)
	}
	return spans
}

// hasPrime reports whether e, or a definition that it uses, has a prime. An action without one can only stutter.
func (o *outliner) hasPrime(e *element, seen map[*element]bool) bool {
	if strings.HasSuffix(e.tag, "Ref") {
		e = o.entry(e)
		if seen[e] || e.tag != "UserDefinedOpKind" {
			return e.name() == "'"
		}
		seen[e] = true
	}
	return slices.ContainsFunc(e.Children, func(child *element) bool { return o.hasPrime(child, seen) })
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
