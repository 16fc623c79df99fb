package smt

import (
	"maps"

	"purgelab/traces/tlc/internal/sany"
)

// maxSteps limits the number of expressions that one translation evaluates. Definitions are expanded
// at each use, so the translation of even a short module can be exponentially large.
const maxSteps = 1_000_000

// translator converts TLA+ expressions to symbolic values for the SMT solver.
type translator struct {
	logic
	steps int
}

// state holds the constants and variables. It is never modified, because sets and functions read it
// long after their creation.
type state map[*sany.Decl]slot

// slot is a constant or variable of a state that Init or an action may still be filling in.
type slot struct {
	value
	// assigned is the formula under which the variable has a value. Otherwise value is unconstrained.
	assigned string
}

func (s state) with(d *sany.Decl, v value) state {
	s = maps.Clone(s)
	s[d] = slot{v, "true"}
	return s
}

// scope is the context in which a TLA+ expression is translated.
type scope struct {
	now, next state // next is nil outside actions
	names     map[*sany.Decl]argument
	old       *value // the value of @ in an EXCEPT
	primed    bool
}

// argument is what a name is bound to: the value of a bound variable, or else the expression that was
// passed for a parameter, with the scope of that call.
type argument struct {
	value value
	expr  *sany.Expr
	scope scope
}

func (s scope) bind(name *sany.Decl, a argument) scope {
	names := map[*sany.Decl]argument{}
	maps.Copy(names, s.names)
	names[name], s.names = a, names
	return s
}

func (s scope) with(name *sany.Decl, v value) scope { return s.bind(name, argument{value: v}) }

// prime returns the context in which to translate a primed TLA+ expression e', whose variables refer
// to the next state. It keeps the bound names. It forgets @, the old value in [f EXCEPT ![x] = @ +
// 1], because that value belongs to the current state.
func (s scope) prime() scope {
	if s.primed || s.next == nil {
		refuse("a prime is not allowed here")
	}
	s.primed, s.old = true, nil
	return s
}

// slot returns a constant or variable, from the next state if s is primed.
func (s scope) slot(d *sany.Decl) slot {
	from := s.now
	if s.primed {
		from = s.next
	}
	v, ok := from[d]
	if !ok {
		refuse("%s is used before an ASSUME or TypeOK gives its type", d.Name)
	}
	return v
}

// resolve follows definitions, parameters and primes to the expression that e stands for, and returns
// it with its scope. Parameters are bound by substitution, as in TLA+: an argument is primed if its
// use is.
func (t *translator) resolve(e *sany.Expr, s scope) (*sany.Expr, scope) {
	for {
		t.count()
		switch a := s.names[e.Op]; {
		case e.Op.Kind == sany.Definition:
			caller := s
			for i, p := range e.Op.Params {
				s = s.bind(p, argument{expr: e.Args[i], scope: caller})
			}
			e, s.old = e.Op.Body, nil
		case a.expr != nil:
			a.scope.now, a.scope.next = s.now, s.next // variables may have been assigned since the call
			if s.primed && !a.scope.primed {
				a.scope = a.scope.prime()
			}
			e, s = a.expr, a.scope
		case e.Is("'"):
			e, s = e.Args[0], s.prime()
		default:
			return e, s
		}
	}
}

func (t *translator) eval(e *sany.Expr, s scope) value {
	defer locate(e)
	e, s = t.resolve(e, s)
	defer locate(e)
	switch e.Op.Kind {
	case sany.Number:
		return integer(e.Op.Name)
	case sany.String:
		return t.text(e.Op.Name)
	case sany.Parameter:
		return s.names[e.Op].value
	case sany.Constant, sany.Variable:
		return s.slot(e.Op).value
	}
	for _, group := range []func(operands) (value, bool){t.logical, t.arithmetic, t.sets, t.records, t.functions, t.sequences} {
		if v, ok := group(operands{t, e, s}); ok {
			return v
		}
	}
	refuseOperator(e)
	return value{}
}

func (t *translator) count() {
	t.steps++
	if t.steps > maxSteps {
		refuse("the module expands to more than %d expressions", maxSteps)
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
		refuse("a function of several arguments is not supported, in %s", o.Text)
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
	if e, s = t.resolve(e, s); e.Is("$Tuple") {
		return and(operands{t, e, s}.terms(func(i int) string { return t.unchanged(e.Args[i], s) })...)
	}
	return t.equal(t.eval(e, s.prime()), t.eval(e, s))
}
