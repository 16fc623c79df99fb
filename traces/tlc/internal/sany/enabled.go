package sany

import (
	"maps"
	"slices"
	"strings"
)

// StandardOperatorsUnderEnabled returns the operators of standard modules to which model m passes an operator, within
// an ENABLED or a fairness condition that an instance defines. Each result has the form Module!Name.
func (o *Outline) StandardOperatorsUnderEnabled(m Model) ([]string, error) {
	a, err := o.analyse(m)
	if err != nil {
		return nil, err
	}
	s := enabledSearch{analysis: a, visited: map[enabledVisit]bool{}, found: map[string]bool{}}
	for _, name := range slices.Concat(m.Formulas, []string{m.Specification, m.Next}) {
		if name != "" {
			s.visitSymbol(a.names[name], enclosure{})
		}
	}
	return slices.Sorted(maps.Keys(s.found)), nil
}

// An enclosure says what surrounds an expression.
type enclosure struct {
	instance bool
	enabled  bool // an ENABLED within that instance
}

type enabledVisit struct {
	definition *element
	enclosure
}

type enabledSearch struct {
	*analysis
	visited map[enabledVisit]bool
	found   map[string]bool
}

func (s enabledSearch) visitSymbol(symbol *element, in enclosure) {
	if d := s.meaning(symbol); d != nil && !s.visited[enabledVisit{d, in}] {
		s.visited[enabledVisit{d, in}] = true
		s.visit(body(d), in)
	}
}

func (s enabledSearch) visit(e *element, in enclosure) {
	switch e.tag {
	case "SubstInNode":
		in.instance = true
		for _, substitution := range e.all("substs", "Subst") {
			// The instance may evaluate a substituted operator within its ENABLED.
			s.visit(substitution.last(), enclosure{instance: true, enabled: substitution.last().tag == "OpArgNode" || in.enabled})
		}
		s.visit(body(e), in)
	case "LetInNode", "LabelNode":
		s.visit(body(e), in)
	case "OpArgNode":
		s.visitSymbol(s.entry(e.first("argument").last()), in)
	case "OpApplNode":
		s.visitApplication(e, in)
	}
}

func (s enabledSearch) visitApplication(e *element, in enclosure) {
	operator, args := s.applied(e), operands(e)
	if slices.Contains([]string{"ENABLED", "$WF", "$SF"}, operator.name()) && in.instance {
		in.enabled = true
	}
	module := body(operator).first("location", "filename").Text
	passesOperator := slices.ContainsFunc(args, func(arg *element) bool { return arg.tag == "OpArgNode" })
	if in.enabled && passesOperator && s.replaced[operator] == nil && slices.Contains(standardModules, module) {
		s.found[module+"!"+operator.name()[strings.LastIndex(operator.name(), "!")+1:]] = true
	}
	s.visitSymbol(operator, in)
	for _, bound := range e.all("boundSymbols", "bound") {
		s.visit(bound.last(), in)
	}
	for _, arg := range args {
		s.visit(arg, in)
	}
}
