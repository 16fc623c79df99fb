package smt

import (
	"slices"

	"purgelab/traces/tlc/internal/sany"
)

// declare creates the symbols of the constants and variables, and translates the assumptions.
//
// The type of x comes from the first conjunct x \in S or x \subseteq S: in an ASSUME for a constant,
// and in TypeOK for a variable. TypeOK is not assumed to hold.
func (p *Proof) declare() {
	t := p.t
	p.now, p.next = state{}, state{}
	// The conjuncts that give types come first, because the others depend on them.
	var typing, others []*sany.Expr
	for _, e := range p.module.Assumptions {
		for _, c := range conjuncts(e) {
			if p.declareBy(c, sany.Constant) {
				typing = append(typing, c)
			} else {
				others = append(others, c)
			}
		}
	}
	p.requireDeclared(p.module.Constants, "an ASSUME")
	defined := &definedness{t: t}
	p.assumptions = "true"
	for _, c := range slices.Concat(typing, others) {
		defined.require(c, scope{now: p.now}, p.assumptions)
		p.assumptions = and(p.assumptions, t.eval(c, scope{now: p.now}).bool())
	}
	if goals := defined.goals("true"); len(goals) > 0 {
		p.Steps = append(p.Steps, &Step{Name: StepAssume, premise: "true", Goals: goals})
	}

	for _, c := range conjuncts(p.definition("TypeOK")) {
		p.declareBy(c, sany.Variable)
	}
	p.requireDeclared(p.module.Variables, "TypeOK")
}

// declareBy reports whether c gives the type of a new constant or variable, and declares it if so.
func (p *Proof) declareBy(c *sany.Expr, kind sany.Kind) bool {
	defer locate(c)
	if !c.Is(`\in`, `\subseteq`) {
		return false
	}
	d := c.Args[0].Op
	if _, known := p.now[d]; known || d.Kind != kind {
		return false
	}
	t := p.t.eval(c.Args[1], scope{now: p.now}).is(kindSet).typ
	if c.Is(`\in`) {
		t = t.key
	}
	if !t.complete() {
		refuse("%s does not give the type of %s, because it has an empty set or sequence", c.Text, d.Name)
	}
	p.now = p.now.with(d, p.t.arbitrary(t, d.Name, nil))
	if p.next[d] = p.now[d]; kind == sany.Variable {
		p.next[d] = slot{p.t.arbitrary(t, d.Name+"'", nil), "false"}
	}
	return true
}

func (p *Proof) requireDeclared(all []*sany.Decl, where string) {
	for _, d := range all {
		if _, ok := p.now[d]; !ok {
			refuse(`%s must have a conjunct %s \in S or %[2]s \subseteq S`, where, d.Name)
		}
	}
}
