package smt

import (
	"regexp"
	"strings"
)

var forallInt = regexp.MustCompile(`\(forall \(\((q\d+) Int\)\) `)

// expandQuantifiers replaces each quantifier over one integer by its instances from low to high.
// The result is easier to satisfy, but is not equivalent, so it can only suggest an example.
func expandQuantifiers(formula string, low, high int) string {
	var out strings.Builder
	for {
		at := forallInt.FindStringSubmatchIndex(formula)
		if at == nil {
			return out.String() + formula
		}
		end := at[1]
		for depth := 1; depth > 0; end++ { // no symbol contains a parenthesis
			switch formula[end] {
			case '(':
				depth++
			case ')':
				depth--
			}
		}
		body := expandQuantifiers(formula[at[1]:end-1], low, high)
		if len(body) > maxExpansion {
			out.WriteString(formula[:at[1]] + body + ")")
		} else {
			var instances []string
			for n := low; n <= high; n++ {
				instances = append(instances, call("let", "("+call(formula[at[2]:at[3]], number(n).term)+")", body))
			}
			out.WriteString(formula[:at[0]] + and(instances...))
		}
		formula = formula[end:]
	}
}

// maxExpansion is the size in bytes of the largest quantifier body that expandQuantifiers expands.
const maxExpansion = 100_000
