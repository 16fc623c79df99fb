package report

import (
	"cmp"
	"fmt"
	"strings"

	"purgelab/traces/tlc/models"
)

// Detail is one labelled line of an explanation.
type Detail struct{ Label, Text string }

// HarmText returns the lines that end a counterexample: the property, the part of it that fails, and its values.
func HarmText(h *models.Harm) string {
	if h == nil {
		return ""
	}
	statement := cmp.Or(h.Statement, knownPromise(h.Property))
	if isWitness(h.Property) && h.Statement != "" {
		statement = "The claim is that this never occurs: " + statement
	}
	details := harmDetails(h)
	if statement != "" {
		details = append([]Detail{{"Property", statement}}, details...)
	}
	var b strings.Builder
	for _, d := range details {
		fmt.Fprintf(&b, "%-9s %s\n", strings.ToLower(d.Label), d.Text)
	}
	return b.String()
}

// isWitness reports whether a property is a false claim of a model in spec/witnesses.
func isWitness(property string) bool { return strings.HasPrefix(property, "Never") }

func harmDetails(h *models.Harm) (list []Detail) {
	add := func(label, text string) {
		if text != "" {
			list = append(list, Detail{label, text})
		}
	}
	harm := "Harm"
	if h.Property == "" {
		harm = "Reason"
	}
	add("Never", h.Never)
	if total := len(h.Parts) + h.Others; total > 1 && h.Others == 0 && !h.Together {
		add("Options", fmt.Sprintf("it allows %d alternatives, which all fail", total))
	} else if total > 1 && !h.Together {
		add("Options", fmt.Sprintf("it allows %d alternatives, which all fail; the closest:", total))
	}
	for i, p := range h.Parts {
		if i == 0 || p.Statement != h.Parts[i-1].Statement {
			add("Part", p.Statement)
		}
		add("Fails", fmt.Sprintf("%s   (%s, %s)", p.Expression, strings.Join(p.Definitions, " > "), p.Location))
		add(harm, p.Sentence)
	}
	if h.Problem != "" {
		add(harm, "not known: "+h.Problem)
	}
	add("Hint", h.Hint)
	return list
}
