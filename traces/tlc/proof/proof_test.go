package proof

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

const (
	specDir = "../../../spec"
	counter = "testdata/Counter.tla"
)

var (
	findTLC = sync.OnceValues(func() (tlc.Tool, error) { return tlc.Find(context.Background(), "../../../.tools", os.Stderr) })
	findZ3  = sync.OnceValues(func() (Z3, error) {
		cache, err := tlc.CacheDir()
		if err != nil {
			return Z3{}, err
		}
		return FindZ3(context.Background(), cache, os.Stderr)
	})
)

func tools(t *testing.T) (tlc.Tool, Z3) {
	t.Helper()
	tool, err := findTLC()
	require.NoError(t, err)
	z3, err := findZ3()
	require.NoError(t, err)
	return tool, z3
}

// edited writes a copy of a file with pairs of old and new text replaced.
func edited(t *testing.T, file string, edits ...string) string {
	t.Helper()
	raw, err := os.ReadFile(file)
	require.NoError(t, err)
	text := string(raw)
	for pair := range slices.Chunk(edits, 2) {
		require.Equal(t, 1, strings.Count(text, pair[0]), pair[0])
		text = strings.Replace(text, pair[0], pair[1], 1)
	}
	path := filepath.Join(t.TempDir(), filepath.Base(file))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o666))
	return path
}

func load(t *testing.T, file string) (*Module, Z3) {
	t.Helper()
	tool, z3 := tools(t)
	m, err := Load(t.Context(), tool, file)
	require.NoError(t, err)
	return m, z3
}

func problems(results []Result) (all []string) {
	for _, r := range results {
		if r.Verdict != tlc.Pass {
			all = append(all, r.Verdict.String()+": "+r.Problem)
		}
	}
	return all
}

func TestFailures(t *testing.T) {
	suite.Integration(t)
	const (
		nothing = "fail: contradictory premise: "
		from    = ", from a state that satisfies Inv"
		applies = " applies a function outside its domain"
		outside = "fail: Inv or a theorem" + applies + ", in a state that satisfies Inv"
	)
	for i, c := range []struct {
		name  string
		edits []string
		want  []string
	}{
		{"an action that is never enabled", []string{"n + k <= Limit", "n + k <= 0"}, []string{nothing + "Add is not possible in any state that satisfies Inv and the assumptions"}},
		{"a false assumption", []string{`Limit \in Nat`, `Limit \in Nat /\ Limit < 0`}, []string{
			nothing + "no state satisfies Init and the assumptions", nothing + "no state satisfies Inv and the assumptions",
			nothing + "Add is not possible in any state that satisfies Inv and the assumptions",
			nothing + "stuttering is not possible in any state that satisfies Inv and the assumptions",
		}},
		{"a wrong initial state", []string{"Init == n = 0", "Init == n = 1"}, []string{"fail: an initial state violates Below"}},
		{"a false theorem", []string{"past[i] < Limit", "past[i] < Limit - 1"}, []string{"fail: Inv does not imply Safe"}},
		{"a false step theorem", []string{"n' > n]", "n' > n + 1]"}, []string{"fail: Add violates n' > n + 1, from a state that satisfies Inv"}},
		{"a variable that stuttering may change", []string{"_<<n, past>>", "_n"}, []string{"fail: stuttering does not assign past'" + from}},
		{"a variable that an action leaves open", []string{` /\ past' = Append(past, n)`, ""}, []string{"fail: Add does not assign past'" + from}},
		{"a variable that one alternative leaves open", []string{"n' = n + k", `(n' = n + k \/ n = 5)`}, []string{"fail: Add does not assign n'" + from}},
		{"a variable that Init leaves open", []string{"Init == n = 0", "Init == TRUE"}, []string{"fail: Init does not assign n"}},
		{"a variable that is read too early", []string{"n + k <= Limit", "n' <= Limit"}, []string{"fail: Add reads n' before assigning it" + from}},
		{"a value outside the domain", []string{"Safe == ", `Safe == [i \in {1} |-> 0][2] \in Int /\ `}, []string{outside}},
		{"an element beyond the end", []string{"Safe == ", `Safe == past[1] \in Int /\ `}, []string{outside}},
		{"a subsequence beyond the end", []string{"Safe == ", `Safe == Len(SubSeq(past, 1, 2)) = 2 /\ `}, []string{outside}},
		{"an invariant outside the domain", []string{"Inv == ", `Inv == past[0] \in Int /\ `}, []string{outside}},
		{"an action outside the domain", []string{"Append(past, n)", "Append(past, past[1])"}, []string{"fail: Add" + applies + from}},
		{"an alternative that an earlier one hides", []string{"n' = n + k", `(n' \in Int \/ n' = past[0]) /\ n' = n + k`}, []string{"fail: Add" + applies + from}},
		{"a set of arguments outside the domain", []string{"{1, 2}", `{1, 2} \ {past[1]}`}, []string{"fail: Add" + applies + from}},
		{"a step theorem outside the domain", []string{"n' > n]", `past[1] \in Int]`}, []string{"fail: Add makes a theorem apply a function outside its domain" + from}},
		{"an assumption outside the domain", []string{`Limit \in Nat`, `Limit \in Nat /\ <<1>>[Limit] = 1`}, []string{"fail: ASSUME" + applies}},
		{"a bug in large states only", []string{"n + k <= Limit", `(n + k <= Limit \/ Len(past) > 1000)`}, []string{"fail: Add violates Below, from a state that satisfies Inv"}},
	} {
		if !suite.Exhaustive() && i > 0 {
			continue // each case starts Java
		}
		t.Run(c.name, func(t *testing.T) {
			m, z3 := load(t, edited(t, counter, c.edits...))
			results := m.Prove(t.Context(), z3, Options{Timeout: 5 * time.Minute})
			require.Equal(t, c.want, problems(results))
			require.Equal(t, tlc.Fail, Verdict(results))
		})
	}
}

func TestRefusals(t *testing.T) {
	suite.Integration(t)
	tool, _ := tools(t)
	for i, c := range []struct{ old, new, want string }{
		{"n <= Limit\n", "n <= CHOOSE x \\in Nat : TRUE\n", "line 11: CHOOSE is not supported, in CHOOSE x \\in Nat : TRUE"},
		{"n <= Limit\n", "n <= Limitt\n", "Unknown operator: `Limitt'"},
		{"n <= Limit\n", "n <= \n", "syntax error: "},
		{"n <= Limit\n", "n * n <= Limit\n", "* is not supported"},
		{"n <= Limit\n", "n # \"one\"\n", "line 11: found an integer where a string is needed"},
		{"n <= Limit\n", "n' <= Limit\n", "Inv must be a state predicate"},
		{"n <= Limit\n", "\\A s \\in SUBSET Nat : n \\in s\n", "cannot quantify over values that contain a set"},
		{"Below == n <= Limit", "RECURSIVE R(_)\nR(x) == R(x)\nBelow == R(n)", "RECURSIVE R is not supported"},
		{"n <= Limit\n", "\\A x \\in {} : CASE x -> x\n", "line 11: CASE is not supported"},
		{"n <= Limit\n", "\\A x : x = x\n", `\A without a set is not supported`},
		{"n <= Limit\n", "n \\in {x + 1 : x \\in Nat}\n", `{e : x \in S} is not supported`},
		{"n <= Limit\n", "bound:: n <= Limit\n", "a label is not supported"},
		{"n <= Limit\n", "TypeOK!1\n", "a subexpression selected with ! is not supported"},
		{"n <= Limit\n", "LET N == INSTANCE Naturals IN \\A x \\in N!Nat : x = 7\n", "INSTANCE is not supported"},
		{"n <= Limit\n", "LET Twice(F(_)) == F(F(n)) IN Twice(LAMBDA x : x) = n\n", "the operator parameter F is not supported"},
		{"n <= Limit\n", "LET f[x \\in Nat] == f[x] IN f[0] = 0\n", "a recursive function is not supported"},
		{"n <= Limit\n", "\"\xe8\" = \"\xe9\"\n", "a string that is not UTF-8 is not supported"},
		{"n <= Limit\n", "[a |-> <<{1}>>] \\notin {[a |-> <<{TRUE}>>]}\n", "found an integer where a Boolean is needed"},
		{"n <= Limit\n", "[[a |-> 1] EXCEPT " + strings.Repeat("!.a = @ + @, ", 40) + "!.a = @].a = 0\n", "a formula expands to more than"},
		{"Seq(Nat)", "Seq({})", "does not give the type of past"},
		{"Sequences\n", "Sequences, Mine\n", "importing Mine is not supported: a proved module must be self-contained"},
		{"Sequences\n", "Sequences, FiniteSets\nASSUME Cardinality({}) = 0\n", "Cardinality of module FiniteSets is not supported"},
		{` /\ past \in Seq(Nat)`, "", `TypeOK must have a conjunct past \in S`},
		{"_<<n, past>>", `_<<n, past>> /\ WF_n(Next)`, "Spec must have the form"},
		{"Spec => []Safe", "Spec => <>Safe", "line 14: a THEOREM must have the form"},
		{"Spec => []Safe", "Init => []Safe", "line 14: a THEOREM must have the form"},
		{"THEOREM Spec => []Safe\nTHEOREM Rises == Spec => [][n' > n]_n\n", "", "the module has no THEOREM"},
		{"Inv ==", "Invariant ==", "the module must define Inv"},
		{"---- MODULE Counter ----", "", "no line of the form ---- MODULE"},
	} {
		if !suite.Exhaustive() && i > 0 {
			continue
		}
		_, err := Load(t.Context(), tool, edited(t, counter, c.old, c.new))
		require.ErrorIs(t, err, ErrInput, c.new)
		require.ErrorContains(t, err, c.want)
	}
}

// Each of these modules has a false theorem, which a translation that trusts its types would prove.
func TestFalseTheorems(t *testing.T) {
	tool, z3 := tools(t)
	for i, c := range []struct{ name, want string }{
		{"InheritedVariable", "inheriting the declaration of now from module RealTime is not supported"},
		{"Submodule", "line 13: a second module in the file is not supported"},
		{"NestedFieldTypo", "line 9: found a record with the fields generation where gen are needed"},
		{"LocalInstance", "line 2: INSTANCE is not supported"},
		{"NamedInstance", "line 2: INSTANCE is not supported"},
		{"StringIsInt", "found a string where an integer is needed"},
		{"BoolIsInt", "found a Boolean where an integer is needed"},
		{"ConstantInTypeOK", `an ASSUME must have a conjunct C \in S`},
		{"OpenVariable", "fail: Next does not assign y'"},
		{"SelfReference", "fail: Next reads x' before assigning it"},
	} {
		if !suite.Exhaustive() && i > 0 {
			continue
		}
		m, err := Load(t.Context(), tool, "testdata/false/"+c.name+".tla")
		if err != nil {
			require.ErrorIs(t, err, ErrInput)
			require.ErrorContains(t, err, c.want)
			continue
		}
		require.Contains(t, strings.Join(problems(m.Prove(t.Context(), z3, Options{})), "\n"), c.want)
	}
}

// The standard modules declare only one variable, but a user's Java may find other modules.
func TestInheritance(t *testing.T) {
	suite.Integration(t)
	tool, _ := tools(t)
	library := t.TempDir()
	tool.Jar += string(os.PathListSeparator) + library
	for body, want := range map[string]string{
		"CONSTANT C":           "inheriting the declaration of C from module Base",
		"CONSTANT F(_)":        "inheriting the declaration of F from module Base",
		"EXTENDS RealTime":     "inheriting the declaration of now from module RealTime",
		"ASSUME FALSE":         "inheriting an assumption or theorem from module Base",
		"AXIOM Named == FALSE": "inheriting an assumption or theorem from module Base",
		"THEOREM FALSE":        "inheriting an assumption or theorem from module Base",
		"EXTENDS TLC\nF == 1":  "",
	} {
		text := "---- MODULE Base ----\n" + body + "\n====\n"
		require.NoError(t, os.WriteFile(filepath.Join(library, "Base.tla"), []byte(text), 0o666))
		_, err := Load(t.Context(), tool, edited(t, counter, "Sequences\n", "Sequences, Base\n"))
		if want == "" {
			require.NoError(t, err, "unused definitions are harmless")
			continue
		}
		require.ErrorIs(t, err, ErrInput, body)
		require.ErrorContains(t, err, want)
	}
}

// The order of evaluation guards an application, and strings keep their characters.
func TestWellDefined(t *testing.T) {
	suite.Integration(t)
	m, z3 := load(t, edited(t, counter,
		"Safe == ", `Safe == "é" # "è" /\ (past = <<>> \/ past[1] >= 0) /\ [past EXCEPT ![0] = past[0]] = past /\ `,
		"n' = n + k", "(IF n >= 0 THEN n' = n + k ELSE FALSE)",
		`Limit \in Nat`, `Limit > 0 /\ Limit \in Nat /\ <<1>>[1] = 1`))
	require.Empty(t, problems(m.Prove(t.Context(), z3, Options{})))
}

func script(t *testing.T, name, body string) string {
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\n"+body+"\n"), 0o777))
	return path
}

// A solver that crashes, gives up, rejects a command or always says "unsat" proves nothing.
func TestBrokenSolvers(t *testing.T) {
	m, z3 := load(t, counter)
	require.Equal(t, tlc.Pass, Verdict(m.Prove(t.Context(), z3, Options{})))
	for body, want := range map[string]tlc.Verdict{
		"exit 1":                              tlc.Undecided,
		"echo unknown":                        tlc.Undecided,
		`echo '(error "line 2")'; echo unsat`: tlc.Undecided,
		"echo unsat":                          tlc.Fail,
	} {
		for _, r := range m.Prove(t.Context(), Z3{Path: script(t, "z3", body)}, Options{}) {
			require.Equal(t, want, r.Verdict, body)
		}
	}
	results := m.Prove(t.Context(), Z3{Path: script(t, "z3", "exec sleep 60")}, Options{Timeout: 20 * time.Millisecond})
	require.Equal(t, tlc.Undecided, Verdict(results))
	require.Contains(t, results[0].Problem, "no answer within 20ms")
	require.Equal(t, tlc.Undecided, Verdict(nil))
}
