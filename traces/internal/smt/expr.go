package smt

import (
	"maps"

	"purgelab/traces/internal/sany"
)

// maxSteps limits the number of expressions that one translation evaluates. Definitions are expanded
// at each use, so the translation of even a short module can be exponentially large.
const maxSteps = 1_000_000

// translator converts TLA+ expressions to symbolic values for the SMT solver.
type translator struct {
	logic
	// now has the constants and variables, next the constants and primed variables.
	now, next map[*sany.Decl]value
	steps     int
}

// scope is the context in which a TLA+ expression is translated: the bound names, the value of
// EXCEPT's @, and whether the expression is primed.
type scope struct {
	// names binds parameters by substitution, as TLA+ does: an argument is primed if its use is.
	names  map[*sany.Decl]func(primed bool) value
	old    *value // the value of @ in an EXCEPT
	primed bool
}

func (s scope) bind(name *sany.Decl, v func(primed bool) value) scope {
	names := map[*sany.Decl]func(bool) value{}
	maps.Copy(names, s.names)
	names[name], s.names = v, names
	return s
}

func (s scope) with(name *sany.Decl, v value) scope {
	return s.bind(name, func(bool) value { return v })
}

// prime returns the context in which to translate a primed TLA+ expression e', whose variables refer
// to the next state. It keeps the bound names. It forgets @, the old value in [f EXCEPT ![x] = @ +
// 1], because that value belongs to the current state.
func (s scope) prime() scope { return scope{names: s.names, primed: true} }

// enter returns the scope in which to translate the body of the TLA+ operator that e calls. In that
// scope, the operator's parameters are bound to e's arguments.
func (t *translator) enter(e *sany.Expr, s scope) scope {
	inner := scope{names: s.names, primed: s.primed}
	for i, p := range e.Op.Params {
		inner = inner.bind(p, func(primed bool) value {
			if primed && !s.primed {
				return t.eval(e.Args[i], s.prime())
			}
			return t.eval(e.Args[i], s)
		})
	}
	return inner
}

func (t *translator) eval(e *sany.Expr, s scope) value {
	defer locate(e)
	t.count()
	switch e.Op.Kind {
	case sany.Number:
		return integer(e.Op.Name)
	case sany.String:
		return t.text(e.Op.Name)
	case sany.Parameter:
		return s.names[e.Op](s.primed)
	case sany.Definition:
		return t.eval(e.Op.Body, t.enter(e, s))
	case sany.Constant, sany.Variable:
		state := t.now
		if s.primed {
			state = t.next
		}
		v, ok := state[e.Op]
		if !ok {
			refuse("%s is used before an ASSUME or TypeOK gives its type", e.Op.Name)
		}
		return v
	case sany.Builtin:
		for _, group := range []func(operands) (value, bool){t.logical, t.arithmetic, t.sets, t.records, t.functions, t.sequences} {
			if v, ok := group(operands{t, e, s}); ok {
				return v
			}
		}
	}
	refuse("%s is not supported, in %s", e.Op.Name, e.Text)
	return value{}
}

func (t *translator) count() {
	if t.steps++; t.steps > maxSteps {
		refuse("the module expands to more than %d expressions", maxSteps)
	}
}

// locate adds the line number of expression e to a translation error that has none yet. Such errors
// are panics of type refusal, so locate must be deferred.
func locate(e *sany.Expr) {
	switch r := recover().(type) {
	case nil:
	case refusal:
		if r.line == 0 {
			r.line = e.Line
		}
		panic(r)
	default:
		panic(r)
	}
}

// operands holds the arguments of one application of a built-in TLA+ operator.
type operands struct {
	t *translator
	*sany.Expr
	scope scope
}

func (o operands) value(i int) value { return o.t.eval(o.Args[i], o.scope) }
func (o operands) bool(i int) string { return o.value(i).bool() }
func (o operands) int(i int) string  { return o.value(i).int() }
func (o operands) set(i int) value   { return o.value(i).is(kindSet) }

// terms returns one SMT term for each operand, which f computes from the operand's index.
func (o operands) terms(f func(int) string) []string {
	terms := make([]string, len(o.Args))
	for i := range terms {
		terms[i] = f(i)
	}
	return terms
}

// binder returns the set S of a construct that binds one variable, as in {x \in S : P}, and the
// body as a function of that variable.
func (o operands) binder() (value, func(value) value) {
	if len(o.Bounds) != 1 {
		refuse("only one bound variable is supported, in %s", o.Text)
	}
	b := o.Bounds[0]
	return o.t.eval(b.Set, o.scope).is(kindSet), func(x value) value { return o.t.eval(o.Args[0], o.scope.with(b.Name, x)) }
}

// forall returns the formula that a quantifier's body holds for all values of its bound variables,
// starting with variable i. If negate is set, the body is negated, which lets the caller express \E
// as ~\A~.
func (o operands) forall(i int, negate bool) string {
	if i == len(o.Bounds) {
		if negate {
			return not(o.bool(0))
		}
		return o.bool(0)
	}
	return o.t.all(o.t.eval(o.Bounds[i].Set, o.scope), func(x value) string {
		return operands{o.t, o.Expr, o.scope.with(o.Bounds[i].Name, x)}.forall(i+1, negate)
	})
}

// unchanged translates UNCHANGED e. It handles each element of a tuple separately, because the
// elements may have different types.
func (t *translator) unchanged(e *sany.Expr, s scope) string {
	t.count()
	switch {
	case e.Op.Kind == sany.Definition:
		return t.unchanged(e.Op.Body, t.enter(e, s))
	case e.Is("$Tuple"):
		return and(operands{t, e, s}.terms(func(i int) string { return t.unchanged(e.Args[i], s) })...)
	}
	return t.equal(t.eval(e, s.prime()), t.eval(e, s))
}
