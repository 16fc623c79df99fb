package sany

import (
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// MayEvaluate reports whether model m can evaluate one of the expressions, given its Boolean constants. It follows
// those through IF, negation, conjunction, disjunction and implication. When in doubt, the answer is true.
func (o *Outline) MayEvaluate(m Model, spans []tlc.Span) bool {
	a, err := o.analyse(m)
	if err != nil {
		return true
	}
	s := switchSearch{a, spans, map[*element]bool{}, map[*element]string{}}
	return slices.ContainsFunc(m.Formulas, func(name string) bool { return s.reaches(a.formula(name)) })
}

type switchSearch struct {
	*analysis
	spans   []tlc.Span
	entered map[*element]bool
	truths  map[*element]string // of definitions
}

func (s switchSearch) reaches(e *element) bool {
	if strings.HasSuffix(e.tag, "Ref") {
		e = s.meaning(s.entry(e))
		if e == nil || s.entered[e] {
			return false
		}
		s.entered[e] = true
	}
	if slices.Contains(s.spans, e.span()) {
		return true
	}
	return e.tag != "location" && slices.ContainsFunc(s.evaluated(e), s.reaches)
}

// decisive holds, for each operator, the value of an operand after which TLC skips the remaining ones.
var decisive = map[string]string{"$ConjList": "FALSE", `\land`: "FALSE", "=>": "FALSE", "$DisjList": "TRUE", `\lor`: "TRUE"}

var opposite = map[string]string{"TRUE": "FALSE", "FALSE": "TRUE"}

// evaluated returns the parts of e that the constants do not cut off.
func (s switchSearch) evaluated(e *element) []*element {
	switch name, args := s.operator(e), operands(e); {
	case name == "$IfThenElse" && s.truth(args[0]) == "TRUE":
		return args[:2]
	case name == "$IfThenElse" && s.truth(args[0]) == "FALSE":
		return []*element{args[0], args[2]}
	case decisive[name] != "":
		if i := slices.IndexFunc(args, func(arg *element) bool { return s.truth(arg) == decisive[name] }); i >= 0 {
			return args[:i+1]
		}
	}
	return e.Children
}

// truth returns "TRUE" or "FALSE" if the constants decide the value of e.
func (s switchSearch) truth(e *element) string {
	switch name, definition := s.operator(e), s.meaning(s.applied(e)); {
	case opposite[name] != "":
		return name
	case name == `\lnot`:
		return opposite[s.truth(operands(e)[0])]
	case name != "=>" && decisive[name] != "":
		if slices.ContainsFunc(operands(e), func(arg *element) bool { return s.truth(arg) == decisive[name] }) {
			return decisive[name]
		}
	case definition != nil:
		if _, known := s.truths[definition]; !known {
			s.truths[definition] = "" // the answer within a recursion
			s.truths[definition] = s.truth(body(definition))
		}
		return s.truths[definition]
	}
	return s.values[s.applied(e)]
}
