package sany

import (
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// Branch is an expression that TLC may skip while it evaluates the enclosing one: a case of an IF or
// CASE, a conjunct, a disjunct, the body of a quantifier, LET definition or LAMBDA, or an argument of a
// user's operator.
type Branch struct {
	Span tlc.Span
	// Digest identifies the syntax tree and the construct that holds it. Comments, layout and
	// parentheses do not affect it.
	Digest [sha256.Size]byte

	shape [sha256.Size]byte // the same, without the contents of inner
	inner []*Branch
}

// Changed returns the innermost branches of b that differ from the earlier version old, which may be nil.
// They do not overlap. If TLC has evaluated each of them, it has evaluated every changed expression.
// A branch that comes from old, or from one of the others, counts as a whole.
func (b *Branch) Changed(old *Branch, others ...*Branch) []tlc.Span {
	known := map[[sha256.Size]byte]bool{}
	pending := slices.Clone(others)
	if old != nil {
		pending = append(pending, old)
	}
	for ; len(pending) > 0; pending = append(pending[1:], pending[0].inner...) {
		known[pending[0].Digest] = true
	}
	return b.changed(old, known)
}

// changed does not look into a branch that has only moved, which is one with a known digest.
func (b *Branch) changed(old *Branch, known map[[sha256.Size]byte]bool) []tlc.Span {
	switch {
	case old == nil && known[b.Digest]:
		return []tlc.Span{b.Span}
	case old == nil:
		old = &Branch{}
	case b.Digest == old.Digest:
		return nil
	}
	is, was := b.inner, old.inner
	for len(is) > 0 && len(was) > 0 && is[0].Digest == was[0].Digest {
		is, was = is[1:], was[1:]
	}
	for len(is) > 0 && len(was) > 0 && is[len(is)-1].Digest == was[len(was)-1].Digest {
		is, was = is[:len(is)-1], was[:len(was)-1]
	}
	if b.shape != old.shape {
		was = make([]*Branch, len(is))
	}
	var spans []tlc.Span
	for i := range is {
		spans = append(spans, is[i].changed(was[i], known)...)
	}
	if spans == nil {
		return []tlc.Span{b.Span}
	}
	return spans
}

// branch reads a part of unit u, and records the units that it uses. within names the enclosing construct.
func (o *outliner) branch(u *Unit, span tlc.Span, within string, tree ...*element) *Branch {
	h := sha256.New()
	r := branchReader{outliner: o, unit: u, branch: &Branch{Span: span}, shape: h}
	fmt.Fprintf(h, "%q", within)
	for _, e := range tree {
		r.read(e)
	}
	b := r.branch
	b.shape = [sha256.Size]byte(h.Sum(nil))
	for _, inner := range b.inner {
		h.Write(inner.Digest[:])
	}
	b.Digest = [sha256.Size]byte(h.Sum(nil))
	return b
}

// branchReader splits SANY's XML of a branch into its shape and its inner branches.
type branchReader struct {
	*outliner
	unit   *Unit
	branch *Branch
	shape  io.Writer
	lazy   map[*element]string // the elements that start inner branches, with the construct that holds each
}

func (r *branchReader) read(e *element) {
	switch {
	case e.tag == "location" || e.tag == "level" || e.tag == "leibniz": // the last two depend on other units
	case r.lazy[e] != "":
		fmt.Fprint(r.shape, "_")
		r.branch.inner = append(r.branch.inner, r.outliner.branch(r.unit, e.span(), r.lazy[e], e))
	case e.tag == "AtNode": // its children repeat the enclosing EXCEPT
		fmt.Fprint(r.shape, "@")
	case strings.HasSuffix(e.tag, "Ref") && r.entry(e).name() == "LAMBDA":
		r.read(r.entry(e))
	case strings.HasSuffix(e.tag, "Ref"):
		fmt.Fprintf(r.shape, "%q", r.entry(e).name())
		for _, used := range r.resolve(r.entry(e)) {
			r.unit.Uses[used] = true
			fmt.Fprintf(r.shape, "%q", used.Body.Module)
		}
	default:
		r.markBranches(e)
		fmt.Fprintf(r.shape, "(%s %q", e.tag, e.Text)
		for _, child := range e.Children {
			if e.tag == "opDefs" { // the definitions of a LET belong to the unit
				child = r.entry(child)
			}
			r.read(child)
		}
		fmt.Fprint(r.shape, ")")
	}
}

// markBranches adds to r.lazy the parts of e that TLC may skip.
func (r *branchReader) markBranches(e *element) {
	within, parts := r.operator(e), e.first("operands").Children
	switch {
	case e.tag == "UserDefinedOpKind":
		within, parts = e.tag, e.first("body").Children
	case e.tag == "Subst":
		if r.operator(e.last()) == r.entry(e.Children[0]).name() { // it may be implicit, and have no text
			return
		}
		within, parts = e.tag, e.Children[1:]
	case e.tag != "OpApplNode" || e.number("level") == TemporalLevel:
		return
	case within == "$IfThenElse":
		parts = parts[1:]
	case within == "$Case":
		parts = nil
		for _, arm := range e.all("operands", "OpApplNode", "operands") {
			parts = append(parts, arm.Children...)
		}
	case slices.Contains([]string{"$ConjList", "$DisjList", `\land`, `\lor`, "=>"}, within):
	case len(e.all("boundSymbols")) > 0:
	case len(r.resolve(r.entry(e.first("operator").last()))) == 0: // a standard operator evaluates all operands
		return
	}
	if r.lazy == nil {
		r.lazy = map[*element]string{}
	}
	for _, part := range parts {
		if r.evaluable(part) {
			r.lazy[part] = within
		}
	}
}

// evaluable reports whether e is an expression in the unit's text, to which TLC gives a value. It
// excludes @, which SANY locates at the enclosing clause.
func (r *branchReader) evaluable(e *element) bool {
	switch {
	case !r.unit.Body.Contains(e.span()):
		return false
	case e.tag == "StringNode":
		return e.first("StringValue").Text != "$Other"
	case e.tag == "OpApplNode" && strings.HasSuffix(r.operator(e), "RecursiveFcnSpec"): // f[x \in S] == ...
		return false
	}
	return slices.Contains([]string{"OpApplNode", "LetInNode", "NumeralNode", "LabelNode"}, e.tag) && e.number("level") < TemporalLevel
}
