package proof

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// randomHeader declares what all random specifications share.
const randomHeader = `EXTENDS Integers, Sequences
CONSTANT K
ASSUME K \subseteq 0 .. 3 /\ 1 \in K
VARIABLES pc, n, b, w, s, r, rs, q, f
vars == <<pc, n, b, w, s, r, rs, q, f>>
Record == [k : Int, id : [on : BOOLEAN]]
TypeOK == /\ pc \in Nat /\ n \in Int /\ b \in BOOLEAN /\ w \in {"a", "b", "c"} /\ s \subseteq Int /\ r \in Record
          /\ rs \subseteq Record /\ q \in Seq(Int) /\ f \in [K -> Seq(Int)]
Id(x) == x
Rises(x) == x' > x
Becomes(x, y) == x' = y
`

// variables gives each variable's type: Integer, Boolean, Word, Set of integers, Record, Table (a set of
// records), seQuence of integers, and Function from integers to sequences.
var variables = []struct {
	name string
	typ  byte
}{{"n", 'I'}, {"b", 'B'}, {"w", 'W'}, {"s", 'S'}, {"r", 'R'}, {"rs", 'T'}, {"q", 'Q'}, {"f", 'F'}}

// grammar lists the forms of each type. %X is an expression of type X. $X is one in which the bound
// variable #, of type Y, may occur; the form then starts with "Y:". In ^X, @ may occur with type X.
var grammar = map[byte][]string{
	'I': {
		"%I + %I", "%I - %I", "-%I", "Len(%Q)", "%Q[%I]", "Append(%Q, %I)[1]", "%R.k", `I:[# \in %S |-> $I][%I]`,
		`I:LET # == %I IN $I`, `I:LET Op#(#) == $I IN Op#(%I)`,
	},
	'B': {
		`%B /\ %B`, `%B \/ %B`, "~%B", "%B => %B", "%B <=> %B", "%I < %I", "%I <= %I", "%I > %I", "%I >= %I", "%R.id.on",
		"%I = %I", "%I /= %I", "%B = %B", "%W = %W", "%S = %S", "%R = %R", "%T = %T", "%Q = %Q", "%F = %F",
		`%I \in %S`, `%I \notin %S`, `%R \in %T`, `%R \notin %T`, `%S \subseteq %S`, `%T \subseteq %T`, `%S \in SUBSET %S`,
		`%I \in Nat`, `%I \in Int`, `%B \in BOOLEAN`, `%Q \in Seq(%S)`, `%F \in [%S -> Seq(Nat)]`, `%Q \in {%Q, %Q}`, `%S \in {%S, {}}`,
		`I:\A # \in %S : $B`, `I:\E # \in %S : $B`, `R:\A # \in %T : $B`, `R:\E # \in %T : $B`, `B:\A # \in BOOLEAN : $B`,
		`I:\A # \in DOMAIN q : q[#] > $I`, `I:\E # \in %S : # \in DOMAIN f /\ f[#] = $Q`,
	},
	'W': {"%W"},
	'S': {
		"{%I}", "{%I, %I}", "%I .. %I", `%S \cup %S`, `%S \cap %S`, `%S \ %S`, "DOMAIN %Q", "DOMAIN %F", `I:{# \in %S : $B}`,
	},
	'R': {"[k |-> %I, id |-> [on |-> %B]]", "[%R EXCEPT !.k = ^I]", "[%R EXCEPT !.id.on = ^B, !.k = ^I]"},
	'T': {"{%R}", `%T \cup {%R}`, `%T \ %T`, "[k : %S, id : [on : {%B}]]", `R:{# \in %T : $B}`},
	'Q': {"<<%I>>", "<<%I, %I>>", "Append(%Q, %I)", "SubSeq(%Q, %I, %I)", "%F[%I]", "[%Q EXCEPT ![%I] = ^I]"},
	'F': {`I:[# \in %S |-> $Q]`, `I:[# \in K |-> $Q]`, "[%F EXCEPT ![%I] = ^Q]", "[%F EXCEPT ![%I][%I] = ^I]"},
}

var literals = map[byte][]string{
	'I': {"0", "1", "1", "2", "3", "(-1)"},
	'B': {"TRUE", "FALSE"},
	'W': {`"a"`, `"b"`},
	'S': {"{}", "{1}", "{0, 2}", "(1 .. 2)"},
	'R': {"[k |-> 0, id |-> [on |-> TRUE]]", "[k |-> 1, id |-> [on |-> FALSE]]"},
	'T': {"{}", "{[k |-> 0, id |-> [on |-> TRUE]]}"},
	'Q': {"<<>>", "<<1>>", "<<2, 0>>"},
	'F': {`[key \in K |-> <<>>]`, `[key \in 0 .. 2 |-> <<key>>]`},
}

// beyond lists forms just outside the supported subset: wrong types, and unsupported operators.
var beyond = map[byte][]string{
	'I': {"%W", "%B", "%I * %I", `%I \div 2`, "Head(%Q)", `I:CHOOSE # \in %S : $B`, "CASE %B -> %I [] OTHER -> %I", "%R.key"},
	'B': {"%I", `I:\A # \in {%I} : # = %W`, `S:\A # \in SUBSET %S : $B`, `%R \in [k : Int]`},
	'W': {"%I"},
	'S': {"{%W}", `I:{$I : # \in %S}`, "UNION {%S}"},
	'R': {"[k |-> %I, id |-> [of |-> %B]]", "[k |-> %W, id |-> [on |-> %B]]", "[k |-> %I, id |-> [on |-> %I]]", "[%R EXCEPT !.key = %I]"},
	'T': {"{[k |-> 0, id |-> [of |-> TRUE]]}"},
	'Q': {`%Q \o %Q`, "Tail(%Q)", "<<%I, %B>>", `I:[# \in 1 .. 2 |-> $I]`},
	'F': {"<<%Q>>"},
}

// generator writes small random specifications.
type generator struct {
	*rand.Rand
	names  int
	strays bool // the specification may leave the supported subset
}

// scope lists the names of each type that an expression may use.
type scope map[byte][]string

func (s scope) with(typ byte, name string) scope {
	t := scope{}
	for typ, names := range s {
		for _, other := range names {
			if other != name {
				t[typ] = append(t[typ], other)
			}
		}
	}
	t[typ] = append(t[typ], name)
	return t
}

func (g *generator) pick(from ...string) string { return from[g.IntN(len(from))] }
func (g *generator) stray() bool                { return g.strays && g.IntN(12) == 0 }

// expr returns an expression of a type, nested at most depth levels deep.
func (g *generator) expr(typ byte, s scope, depth int) string {
	switch {
	case depth > 0 && g.stray():
		return g.fill(g.pick(beyond[typ]...), s, depth-1)
	case depth > 0 && g.IntN(10) == 0:
		return g.fill(strings.ReplaceAll(g.pick("IF %B THEN %X ELSE %X", "Id(%X)"), "X", string(typ)), s, depth-1)
	case depth > 0 && (typ == 'B' || g.IntN(3) > 0):
		return g.fill(g.pick(grammar[typ]...), s, depth-1)
	case len(s[typ]) > 0 && g.IntN(3) > 0:
		return g.pick(s[typ]...)
	}
	return g.pick(literals[typ]...)
}

// fill replaces the placeholders of a form.
func (g *generator) fill(form string, s scope, depth int) string {
	g.names++
	name, inner := fmt.Sprintf("v%d", g.names), s
	if form[1] == ':' {
		inner, form = s.with(form[0], name), form[2:]
	}
	var b strings.Builder
	for i := 0; i < len(form); i++ {
		switch c := form[i]; c {
		case '#':
			b.WriteString(name)
		case '%', '$', '^':
			i++
			b.WriteString(g.expr(form[i], map[byte]scope{'%': s, '$': inner, '^': s.with(form[i], "@")}[c], depth))
		default:
			b.WriteByte(c)
		}
	}
	return "(" + b.String() + ")"
}

// condition returns a formula that TLC evaluates as a value. It would explore each alternative of a
// bare \/ in an action, even those that an earlier one guards.
func (g *generator) condition(s scope) string { return "(" + g.expr('B', s, 2) + " = TRUE)" }

// assignment returns a formula that gives x, which may be primed, a value of a type.
func (g *generator) assignment(x string, typ byte, s scope) string {
	again := func() string { return g.assignment(x, typ, s) }
	if g.stray() {
		return g.pick("TRUE", "("+x+" = "+x+")", "("+g.condition(s)+" => "+again()+")", "("+again()+` \/ `+g.condition(s)+")")
	}
	switch c := g.IntN(14); {
	case c == 0:
		return fmt.Sprintf(`(%s \in {%s, %s})`, x, g.expr(typ, s, 1), g.expr(typ, s, 1))
	case c == 1:
		return fmt.Sprintf(`(%s \/ %s)`, again(), again())
	case c == 2:
		return fmt.Sprintf("(IF %s THEN %s ELSE %s)", g.condition(s), again(), again())
	case c == 3:
		g.names++
		name := fmt.Sprintf("v%d", g.names)
		return fmt.Sprintf(`(\E %s \in {1, %s} : %s)`, name, g.expr('I', s, 1), g.assignment(x, typ, s.with('I', name)))
	case c == 4 && typ == 'I':
		return fmt.Sprintf(`((%s => %s) /\ %s \in 0 .. 2)`, g.condition(s), again(), x)
	case c == 5 && strings.HasSuffix(x, "'"):
		return fmt.Sprintf("Becomes(%s, %s)", x[:len(x)-1], g.expr(typ, s, 1))
	}
	return fmt.Sprintf("(%s = %s)", x, g.expr(typ, s, g.IntN(3)))
}

// assignments assigns all variables in a random order, a few of them at random. It returns the
// conjunction, and s with the assigned variables.
func (g *generator) assignments(prime string, s scope) (string, scope) {
	var all []string
	for i, which := range g.Perm(len(variables)) {
		v := variables[which]
		switch {
		case i >= len(variables)-2 || g.IntN(8) == 0:
			all = append(all, g.assignment(v.name+prime, v.typ, s))
		case prime == "":
			all = append(all, v.name+" = "+g.pick(literals[v.typ]...))
		default:
			all = append(all, "UNCHANGED "+v.name)
		}
		s = s.with(v.typ, v.name+prime)
	}
	return strings.Join(all, ` /\ `), s
}

// specification returns the definitions Init, Next, Spec, Inv and Claim, each with a suffix, and the
// theorem Spec => Claim. A random invariant is rarely inductive, so most specifications take one step
// from a known state. Their claim is then about as likely to hold as not.
func (g *generator) specification(suffix string) string {
	g.strays = g.IntN(3) == 0
	init, now := g.assignments("", scope{'S': {"K"}})
	step, both := g.assignments("'", now)
	guard, inv := "pc = 0", `pc \in {0, 1} /\ (pc = 0 => Init#)`
	var claim string
	switch p := g.expr('B', now, 3); g.IntN(6) {
	case 0:
		guard, inv, claim = "pc >= 0", p, "[]"+p
		step += g.pick("", ` /\ `+p+"' = TRUE")
	case 1:
		inv, claim = inv+` /\ (pc = 1 => `+p+")", "[](pc = 1 => "+p+")"
	case 2:
		v := g.expr('I', now, 2)
		claim = "[][" + g.pick("", "~") + g.pick("Rises("+v+")", "UNCHANGED "+v, "(UNCHANGED <<n, s>>)") + "]_" + g.pick("vars", "<<n, q>>")
	default:
		claim = "[][" + g.pick("", "~") + g.expr('B', both, 3) + "]_vars"
	}
	return strings.ReplaceAll(fmt.Sprintf(`Init# == pc = 0 /\ %s
Next# == %s /\ pc' = pc + 1 /\ %s
Spec# == Init# /\ [][Next#]_vars
Inv# == %s
Claim# == %s
THEOREM Spec# => Claim#
`, init, guard, step, inv, claim), "#", suffix)
}
