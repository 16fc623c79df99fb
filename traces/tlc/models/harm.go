package models

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/traces/tlc"
)

// Harm says what is wrong at the end of a counterexample. Its expressions and words come from the text of
// the checked specification, and TLC has evaluated its values.
type Harm struct {
	// Property is "" if an event of a trace is no step of its action.
	Property string `json:"property"`
	// Statement is the comment above the property, if it has one: all of it for a conjunction, and otherwise its first sentence.
	Statement string `json:"statement,omitempty"`
	// Never says, for a liveness property, what never happens.
	Never string `json:"never,omitempty"`
	// Parts holds the part of the property that fails. If the property allows alternatives, all of them fail:
	// Parts then holds those that come closest, and Others counts the rest.
	Parts  []FailedPart `json:"parts,omitempty"`
	Others int          `json:"others,omitempty"`
	// Problem says why Parts is empty.
	Problem string `json:"problem,omitempty"`
	// Hint names a cause of the violation that may lie in the model, and not in the design.
	Hint string `json:"hint,omitempty"`

	// Together says that Parts are no alternatives: they are values of a trace that all disagree with one step.
	Together bool `json:"together,omitempty"`

	worded bool // the specification has words for an operand of Parts
}

// FailedPart is one expression of a property that has the wrong truth value.
type FailedPart struct {
	Expression string `json:"expression"`
	Location   string `json:"location"` // Module.tla:line
	// Definitions leads from the property to the expression.
	Definitions []string `json:"definitions"`
	// Statement is that of the action among the further definitions, or else of the first that has one, after its name.
	Statement string `json:"statement,omitempty"`
	// If the specification makes neither side of a comparison the reference, Actual holds both values, and Expected
	// their relation, such as "the first at most the second".
	Actual   string `json:"actual"`
	Expected string `json:"expected"` // a value, or a bound such as "at most 2"
	Sentence string `json:"sentence"` // states both, and what they are values of
}

// harmOf returns the harm of the violation in res, or nil. dirs hold the specification.
func harmOf(dirs []string, res *tlc.Result) *Harm {
	switch {
	case res.Verdict != tlc.Fail || len(res.Trace) == 0 || res.Property == tlc.Assertion:
		return nil
	case res.Property == tlc.Deadlock:
		return &Harm{Property: res.Property, Never: fmt.Sprintf("no action is possible after step %d", len(res.Trace))}
	case res.Failure == nil:
		return &Harm{Property: res.Property, Problem: "the property uses an operator that cannot be taken apart, such as WF or SF"}
	}
	return explainFailure(dirs, res.Property, res.Failure)
}

// explainFailure puts the failed conditions of a property into words, or those of an action if property is "".
func explainFailure(dirs []string, property string, failure *tlc.Failure) *Harm {
	h := &Harm{Property: property, Together: failure.Together, Others: failure.Others, Problem: excerpt.Message(failure.Problem)}
	src := newSources(dirs)
	for _, c := range failure.Conditions {
		words := newPhrasing(src, c, isWitness(property))
		if property == "" {
			words.owner = "action"
		}
		part := words.part()
		h.worded = h.worded || words.worded
		for i, d := range c.Path {
			// A property may only stand for one of the same name in an instance.
			name := bareName(d)
			statement := excerpt.Message(src.statement(d))
			// The comments of the definitions around an event's action are not about that event.
			if property == "" && !slices.ContainsFunc(c.Path[:i+1], func(d tlc.Definition) bool { return bareName(d) == failure.Action }) {
				statement = ""
			}
			switch {
			case i == 0 || name == failure.Formula && len(part.Definitions) == 1:
				h.Statement, part.Definitions = cmp.Or(h.Statement, statement), []string{failure.Formula}
			case statement != "" && (part.Statement == "" || src.isAction(d)):
				part.Statement = name + ": " + statement
				fallthrough
			default:
				part.Definitions = append(part.Definitions, name)
			}
		}
		if action := actionIn(part.Definitions); action != "" && failure.OnlyGuards {
			part.Sentence = fmt.Sprintf("the step has the effect of %s, whose guard %s is false: %s", action, part.Expression, part.Sentence)
		}
		if !slices.ContainsFunc(h.Parts, func(p FailedPart) bool { return p.Sentence == part.Sentence }) {
			h.Parts = append(h.Parts, part)
		} else {
			h.Others++
		}
		if c.Awaited != nil && h.Never == "" {
			h.Never = words.never(*c.Awaited)
		}
	}
	return h
}

// bareName returns the name of a definition without its instances.
func bareName(d tlc.Definition) string { return d.Name[strings.LastIndex(d.Name, "!")+1:] }

// actionIn returns the definition that follows the next-state relation on a path of definitions, or "".
func actionIn(path []string) string {
	for i := len(path) - 2; i >= 0; i-- {
		if strings.HasSuffix(path[i], "Next") {
			return path[i+1]
		}
	}
	return ""
}

// never states that an awaited formula does not come true.
func (p *phrasing) never(a tlc.Awaited) string {
	formula, permanently := strings.CutPrefix(p.src.expression(a.Span), "[]")
	formula = strings.TrimSpace(formula)
	verb, claim, since := " never holds", "it is never true that ", ""
	if permanently {
		verb, claim = " never comes to hold permanently", "it never stays true that "
	}
	if a.Since > 1 {
		since = fmt.Sprintf(" from step %d on", a.Since)
		claim = since[1:] + ", " + claim
	}
	w, ok := p.src.wording(a.Span.Module, formula)
	if !ok && strings.HasPrefix(formula, "(") {
		w, ok = p.src.wording(a.Span.Module, formula[1:len(formula)-1])
	}
	if phrase, _, filled := fill(w.phrase, bindings(p.Bound).valueOf); ok && filled {
		return claim + phrase
	}
	return excerpt.Message(formula) + verb + since
}

// Summary returns the harm in one line, or "" if it is not known.
func (h *Harm) Summary() string {
	if h == nil {
		return ""
	}
	var clauses []string
	if h.Never != "" {
		clauses = append(clauses, h.Never)
	}
	var sentences []string
	for _, p := range h.Parts {
		sentences = append(sentences, p.Sentence)
	}
	separator := "; alternatively, "
	if isWitness(h.Property) || h.Together {
		separator = "; " // the sentences are facts about one situation
	}
	if sentences != nil {
		clauses = append(clauses, strings.Join(sentences, separator))
	}
	return strings.Join(clauses, ": ")
}
