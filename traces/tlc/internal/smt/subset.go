package smt

import (
	"cmp"
	"slices"
	"strings"

	"purgelab/traces/tlc/internal/sany"
)

// supported lists the built-in operators that a module may use, by SANY's names. docs/spec.md gives
// the same list in TLA+.
var supported = []string{
	"TRUE", "FALSE", `\land`, "$ConjList", `\lor`, "$DisjList", `\lnot`, "=>", `\equiv`, "=", "/=",
	"$IfThenElse", "$BoundedForall", "$BoundedExists", "'", "UNCHANGED",
	"+", "-", "-.", "<", ">", `\leq`, `\geq`, "..", "Nat", "Int",
	"$SetEnumerate", "$SubsetOf", `\in`, `\notin`, `\subseteq`, `\union`, `\intersect`, `\`, "SUBSET", "BOOLEAN",
	"$RcdConstructor", "$RcdSelect", "$SetOfRcds", "$FcnConstructor", "$FcnApply", "$SetOfFcns", "DOMAIN",
	"$Except", "@", "$Pair", "$Seq", // a field with its value, and the path of an EXCEPT
	"$Tuple", "Len", "Append", "SubSeq", "Seq",
}

// spellings gives the user's words for the other operators to which SANY gives a name of its own.
var spellings = map[string]string{
	"$AngleAct":            "<<A>>_v",
	"$BoundedChoose":       "CHOOSE",
	"$CartesianProd":       `\X`,
	"$Case":                "CASE",
	"$NonRecursiveFcnSpec": `a definition of the form f[x \in S] == e`,
	"$Nop":                 "a subexpression selected with !",
	"$RecursiveFcnSpec":    "a recursive function",
	"$SetOfAll":            `{e : x \in S}`,
	"$SF":                  "SF_",
	"$SquareAct":           "[A]_v inside a formula",
	"$TemporalExists":      `\EE`,
	"$TemporalForall":      `\AA`,
	"$UnboundedChoose":     "CHOOSE",
	"$UnboundedExists":     `\E without a set`,
	"$UnboundedForall":     `\A without a set`,
	"$WF":                  "WF_",
}

// requireSubset refuses the first construct outside the supported subset in the given expressions or
// in a definition that they use, even if its value would never be needed.
func requireSubset(roots []*sany.Expr) {
	finished := map[*sany.Decl]bool{} // false while the definition's body is being visited
	var visit func(e *sany.Expr)
	visit = func(e *sany.Expr) {
		defer locate(e)
		switch done, seen := finished[e.Op]; {
		case e.Op.Kind == sany.Unknown || e.Op.Kind == sany.Builtin && !slices.Contains(supported, e.Op.Name):
			refuseOperator(e)
		case seen && !done:
			refuse("the recursive definition %s is not supported", e.Op.Name)
		case e.Op.Kind == sany.Definition && !seen:
			finished[e.Op] = false
			visit(e.Op.Body)
			finished[e.Op] = true
		}
		for _, b := range e.Bounds {
			visit(b.Set)
		}
		for _, arg := range e.Args {
			visit(arg)
		}
	}
	for _, e := range roots {
		visit(e)
	}
}

func refuseOperator(e *sany.Expr) {
	name := e.Op.Name
	if strings.HasPrefix(name, "$") {
		name = cmp.Or(spellings[name], "this syntax")
	}
	refuse("%s is not supported, in %s", name, e.Text)
}
