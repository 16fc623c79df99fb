package smt

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
)

// FindZ3 locates the z3 program. It is set by the external test package, which, unlike this one, may
// import package proof.
var FindZ3 func(*testing.T) string

var allStates = flag.Bool("all-states", false, "compare the successors of every state with TLC, not of a sample")

// instance is a module with values for its constants, and a bound on its states.
type instance struct {
	file      string
	constants map[string]string
	bound     string // TLC explores the successors of the states that satisfy it
	partial   bool   // some actions are never enabled
	perAction int    // how many of the states in which an action is enabled are compared
}

var instances = []instance{
	{"testdata/Operators.tla", map[string]string{"Keys": "{1, 2}"}, "steps <= 1", false, 1},
	{"../../../../spec/Purge.tla", map[string]string{"Gens": "{0, 1}"}, "Len(log) <= 2", false, 2},
	{"../../../../spec/PurgeInPlace.tla", map[string]string{"Numbers": "{1}"}, "Len(log) <= 2", false, 1},
	{"../../../../spec/DeleteRecords.tla", map[string]string{"Ids": "{0, 1}", "Parts": "{0}", "Servers": "{1}", "Offsets": "{0, 2}"}, "TRUE", false, 2},
	{"../../../../spec/DeleteRecords.tla", map[string]string{"Ids": "{0}", "Parts": "{0, 1}", "Servers": "{1, 2}", "Offsets": "{0}"}, "TRUE", true, 2},
}

// The translation allows exactly the initial states and the transitions that TLC generates. Z3
// considers every next state, not only those of the bounded instance.
func TestSameTransitionsAsTLC(t *testing.T) {
	suite.Integration(t)
	for i, in := range instances {
		if !suite.Exhaustive() && i > 0 {
			continue
		}
		t.Run(filepath.Base(in.file), func(t *testing.T) {
			c := newComparison(t, in)
			states := c.sample(in.perAction)
			if !suite.Exhaustive() {
				states = c.states[:1]
			}
			require.Empty(t, c.differences(states))
			t.Logf("compared the successors of %d of %d states", len(states), len(c.states))
		})
	}
}

// The comparison of the SMT translation with TLC detects a transition that only one of them allows.
func TestComparisonCanFail(t *testing.T) {
	suite.Integration(t)
	c := newComparison(t, instances[0])
	first := c.states[0]
	moves := c.moves[first]
	other := slices.IndexFunc(moves, func(m move) bool { return m.action != moves[0].action && m.to != moves[0].to })
	c.moves[first] = append(slices.Clone(moves[1:]), move{moves[0].action, moves[other].to})
	found := strings.Join(c.differences([]string{first}), "\n")
	require.Contains(t, found, "only the translation allows a step of "+moves[0].action)
	require.Contains(t, found, "only TLC allows "+moves[0].action)
}

type move struct{ action, to string }

// comparison holds TLC's state graph of a bounded module, to compare it with the module's SMT
// translation. States are records in TLC's notation.
type comparison struct {
	*testing.T
	instance
	proof   *Proof
	actions []action
	states  []string // that TLC has explored; the first is the initial state
	moves   map[string][]move
}

func findTLC(t *testing.T) tlc.Tool {
	tool, err := tlc.Find(t.Context(), "../../../../.tools", os.Stderr)
	require.NoError(t, err)
	return tool
}

func newComparison(t *testing.T, in instance) *comparison {
	tool := findTLC(t)
	module, err := sany.Parse(t.Context(), tool, in.file)
	require.NoError(t, err)
	c := &comparison{T: t, instance: in, moves: map[string][]move{}}
	c.proof, err = Translate(module)
	require.NoError(t, err)
	_, next, _ := specification(c.proof.definition("Spec"))
	c.actions = c.proof.t.actions(action{formula: next, scope: scope{now: c.proof.now, next: c.proof.next}, given: "true"})
	c.explore(tool)
	return c
}

// explore makes TLC print every transition of the instance, labelled with one of the actions into
// which the translator split Next. TLC also prints the transitions of Next itself, which reveals any
// that the split has lost.
func (c *comparison) explore(tool tlc.Tool) {
	var fields []string
	for _, v := range c.proof.module.Variables {
		fields = append(fields, v.Name+" |-> "+v.Name)
	}
	text := fmt.Sprintf("---- MODULE Explore ----\nEXTENDS %s, TLC\nState == [%s]\nBound == %s\n", c.proof.module.Name, strings.Join(fields, ", "), c.bound)
	text += "Print_(a) == PrintT(ToString(<<a, State, State'>>))\nSteps ==\n  \\/ Next /\\ Print_(\"Next\")\n"
	for _, a := range c.actions {
		text += "  \\/ "
		for _, b := range a.arguments {
			text += fmt.Sprintf(`\E %s \in %s : `, b.name, b.from.Text)
		}
		text += fmt.Sprintf("%s /\\ Print_(%q)\n", a.formula.Text, a.name)
	}
	config := "INIT Init\nNEXT Steps\nCONSTRAINT Bound\nCHECK_DEADLOCK FALSE\n"
	for name, v := range c.constants {
		config += fmt.Sprintf("CONSTANT %s = %s\n", name, v)
	}
	dir := c.TempDir()
	require.NoError(c, os.WriteFile(filepath.Join(dir, "Explore.tla"), []byte(text+"====\n"), 0o666))
	require.NoError(c, os.WriteFile(filepath.Join(dir, "Explore.cfg"), []byte(config), 0o666))
	res, err := tlc.Run(c.Context(), tool, tlc.Options{Dir: dir, Library: []string{filepath.Dir(c.file)}, Module: "Explore.tla", Config: "Explore.cfg", Short: true})
	require.NoError(c, err)
	require.Equal(c, tlc.Pass, res.Verdict, res.Reason)

	whole := map[string][]string{}
	for _, line := range res.Output {
		unquoted, err := strconv.Unquote(line)
		if err != nil {
			continue // a message of SANY
		}
		v := c.parse(unquoted)
		name, from, to := strings.Trim(v.Items[0].Text, `"`), v.Items[1].Sorted().String(), v.Items[2].Sorted().String()
		if len(whole[from])+len(c.moves[from]) == 0 {
			c.states = append(c.states, from)
		}
		if m := (move{name, to}); name == "Next" {
			whole[from] = append(whole[from], to)
		} else if !slices.Contains(c.moves[from], m) {
			c.moves[from] = append(c.moves[from], m)
		}
	}
	require.Len(c, c.states, int(res.Distinct), "every state has a successor")
	for from, all := range whole {
		for _, to := range all {
			require.True(c, slices.ContainsFunc(c.moves[from], func(m move) bool { return m.to == to }), "no action leads from %s to %s", from, to)
		}
	}
}

func (c *comparison) parse(text string) tlc.Value {
	v, err := tlc.ParseValue(text)
	require.NoError(c, err)
	return v
}

// sample returns the initial state and, for each action, n states in which it is enabled.
func (c *comparison) sample(n int) []string {
	if *allStates {
		return c.states
	}
	random := rand.New(rand.NewPCG(1, 2))
	chosen := c.states[:1:1]
	for _, a := range c.actions {
		enabled := slices.DeleteFunc(slices.Clone(c.states), func(s string) bool {
			return !slices.ContainsFunc(c.moves[s], func(m move) bool { return m.action == a.name })
		})
		require.True(c, len(enabled) > 0 || c.partial, "TLC never takes %s", a.name)
		random.Shuffle(len(enabled), func(i, j int) { enabled[i], enabled[j] = enabled[j], enabled[i] })
		chosen = append(chosen, enabled[:min(n, len(enabled))]...)
	}
	slices.Sort(chosen)
	return slices.Compact(chosen)
}

// literal converts a value of TLC to a symbolic value of the given type.
func (c *comparison) literal(v tlc.Value, of *typ) value {
	t := c.proof.t
	switch of.kind {
	case kindInt:
		n, err := strconv.Atoi(v.Text)
		require.NoError(c, err)
		return number(n)
	case kindBool:
		return boolean(strings.ToLower(v.Text))
	case kindString:
		return t.text(strings.Trim(v.Text, `"`))
	case kindRecord:
		return record(of.names(), func(name string) value {
			f, ok := v.Field(name)
			require.True(c, ok, "%s has no field %s", v, name)
			return c.literal(f, of.fields[name])
		})
	}
	var keys, items []value
	if low, high, ok := strings.Cut(v.Text, ".."); ok { // an interval
		return integers(func(x string) string {
			return call("<=", c.literal(tlc.Value{Text: low}, typeInt).term, x, c.literal(tlc.Value{Text: high}, typeInt).term)
		})
	}
	for i, item := range v.Items {
		switch {
		case of.kind == kindSet:
			keys = append(keys, c.literal(item, of.key))
			continue
		case v.Shape == tlc.Tuple: // also a function whose domain is 1 .. n
			keys = append(keys, number(i+1))
		default:
			keys = append(keys, c.literal(v.Keys[i], of.key))
		}
		items = append(items, c.literal(item, of.item))
	}
	out := value{typ: of, term: strconv.Itoa(len(keys)), has: func(x value) string {
		var cases []string
		for _, key := range keys {
			cases = append(cases, t.equal(x, key))
		}
		return or(cases...)
	}}
	if of.kind != kindSet {
		out.at = func(x value) value {
			result := zero(of.item)
			for i, key := range keys {
				result = ite(t.equal(x, key), items[i], result)
			}
			return result
		}
	}
	return out
}

// is returns a formula which states that the variables have their values in the given state.
func (c *comparison) is(variables state, text string) string {
	var each []string
	for _, d := range c.proof.module.Variables {
		v, _ := c.parse(text).Field(d.Name)
		each = append(each, c.proof.t.equal(variables[d].value, c.literal(v, variables[d].typ)))
	}
	return and(each...)
}

// query is an SMT formula with the answer that Z3 must give if the translation agrees with TLC.
type query struct{ formula, want, problem string }

// differences lists where the SMT translation and TLC disagree on the initial state or on the
// successors of the given states.
func (c *comparison) differences(states []string) (problems []string) {
	p, t := c.proof, c.proof.t
	defer func(now, next state) { p.now, p.next = now, next }(p.now, p.next)
	for _, d := range p.module.Constants {
		v := c.literal(c.parse(c.constants[d.Name]), p.now[d].typ)
		p.now, p.next = p.now.with(d, v), p.next.with(d, v)
	}
	init, next, _ := specification(p.definition("Spec"))
	first := p.initialStep(init, p.definition("TypeOK"))
	queries := []query{
		{and(first.premise, c.is(first.now, c.states[0])), "sat", "only TLC allows the initial state"},
		{and(first.premise, not(c.is(first.now, c.states[0]))), "unsat", "only the translation allows an initial state"},
	}
	for _, from := range states {
		t.steps = 0
		for _, d := range p.module.Variables {
			v, _ := c.parse(from).Field(d.Name)
			p.now = p.now.with(d, c.literal(v, p.now[d].typ))
		}
		for _, a := range t.actions(action{formula: next, scope: scope{now: p.now, next: p.next}, given: "true"}) {
			step := p.actionStep(a, nil, p.definition("TypeOK"), nil)
			var known []string
			for _, m := range c.moves[from] {
				if m.action == a.name {
					known = append(known, c.is(step.next, m.to))
					queries = append(queries, query{and(step.premise, known[len(known)-1]), "sat", fmt.Sprintf("only TLC allows %s from %s to %s", a.name, from, m.to)})
				}
			}
			queries = append(queries, query{and(step.premise, not(or(known...))), "unsat", fmt.Sprintf("only the translation allows a step of %s from %s", a.name, from)})
		}
		problems, queries = append(problems, c.ask(queries)...), nil
	}
	return problems
}

func (c *comparison) ask(queries []query) (problems []string) {
	var script strings.Builder
	script.WriteString("(set-logic UFLIA)\n" + strings.Join(c.proof.t.decls, "\n"))
	for _, q := range queries {
		fmt.Fprintf(&script, "\n(push) (assert %s) (check-sat) (pop)", q.formula)
	}
	cmd := exec.CommandContext(c.Context(), FindZ3(c.T), "-in", "rlimit=5000000")
	cmd.Stdin = strings.NewReader(script.String())
	out, err := cmd.CombinedOutput()
	require.NoError(c, err, "%.500s", out)
	answers := strings.Fields(string(out))
	require.Len(c, answers, len(queries))
	for i, q := range queries {
		if answers[i] != q.want {
			problems = append(problems, answers[i]+": "+q.problem)
		}
	}
	return problems
}
