// Package smt translates the theorems of a TLA+ module into SMT-LIB queries. A proof is only
// as good as this package, so it knows few operators and refuses all others.
//
//	smt.go        the proof obligations of a module
//	subset.go     the supported operators
//	declare.go    the types of constants and variables
//	action.go     the steps of a proof
//	assign.go     how Init and actions give variables their values
//	defined.go    the conditions under which an expression has a value
//	expr.go       names, definitions and primes
//	operators.go  the meaning of each operator
//	value.go      symbolic values, with types.go and term.go
//	logic.go      symbols, quantifiers and equality
//	example.go    finite examples, with expand.go; no obligation is proved by them
//
// For Spec == Init /\ [][Next]_vars and the module's invariant Inv, the obligations are:
//
//	Init => Inv
//	Inv /\ A => Inv'      for each action A of Next, and for UNCHANGED vars
//	Inv => P              for THEOREM Spec => []P
//	Inv /\ A => [F]_v     for THEOREM Spec => [][F]_v
//
// # Why types are sound
//
// TLA+ is untyped, and the logic (UFLIA) is not. The translation gives each expression a type, such as
// "sequence of integers", and refuses a module in which types disagree. The expression really has a
// value of that type, because:
//
//   - A constant has the type that an ASSUME states.
//   - A variable has the type of the expression that Init or the action assigned to it. It is an
//     obligation that each variable is assigned, and is not read before that.
//   - It is an obligation that each function is applied inside its domain. All other operators are
//     total on operands of the right types.
//
// A state may therefore be represented by typed symbols, with any values outside the domains of its
// functions. Step "Inv" shows that the invariant is well defined for every such representation that
// satisfies its translation. The other steps show that the translation holds, and need not repeat that.
package smt

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"purgelab/traces/tlc/internal/sany"
)

// An inductive proof has one step for each TLA+ action, named after it. These constants name the
// other steps: the assumptions are well defined (only if they apply a function), the initial state
// satisfies the invariant, the invariant implies the theorems' state predicates, and a stuttering step
// preserves the invariant.
const (
	StepAssume  = "ASSUME"
	StepInit    = "Init"
	StepInv     = "Inv"
	StepStutter = "stuttering"
)

// Proof holds the proof obligations for the theorems of a TLA+ module. Its methods are safe for
// concurrent use.
type Proof struct {
	Theorems []string // the source text of the theorems
	Steps    []*Step

	mu          sync.Mutex // guards t, in which values declare their symbols on first use
	t           *translator
	module      *sany.Module
	now, next   state    // arbitrary states; the variables of next are not assigned
	assumptions string   // the formula of all ASSUMEs
	decls       []string // the declarations of the symbols in the obligations
}

// Step is one step of a proof: a premise, such as an action, with the goals that must follow from
// it.
type Step struct {
	Name  string // an action, or one of the Step constants
	Goals []Goal

	premise   string
	arguments []binding
	now, next state // next is nil unless the step is an action
}

// Goal is a named property that a proof step must establish, split into its conjuncts.
type Goal struct {
	Name      string
	Conjuncts []Conjunct
	// Given reports that each conjunct appears verbatim in the premise, so no solver is needed.
	Given bool
	// Fault is set if the goal is that a formula is well defined. It says what the step does if the
	// goal is false, such as "applies a function outside its domain".
	Fault string

	// premise, if set, replaces that of the step. The step's own formula cannot be assumed while it
	// is not known to be well defined.
	premise string
}

// Conjunct is one conjunct of a Goal, with its place in the TLA+ module.
type Conjunct struct {
	Line int
	Text string
	term string
}

type binding struct {
	name  string
	value value
	from  *sany.Expr // the set of a bound variable
}

// Translate converts the theorems of a TLA+ module into formulas for an SMT solver. If the solver
// shows that all the formulas are valid, the theorems hold by induction.
func Translate(m *sany.Module) (_ *Proof, err error) {
	defer recoverRefusal(&err)
	if len(m.Theorems) == 0 {
		refuse("the module has no THEOREM")
	}
	t := &translator{logic: logic{declared: map[string]bool{}}}
	p := &Proof{t: t, module: m}
	init, next, vars := specification(p.definition("Spec"))
	inv := predicate(p.definition("Inv"))
	var always, stepwise []*sany.Expr
	for _, theorem := range m.Theorems {
		p.Theorems = append(p.Theorems, theorem.Text)
		if claim := p.claim(theorem); expand(claim).Is("$SquareAct") {
			stepwise = append(stepwise, expand(claim))
		} else {
			always = append(always, predicate(claim))
		}
	}
	roots := slices.Concat(m.Assumptions, []*sany.Expr{p.definition("TypeOK"), init, next, vars, inv}, always)
	for _, claim := range stepwise {
		roots = append(roots, claim.Args...)
	}
	requireSubset(roots)

	p.declare()
	holds := terms(t.goals(inv, scope{now: p.now})...)
	p.Steps = append(p.Steps, p.initialStep(init, inv), p.invariantStep(holds, inv, always))
	stutter := action{name: StepStutter, scope: scope{now: p.now, next: p.next}, given: "true", formula: &sany.Expr{
		Op: &sany.Decl{Kind: sany.Builtin, Name: "UNCHANGED"}, Args: []*sany.Expr{vars}, Line: vars.Line,
	}}
	for _, a := range append(t.actions(action{formula: next, scope: stutter.scope, given: "true"}), stutter) {
		p.Steps = append(p.Steps, p.actionStep(a, holds, inv, stepwise))
	}
	p.decls = slices.Clone(t.decls)
	return p, nil
}

// definition returns an expression that refers to the module's definition of name, which must have no
// parameters.
func (p *Proof) definition(name string) *sany.Expr {
	d := p.module.Definitions[name]
	if d == nil || len(d.Params) > 0 {
		refuse("the module must define %s, without parameters", name)
	}
	return &sany.Expr{Op: d, Level: d.Body.Level, Line: d.Body.Line, Text: name}
}

func isName(e *sany.Expr) bool { return e.Op.Kind == sany.Definition && len(e.Args) == 0 }

// expand returns the body of the TLA+ definition that e names, repeatedly if that body is itself a
// name. Any other expression is returned unchanged.
func expand(e *sany.Expr) *sany.Expr {
	for isName(e) {
		e = e.Op.Body
	}
	return e
}

// conjuncts splits a formula at each /\, also inside definitions without parameters.
func conjuncts(e *sany.Expr) []*sany.Expr {
	if e = expand(e); !e.Is(`\land`, "$ConjList") {
		return []*sany.Expr{e}
	}
	var all []*sany.Expr
	for _, arg := range e.Args {
		all = append(all, conjuncts(arg)...)
	}
	return all
}

func predicate(e *sany.Expr) *sany.Expr {
	defer locate(e)
	if e.Level > 1 {
		refuse("%s must be a state predicate, without primes or temporal operators", e.Text)
	}
	return e
}

func specification(spec *sany.Expr) (init, next, vars *sany.Expr) {
	defer locate(spec)
	if e := expand(spec); e.Is(`\land`, "$ConjList") && len(e.Args) == 2 && e.Args[1].Is("[]") && e.Args[1].Args[0].Is("$SquareAct") {
		step := e.Args[1].Args[0]
		return predicate(e.Args[0]), step.Args[0], step.Args[1]
	}
	refuse(`Spec must have the form Init /\ [][Next]_vars`)
	return nil, nil, nil
}

// claim returns the formula X from a theorem of the form Spec => []X.
func (p *Proof) claim(theorem *sany.Expr) *sany.Expr {
	defer locate(theorem)
	if !theorem.Is("=>") || theorem.Args[0].Op != p.module.Definitions["Spec"] || !expand(theorem.Args[1]).Is("[]") {
		refuse("a THEOREM must have the form Spec => []P or Spec => [][A]_vars")
	}
	return expand(theorem.Args[1]).Args[0]
}

// goals returns one goal for each top-level conjunct of a property.
func (t *translator) goals(property *sany.Expr, s scope) []Goal {
	parts := []*sany.Expr{expand(property)}
	for slices.ContainsFunc(parts, func(e *sany.Expr) bool { return e.Is(`\land`, "$ConjList") }) {
		i := slices.IndexFunc(parts, func(e *sany.Expr) bool { return e.Is(`\land`, "$ConjList") })
		parts = slices.Replace(parts, i, i+1, parts[i].Args...)
	}
	goals := make([]Goal, len(parts))
	for i, part := range parts {
		if goals[i].Name = property.Text; isName(part) {
			goals[i].Name = part.Op.Name
		}
		for _, c := range conjuncts(part) {
			goals[i].Conjuncts = append(goals[i].Conjuncts, Conjunct{c.Line, c.Text, t.eval(c, s).bool()})
		}
	}
	return goals
}

func terms(goals ...Goal) []string {
	var all []string
	for _, g := range goals {
		for _, c := range g.Conjuncts {
			all = append(all, c.term)
		}
	}
	return all
}

// markGiven finds the formulas to prove (goals) that are trivially true, because each of their
// conjuncts is literally one of the assumptions in "premise". It sets Goal.Given on them, so that
// the SMT solver is not run for them.
func markGiven(goals []Goal, premise []string) []Goal {
	for i, g := range goals {
		goals[i].Given = !slices.ContainsFunc(terms(g), func(term string) bool { return !slices.Contains(premise, term) })
	}
	return goals
}

// Query returns an SMT-LIB query that is unsatisfiable exactly if property g follows from the
// assumptions of proof step s, such as the invariant and one action. If g is nil, the query is
// unsatisfiable exactly if those assumptions contradict each other.
func (p *Proof) Query(s *Step, g *Goal) string {
	if g == nil {
		return script(p.decls, s.premise)
	}
	return script(p.decls, cmp.Or(g.premise, s.premise), not(and(terms(*g)...)))
}

func script(decls []string, facts ...string) string {
	return "(set-logic UFLIA)\n" + strings.Join(decls, "\n") + "\n(assert " + and(facts...) + ")\n(check-sat)\n"
}
