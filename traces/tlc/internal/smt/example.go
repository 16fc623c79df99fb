package smt

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
)

// Bounds limit the values in the search for a counterexample, so that the search ends and its result
// can be printed.
type Bounds struct {
	Size  int  // the maximum size of each sequence and set
	Small bool // integers lie between -1 and Size, and a set may hold all of them
}

// Example is a counterexample to a proof obligation: a state, or a transition from that state, that
// satisfies the obligation's premise and violates its goal.
type Example struct {
	Violated                          Conjunct
	Constants, State, Arguments, Next []tlc.Binding
}

// Search looks for a bounded counterexample to a proof obligation. It uses two solver scripts. The
// first (Guess) looks for a candidate, and avoids quantifiers where it can, because they slow that
// search. The second (Check) verifies the candidate against the original formula, which is fast
// even with quantifiers.
type Search struct {
	finite  *finite
	decls   []string
	example func() Example
}

// Search prepares SMT queries that look for a small counterexample to a proof obligation: a case in
// which the premise of s holds but the property g does not. The bounds b limit the size of each set
// and sequence. Search fails if a value, such as a set of sets, cannot be limited in this way.
func (p *Proof) Search(s *Step, g *Goal, b Bounds) (_ *Search, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer recoverRefusal(&err)
	// The symbols of one search are dropped, so that the next one gives the same script.
	before := p.t.logic
	before.declared = maps.Clone(before.declared)
	defer func(steps int) { p.t.logic, p.t.steps = before, steps }(p.t.steps)

	premise, now, after := s.premise, s.now, s.next
	if g != nil && g.premise != "" { // the step has not been taken
		if premise, after = g.premise, nil; s.Name == StepInit {
			now = nil
		}
	}
	f := &finite{logic: &p.t.logic, Bounds: b, facts: []string{premise}}
	constants := f.bindings(named(p.module.Constants, p.now))
	state := f.bindings(named(p.module.Variables, now))
	arguments, next := f.bindings(s.arguments), f.bindings(named(p.module.Variables, after))
	violated := f.violation(g)
	return &Search{f, slices.Clone(f.decls), func() Example { return Example{violated(), constants(), state(), arguments(), next()} }}, nil
}

// Guess returns an SMT script that looks for a counterexample. If the script is satisfiable, the
// solver prints the candidate's values after the line "sat".
func (s *Search) Guess() string {
	facts := and(s.finite.facts...)
	if s.finite.Small {
		facts = expandQuantifiers(facts, -1, s.finite.Size)
	}
	var b strings.Builder
	b.WriteString(script(s.decls, facts))
	for _, term := range s.finite.terms {
		b.WriteString(call("eval", term, ":completion true") + "\n")
	}
	return b.String()
}

// Check takes the values that the SMT solver found for the query from s.Guess, and builds a
// candidate counterexample from them. It also returns a second SMT query, which is satisfiable if
// the candidate really violates the proof obligation.
func (s *Search) Check(values []string) (Example, string, error) {
	f := s.finite
	if len(values) != len(f.terms) {
		return Example{}, "", fmt.Errorf("the solver printed %d values instead of %d", len(values), len(f.terms))
	}
	f.output = values
	facts := slices.Clone(f.facts)
	for i, term := range f.terms {
		facts = append(facts, call("=", term, values[i]))
	}
	return s.example(), script(s.decls, facts...), nil
}

func named(decls []*sany.Decl, in state) []binding {
	var all []binding
	for _, d := range decls {
		if v, ok := in[d]; ok {
			all = append(all, binding{name: d.Name, value: v.value})
		}
	}
	return all
}

// finite collects SMT constraints that keep a counterexample small, for example by limiting the size
// of each set. A method that constrains a TLA+ value returns a callback. Once the solver has run,
// the callback decodes the concrete value that the solver chose.
type finite struct {
	*logic
	Bounds
	facts  []string
	terms  []string // to be evaluated in the solver's model
	output []string // their values
}

// ask returns a callback for the value of a term of type t in the solver's model.
func (f *finite) ask(t *typ, term string) func() string {
	if strings.Contains(term, "(forall ") { // the solver evaluates no quantifier, so a constant names the term
		name := f.fresh(t).term
		f.facts, term = append(f.facts, call("=", name, term)), name
	}
	i := len(f.terms)
	f.terms = append(f.terms, term)
	return func() string { return strings.NewReplacer("(", "", ")", "", " ", "").Replace(f.output[i]) }
}

// violation adds to the counterexample query the assertion that some conjunct of property g is false.
// Once the solver has run, the returned callback tells which conjunct that is. A nil g adds nothing.
func (f *finite) violation(g *Goal) func() Conjunct {
	if g == nil {
		return func() Conjunct { return Conjunct{} }
	}
	var flags []string
	var set []func() string
	for _, c := range g.Conjuncts {
		flag := f.symbol(f.newName(), nil, "Bool")
		flags, set = append(flags, flag), append(set, f.ask(typeBool, flag))
		f.facts = append(f.facts, implies(flag, not(c.term)))
	}
	f.facts = append(f.facts, or(flags...))
	return func() Conjunct {
		return g.Conjuncts[max(0, slices.IndexFunc(set, func(flag func() string) bool { return flag() == "true" }))]
	}
}

func (f *finite) bindings(all []binding) func() []tlc.Binding {
	var values []func() tlc.Value
	for _, b := range all {
		values = append(values, f.value(b.value, "true"))
	}
	return func() []tlc.Binding {
		var out []tlc.Binding
		for i, b := range all {
			out = append(out, tlc.Binding{Name: b.name, Value: values[i]()})
		}
		return out
	}
}

// value adds SMT constraints that keep the TLA+ value v small in a counterexample. Once the solver
// has run, the returned callback decodes the concrete value of v.
//
// The second parameter is an SMT formula, and the constraints apply only if it is true. If v is
// f[x], for example, the formula says that x is in the domain of f.
func (f *finite) value(v value, exists string) func() tlc.Value {
	switch v.kind {
	case kindRecord:
		var fields []func() tlc.Value
		for _, name := range v.names() {
			fields = append(fields, f.value(v.parts[name], exists))
		}
		return func() tlc.Value {
			out := tlc.Value{Shape: tlc.Record}
			for i, name := range v.names() {
				out.Keys, out.Items = append(out.Keys, tlc.Value{Text: name}), append(out.Items, fields[i]())
			}
			return out
		}
	case kindSet, kindFunction, kindSequence:
		return f.collection(v, exists)
	case kindInt:
		if f.Small {
			f.facts = append(f.facts, implies(exists, call("<=", "(- 1)", v.term, strconv.Itoa(f.Size))))
		}
	}
	result, known := f.ask(v.typ, v.term), f.strings
	return func() tlc.Value {
		text := result()
		if i, err := strconv.Atoi(text); v.kind == kindString && err == nil && i >= 0 && i < len(known) {
			text = strconv.Quote(known[i])
		} else if v.kind == kindString {
			text = strconv.Quote("string " + text) // a string that the module does not mention
		} else if v.kind == kindBool {
			text = strings.ToUpper(text)
		}
		return tlc.Value{Text: text}
	}
}

// candidates returns a short list of possible members for the set v, or for the domain of the
// function or sequence v. Allowing no other members keeps a counterexample finite and small.
func (f *finite) candidates(v value) (all []value) {
	if v.key == nil || v.kind != kindSet && v.item == nil {
		return nil
	}
	if v.kind != kindSequence && f.Small && v.key.kind == kindInt {
		for n := -1; n <= f.Size; n++ {
			all = append(all, number(n))
		}
		return all
	}
	for n := 1; n <= f.Size; n++ {
		if v.kind == kindSequence {
			all = append(all, number(n))
		} else {
			all = append(all, f.fresh(v.key))
		}
	}
	return all
}

// collection adds SMT constraints that limit the set, function or sequence v to a few elements, so
// that a counterexample stays small. Once the solver has run, the returned callback decodes the
// concrete value of v.
func (f *finite) collection(v value, exists string) func() tlc.Value {
	type entry struct {
		present   func() string
		key, item func() tlc.Value
	}
	candidates := f.candidates(v)
	entries := make([]entry, len(candidates))
	for i := range candidates {
		present := v.has(candidates[i])
		key := f.value(candidates[i], and(exists, present))
		if entries[i] = (entry{f.ask(typeBool, present), key, key}); v.kind != kindSet {
			entries[i].item = f.value(v.at(candidates[i]), and(exists, present))
		}
	}
	if v.kind == kindSequence {
		f.facts = append(f.facts, implies(exists, call("<=", "0", v.term, strconv.Itoa(f.Size))))
	} else {
		f.facts = append(f.facts, implies(exists, f.all(set(v.key, v.has), func(x value) string {
			var cases []string
			for _, c := range candidates {
				cases = append(cases, f.equal(x, c))
			}
			return or(cases...)
		})))
	}
	return func() tlc.Value {
		present := slices.DeleteFunc(slices.Clone(entries), func(e entry) bool { return e.present() != "true" })
		compare := func(a, b entry) int {
			x, y := a.key().String(), b.key().String()
			return cmp.Or(len(x)-len(y), strings.Compare(x, y))
		}
		slices.SortFunc(present, compare)
		out := tlc.Value{Shape: map[kind]tlc.Shape{kindSet: tlc.Set, kindFunction: tlc.Function, kindSequence: tlc.Tuple}[v.kind]}
		for _, e := range slices.CompactFunc(present, func(a, b entry) bool { return compare(a, b) == 0 }) {
			if out.Items = append(out.Items, e.item()); v.kind == kindFunction {
				out.Keys = append(out.Keys, e.key())
			}
		}
		return out
	}
}
