package models

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/traces/tlc"
)

// maxInputs is the most subexpressions whose values a sentence about a logged value states.
const maxInputs = 4

// mismatch describes a condition that disagrees with a value in a trace.
func (p *phrasing) mismatch(part *FailedPart) {
	m := p.Mismatch
	allowed := operand{}.notation(parsed(m.Allowed))
	logged := excerpt.Message(m.Logged)
	part.Actual, part.Expected = logged, allowed
	if m.Quoted {
		logged += " (a string, not a number)"
	}
	if m.Quantified {
		part.Expression = m.Path + ` \in ` + part.Expression
	}
	switch m.Kind {
	case "member":
		part.Expected = "an element of " + allowed
		part.Sentence = fmt.Sprintf("the trace has %s = %s, but the specification allows only an element of %s", m.Path, logged, allowed)
	case "key":
		part.Sentence = fmt.Sprintf("the trace has the key %s in %s, but the specification has no such key in %s", logged, m.Path, allowed)
	case "element":
		part.Sentence = fmt.Sprintf("the trace has the element %s in %s, but the specification has %s instead", logged, m.Path, allowed)
	case "extra":
		part.Sentence = fmt.Sprintf("the trace has the element %s in %s, but the specification has no such element in %s", logged, m.Path, allowed)
	case "missing":
		part.Sentence = fmt.Sprintf("the specification has the element %s in %s, but the trace has no such element in %s", allowed, m.Path, logged)
	default:
		part.Sentence = fmt.Sprintf("the trace has %s = %s, but the specification allows only %s", m.Path, logged, allowed) + p.inputs()
	}
}

// inputs states the simple values from which the condition computes that of a variable. Of a component of the variable,
// it is not known which of them matter.
func (p *phrasing) inputs() string {
	if strings.ContainsAny(p.Mismatch.Path, ".[") {
		return ""
	}
	var list []string
	var stated []tlc.Span
	for _, t := range p.Terms {
		text := p.src.expression(t.Span)
		isName := slices.ContainsFunc(p.names, func(n tlc.Named) bool { return n.Name == text })
		within := slices.ContainsFunc(stated, func(s tlc.Span) bool { return s.Contains(t.Span) })
		isResult := t.Span.To == p.Span.To && t.Value == p.Mismatch.Allowed
		if isName || within || isResult || p.mentioned[text] || len(list) == maxInputs {
			continue
		}
		if value := parsed(t.Value); value.Shape == tlc.Atom && !strings.HasSuffix(text, "'") && !reLiteral.MatchString(text) {
			list, stated = append(list, excerpt.Message(text)+" is "+excerpt.Message(value.Text)), append(stated, t.Span)
			p.mentioned[text] = true
		}
	}
	if list == nil {
		return ""
	}
	return " (" + strings.Join(list, ", ") + " before the step)"
}
