package sany

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// Asymmetry returns the reason why model m's symmetry may hide a violation, or "".
//
// A symmetry is safe if the steps, the formulas and the view treat the permuted values alike; the initial states need
// not. TLA+ can tell model values apart only by a constant that names some of them, by CHOOSE, and by operators
// that are written in Java. Of those, Asymmetry knows the ones in the module TLC.
func (o *Outline) Asymmetry(m Model) (string, error) {
	a, err := o.analyse(m)
	if err != nil {
		return "", err
	}
	groups, err := a.permuted(a.formula(m.Symmetry))
	if err != nil {
		return "", err
	}
	a.groups, a.definitions = groups, map[*element]reads{}
	s := a.behaviour(m)
	all := reads{}.add(s.guards, before)
	for _, r := range s.next {
		all.add(r, before)
	}
	for _, name := range m.Formulas {
		if a.needsLiveness(a.formula(name)) {
			return name + " is a liveness property, which TLC cannot check with a symmetry", nil
		}
		all.add(a.symbol(a.names[name]), before)
	}
	if m.View != "" {
		all.add(a.symbol(a.names[m.View]), before)
	}
	for _, x := range all.sorted() {
		if at := x.symbol.span(); x.symbol.tag == "OpApplNode" {
			operator := strings.NewReplacer("$BoundedChoose", "CHOOSE", "$UnboundedChoose", "CHOOSE").Replace(a.operator(x.symbol))
			return fmt.Sprintf("the %s at %s.tla:%d may prefer one of the permuted values", operator, at.Module, at.From.Line), nil
		}
		if value, ok := a.values[x.symbol]; ok && !symmetric(value, groups) {
			return fmt.Sprintf("the model uses the constant %s, which singles out some of the permuted values", x.symbol.name()), nil
		}
	}
	return "", nil
}

var errSymmetryForm = errors.New("it is not a union of Permutations of constant sets")

// permuted returns the sets of model values that the symmetry e permutes.
func (a *analysis) permuted(e *element) (groups [][]string, err error) {
	switch name, args, definition := a.operator(e), operands(e), a.meaning(a.applied(e)); {
	case definition != nil && len(args) == 0:
		return a.permuted(body(definition))
	case name == `\union`:
		left, leftErr := a.permuted(args[0])
		right, rightErr := a.permuted(args[1])
		return append(left, right...), errors.Join(leftErr, rightErr)
	case name != "Permutations":
		return nil, errSymmetryForm
	}
	// The set consists of values of the constants that it mentions.
	var group []string
	for x := range a.readsOf(operands(e)[0]) {
		value, err := tlc.ParseValue(a.values[x.symbol])
		if _, ok := a.values[x.symbol]; ok && err == nil {
			group = append(group, atoms(value)...)
		}
	}
	if group == nil {
		return nil, errSymmetryForm
	}
	return [][]string{group}, nil
}

// isPermutedSet reports whether the items of a set are constants that the symmetry only exchanges with each other. The
// Toolbox writes a set of model values in that way.
func (a *analysis) isPermutedSet(items []*element) bool {
	var values []string
	for _, item := range items {
		value, assigned := a.values[a.applied(item)]
		if !assigned {
			return false
		}
		values = append(values, value)
	}
	return a.groups != nil && symmetric("{"+strings.Join(values, ", ")+"}", a.groups)
}

func atoms(v tlc.Value) (list []string) {
	if v.Shape == tlc.Atom {
		return []string{v.Text}
	}
	for _, item := range v.Items {
		list = append(list, atoms(item)...)
	}
	return list
}

// symmetric reports whether a value of a configuration stays the same if two values of a group are exchanged.
func symmetric(text string, groups [][]string) bool {
	value, err := tlc.ParseValue(text)
	if err != nil {
		return false
	}
	for _, group := range groups {
		for _, other := range group {
			if exchanged(value, group[0], other) != exchanged(value, "", "") {
				return false
			}
		}
	}
	return true
}

// exchanged prints an atom or a set in a canonical form, with x for y and y for x.
func exchanged(v tlc.Value, x, y string) string {
	switch {
	case v.Shape != tlc.Atom:
		var items []string
		for _, item := range v.Items {
			items = append(items, exchanged(item, x, y))
		}
		slices.Sort(items)
		return "{" + strings.Join(items, ",") + "}"
	case v.Text == x:
		return y
	case v.Text == y:
		return x
	}
	return v.Text
}

// needsLiveness reports whether TLC checks a formula on whole behaviours, and not on states and steps.
func (a *analysis) needsLiveness(e *element) bool {
	switch name, args, definition := a.operator(e), operands(e), a.meaning(a.applied(e)); {
	case e.number("level") < TemporalLevel:
		return false
	case e.tag != "OpApplNode":
		return a.needsLiveness(body(e))
	case name == "$ConjList" || name == `\land`:
		return slices.ContainsFunc(args, a.needsLiveness)
	case definition != nil && len(args) == 0:
		return a.needsLiveness(body(definition))
	default:
		return name != "[]" || args[0].number("level") == TemporalLevel
	}
}

// picks reports whether the result of e may depend on the order or the names of model values.
func (a *analysis) picks(e *element) bool {
	switch a.operator(e) {
	case "$UnboundedChoose", "ToString", "RandomElement":
		return true
	case "$BoundedChoose":
		bound := e.first("boundSymbols", "bound")
		return !a.holdsIntegers(bound.last()) && !a.calculatesWith(operands(e)[0], a.entry(bound.Children[0]))
	}
	return false
}

var arithmetic = []string{"<", ">", `\leq`, `\geq`, "+", "-", "*", `\div`, "%", ".."}

// calculatesWith reports whether e uses a bound variable as an operand of arithmetic, which makes it an integer.
func (a *analysis) calculatesWith(e, variable *element) bool {
	if slices.Contains(arithmetic, a.operator(e)) &&
		slices.ContainsFunc(operands(e), func(arg *element) bool { return a.applied(arg) == variable }) {
		return true
	}
	return slices.ContainsFunc(operands(e), func(arg *element) bool { return a.calculatesWith(arg, variable) })
}

// holdsIntegers reports whether e is evidently a set of integers.
func (a *analysis) holdsIntegers(e *element) bool {
	switch name, args, definition := a.operator(e), operands(e), a.meaning(a.applied(e)); {
	case name == "$SubsetOf":
		return a.holdsIntegers(e.first("boundSymbols", "bound").last())
	case name == `\` || name == `\intersect`:
		return a.holdsIntegers(args[0])
	case name == `\union`:
		return a.holdsIntegers(args[0]) && a.holdsIntegers(args[1])
	case definition != nil && len(definition.all("recursive")) == 0:
		return a.holdsIntegers(body(definition))
	default:
		return name == ".."
	}
}
