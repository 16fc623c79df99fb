package proof

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
	"purgelab/traces/tlc/internal/smt"
)

var proveMutants = flag.Bool("mutants", false, "prove every mutant of the specification's actions")

// survivorsFile lists the mutants that are not refuted, after a heading. Each group of them is followed by an indented
// explanation.
const survivorsFile = "testdata/survivors.txt"

// mutant replaces one expression in a definition that Next uses.
type mutant struct {
	name string
	in   *sany.Decl
	at   *sany.Expr
	with sany.Expr
}

// Z3 refutes every mutant of an action, except those that survivorsFile explains. Outside the nightly
// suite and without -mutants, the test only checks that the listed mutants exist.
func TestMutants(t *testing.T) {
	suite.Integration(t)
	tool, _ := tools(t)
	explained := readSurvivors(t)
	// Without its last attempt the solver always ends, with the same answer on every machine.
	defer func(all []attempt) { goalAttempts = all }(goalAttempts)
	goalAttempts = goalAttempts[:len(goalAttempts)-1]
	for _, file := range Files() {
		t.Run(file, func(t *testing.T) {
			module, err := sany.Parse(t.Context(), tool, filepath.Join(specDir, file))
			require.NoError(t, err)
			all, outcomes := mutants(module), map[string]int{}
			for _, name := range explained {
				exists := slices.ContainsFunc(all, func(m mutant) bool { return m.name == name })
				require.True(t, exists || !strings.HasPrefix(name, module.Name+"!"), "no such mutant: %s", name)
			}
			if !*proveMutants && !suite.Exhaustive() {
				return
			}
			for _, m := range all {
				outcome := m.prove(t, module)
				outcomes[outcome]++
				if listed := slices.Contains(explained, m.name); listed != (outcome == "proved" || outcome == "undecided") {
					t.Errorf("%s: %s", outcome, m.name)
				}
			}
			t.Log(outcomes)
		})
	}
}

func readSurvivors(t *testing.T) (names []string) {
	text, err := os.ReadFile(survivorsFile)
	require.NoError(t, err)
	for _, group := range strings.Split(strings.TrimSpace(string(text)), "\n\n")[1:] {
		list, _, explained := strings.Cut(group, "\n    ")
		require.True(t, explained, "no explanation: %s", group)
		names = append(names, strings.Split(list, "\n")...)
	}
	return names
}

// prove reports whether the mutant is "proved", "refuted", "undecided" or "ill-typed". It proves only
// the steps that the mutant can affect.
func (m mutant) prove(t *testing.T, module *sany.Module) string {
	original := *m.at
	*m.at = m.with
	p, err := smt.Translate(module)
	defer func() { *m.at = original }()
	if err != nil {
		require.ErrorIs(t, err, smt.ErrUnsupported)
		return "ill-typed"
	}
	claims := []*sany.Expr{module.Definitions["Inv"].Body, module.Definitions["Init"].Body}
	for _, theorem := range module.Theorems {
		claims = append(claims, theorem.Args[1])
	}
	everywhere := slices.Contains(definitions(claims...), m.in) || m.in.Name == "Ops"
	_, z3 := tools(t)
	outcome := "proved"
	for _, step := range p.Steps {
		action := module.Definitions[step.Name]
		if !everywhere && (action == nil || action != m.in && !slices.Contains(definitions(action.Body), m.in)) {
			continue
		}
		switch (&Module{proof: p}).proveStep(t.Context(), z3, step, *bugTimeout).Verdict {
		case tlc.Fail:
			return "refuted"
		case tlc.Undecided:
			outcome = "undecided"
		}
	}
	return outcome
}

// walk visits e and its subexpressions, without following definitions.
func walk(e *sany.Expr, visit func(*sany.Expr)) {
	visit(e)
	for _, b := range e.Bounds {
		walk(b.Set, visit)
	}
	for _, arg := range e.Args {
		walk(arg, visit)
	}
}

// definitions returns the definitions that the expressions use, directly or not.
func definitions(roots ...*sany.Expr) (found []*sany.Decl) {
	var visit func(e *sany.Expr)
	visit = func(e *sany.Expr) {
		if e.Op.Kind == sany.Definition && !slices.Contains(found, e.Op) {
			found = append(found, e.Op)
			walk(e.Op.Body, visit)
		}
	}
	for _, e := range roots {
		walk(e, visit)
	}
	return found
}

// mutants returns the mutants of all definitions that Next uses.
func mutants(module *sany.Module) (all []mutant) {
	for _, d := range definitions(module.Definitions["Next"].Body) {
		walk(d.Body, func(e *sany.Expr) {
			mutate(e, func(at *sany.Expr, with sany.Expr, change string) {
				name := fmt.Sprintf("%s!%s: %s", module.Name, d.Name, change)
				for slices.ContainsFunc(all, func(m mutant) bool { return m.name == name }) {
					name += " (again)"
				}
				all = append(all, mutant{name, d, at, with})
			})
		})
	}
	return all
}

// text returns the source of e. SANY places an @ at the whole update that contains it.
func text(e *sany.Expr) string {
	if e.Is("@") {
		return "@"
	}
	return e.Text
}

// mutate calls add for each mutation of the operator of e. None merely strengthens a guard, which cannot
// break a safety property.
func mutate(e *sany.Expr, add func(at *sany.Expr, with sany.Expr, change string)) {
	builtin := func(name string, args ...*sany.Expr) sany.Expr {
		return sany.Expr{Op: &sany.Decl{Kind: sany.Builtin, Name: name}, Args: args, Level: e.Level, Line: e.Line, Text: e.Text}
	}
	only := func(i int) { add(e, *e.Args[i], fmt.Sprintf("%s  becomes  %s", e.Text, text(e.Args[i]))) }
	switch {
	case e.Is(`\land`, "$ConjList"):
		for _, arg := range e.Args {
			if arg.Level < 2 && !arg.Is(`\land`) {
				add(arg, builtin("TRUE"), "without  "+arg.Text)
			}
		}
	case e.Is("=") && e.Args[0].Is("'"):
		add(e, builtin("UNCHANGED", e.Args[0].Args[0]), "leaves "+e.Args[0].Args[0].Text+" unchanged")
	case e.Is("<"):
		add(e, builtin(`\leq`, e.Args...), "<= in  "+e.Text)
	case e.Is(">"):
		add(e, builtin(`\geq`, e.Args...), ">= in  "+e.Text)
	case e.Is("+", "-", `\union`, `\`):
		only(0)
	case e.Is("$IfThenElse"):
		only(1)
		only(2)
	case e.Is("$Except") && len(e.Args) > 2:
		for i := 1; i < len(e.Args); i++ {
			add(e, builtin("$Except", slices.Delete(slices.Clone(e.Args), i, i+1)...), "without  "+e.Args[i].Text)
		}
	case e.Op.Kind == sany.Definition && len(e.Args) == 2:
		for i, arg := range e.Args {
			if other := e.Args[1-i]; other.Text != arg.Text {
				add(arg, *other, fmt.Sprintf("%s for %s in  %s", other.Text, arg.Text, e.Text))
			}
		}
	}
}
