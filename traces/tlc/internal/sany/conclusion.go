package sany

import (
	"slices"

	"purgelab/traces/tlc"
)

// Conclusion locates what a property demands once its conditions are met, such as B in A => B or in \A x \in S : B. A
// property is vacuous if TLC reaches none of its conclusions.
type Conclusion struct {
	tlc.Span
	// Premise says that the conclusion is temporal, so that Span locates its condition instead: P in P ~> Q or in P => <>Q.
	Premise bool

	conditional bool
	markable    bool // it may become conditional
}

// Conclusions returns those of a formula. conditional is false if the formula demands something in any case, or if its
// form does not show that it has conditions. The formula TRUE has no conclusion.
func (f *Formulas) Conclusions(c *Conjunct) (list []Conclusion, conditional bool) {
	for _, leaf := range c.Leaves() {
		list = append(list, f.conclusions(leaf.node, nil)...)
	}
	return list, allConditional(list)
}

func allConditional(list []Conclusion) bool {
	return !slices.ContainsFunc(list, func(c Conclusion) bool { return !c.conditional })
}

// conclusions returns those of e. open holds the definitions that enclose it.
func (f *Formulas) conclusions(e *element, open []*element) []Conclusion {
	of := func(conditional bool, parts ...*element) (list []Conclusion) {
		for _, part := range parts {
			for _, c := range f.conclusions(part, open) {
				c.conditional = c.conditional || conditional && c.markable
				list = append(list, c)
			}
		}
		return list
	}
	name, args, called, temporal := f.operator(e), operands(e), f.meaning(f.applied(e)), e.number("level") == TemporalLevel
	switch {
	case name == "TRUE":
		return nil
	case e.number("level") == 0 && (name == "FALSE" || name == "Assert" || name == "Print"):
		return []Conclusion{{}} // A => FALSE demands ~A in any case
	case e.tag == "LetInNode" || e.tag == "LabelNode":
		return of(false, body(e))
	case name == "$ConjList" || name == `\land` || name == "[]":
		return of(false, args...)
	case name == "$SquareAct":
		return of(false, args[0])
	case temporal && (name == "~>" || name == "=>") && args[0].number("level") == StateLevel:
		return []Conclusion{{Span: args[0].span(), Premise: true, conditional: true}}
	case name == "=>" || (name == "$DisjList" || name == `\lor`) && len(args) == 2 && f.operator(args[0]) == `\lnot`:
		return of(!temporal, args[1])
	case name == "$BoundedForall":
		return of(!temporal, args[0])
	case name == "$IfThenElse":
		return of(!temporal, args[1:]...)
	case called != nil && !slices.Contains(open, called):
		if inner := f.conclusions(body(called), append(open, called)); allConditional(inner) {
			return inner
		}
	}
	return []Conclusion{{Span: e.span(), markable: !temporal}}
}
