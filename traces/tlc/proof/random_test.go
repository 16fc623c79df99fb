package proof

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
	"purgelab/traces/tlc/internal/smt"
)

var (
	randomCount = flag.Int("random", 3000, "random specifications on which to compare the prover with TLC")
	randomSeed  = flag.Uint64("random-seed", 1, "the seed of the first random specification")
)

// batchSize is the number of specifications in one file, which share a start of SANY and of TLC.
const batchSize = 100

// Whatever Z3 proves of a random specification, TLC can neither violate nor fail to evaluate. TLC
// stops at an open variable, at a function outside its domain and at most wrong types.
func TestRandomSpecifications(t *testing.T) {
	suite.Integration(t)
	count := *randomCount
	if !suite.Exhaustive() {
		count = 40
	}
	results := make([]string, count)
	t.Run("batches", func(t *testing.T) {
		for first := 0; first < count; first += batchSize {
			t.Run(strconv.Itoa(first), func(t *testing.T) {
				t.Parallel()
				b := newBatch(t, *randomSeed+uint64(first), min(batchSize, count-first))
				var proved []int
				for i := range b.texts {
					if results[first+i] = b.prove(i); results[first+i] == "proved" {
						proved = append(proved, i)
					}
				}
				if i, problem := b.violation(proved); problem != "" {
					t.Fatalf("Z3 proves a specification that TLC rejects (-random 1 -random-seed %d): %s\n%s", b.seed+uint64(i), problem, b.texts[i])
				}
			})
		}
	})
	outcomes := map[string]int{}
	for _, outcome := range results {
		outcomes[outcome]++
	}
	t.Log(outcomes)
	for _, outcome := range []string{"proved", "not proved", "refused"} {
		require.GreaterOrEqual(t, outcomes[outcome], count/20, outcome)
	}
}

// TLC rejects each kind of specification that the prover must not prove.
func TestRandomComparisonCanFail(t *testing.T) {
	suite.Integration(t)
	const right = `Init0 == pc = 0 /\ n = 0 /\ b = TRUE /\ w = "a" /\ s = {} /\ r = 0 /\ rs = {} /\ q = <<>> /\ f = <<>>
Next0 == pc' = 1 /\ n' = 1 /\ UNCHANGED <<b, w, s, r, rs, q, f>>
Claim0 == [](n < 2)
`
	for edit, want := range map[[2]string]string{
		{"", ""}:                               "",
		{"n < 2", "n < 1"}:                     "violated",
		{"[](n < 2)", "[][n' = n]_n"}:          "violated",
		{"n < 2", "q[1] = q[1]"}:               "domain",
		{"n < 2", `n # "a"`}:                   "equality",
		{"n' = 1 /\\ UNCH", "UNCH"}:            "not completely specified",
		{"n' = 1", `n' = IF n' THEN 1 ELSE 0`}: "undefined",
	} {
		b := &batch{T: t, dir: t.TempDir(), texts: []string{strings.Replace(right, edit[0], edit[1], 1)}}
		b.write()
		_, problem := b.violation([]int{0})
		require.Contains(t, problem, want)
		require.Equal(t, want == "", problem == "", problem)
	}
}

// batch is a module with several specifications. The names of each end in its index.
type batch struct {
	*testing.T
	seed   uint64
	dir    string
	texts  []string
	module *sany.Module
}

func newBatch(t *testing.T, seed uint64, size int) *batch {
	b := &batch{T: t, seed: seed, dir: t.TempDir()}
	for i := range size {
		g := generator{Rand: rand.New(rand.NewPCG(seed+uint64(i), 0))}
		b.texts = append(b.texts, g.specification(strconv.Itoa(i)))
	}
	tool, _ := tools(t)
	var err error
	b.module, err = sany.Parse(t.Context(), tool, b.write())
	require.NoError(t, err)
	return b
}

func (b *batch) write() string {
	path := filepath.Join(b.dir, "Random.tla")
	require.NoError(b, os.WriteFile(path, []byte("---- MODULE Random ----\n"+randomHeader+strings.Join(b.texts, "")+"====\n"), 0o666))
	return path
}

// prove reports whether specification i is "proved", "not proved" or "refused".
func (b *batch) prove(i int) string {
	one := *b.module
	one.Theorems, one.Definitions = one.Theorems[i:i+1], map[string]*sany.Decl{"TypeOK": one.Definitions["TypeOK"]}
	for _, name := range []string{"Spec", "Inv"} {
		one.Definitions[name] = b.module.Definitions[name+strconv.Itoa(i)]
	}
	p, err := smt.Translate(&one)
	if err != nil {
		require.ErrorIs(b, err, smt.ErrUnsupported)
		require.NotContains(b, err.Error(), "$", "one of SANY's own names")
		return "refused"
	}
	_, z3 := tools(b.T)
	// The actions fail most often, and a failure ends the proof.
	for _, step := range slices.Backward(p.Steps) {
		for _, goal := range step.Goals {
			if goal.Given {
				continue
			}
			answer, _, err := z3.solve(b.Context(), p.Query(step, &goal), []string{"rlimit=300000"})
			require.NoError(b, err)
			if answer != unsat {
				return "not proved"
			}
		}
	}
	return "proved"
}

// violation checks some of the specifications with TLC, for three steps each. It returns one that TLC
// rejects, with the reason.
func (b *batch) violation(which []int) (int, string) {
	if len(which) == 0 {
		return 0, ""
	}
	var init, next, always, stepwise strings.Builder
	for _, i := range which {
		fmt.Fprintf(&init, "  \\/ which = %d /\\ Init%[1]d\n", i)
		fmt.Fprintf(&next, "  \\/ which = %d /\\ Next%[1]d\n", i)
		_, claim, _ := strings.Cut(b.texts[i], fmt.Sprintf("Claim%d == []", i))
		if claim, _, _ = strings.Cut(claim, "\n"); claim[0] == '[' {
			// TLC evaluates F before the subscript of [F]_v, but F matters only if v changes.
			cut := strings.LastIndex(claim, "]_")
			fmt.Fprintf(&stepwise, "  /\\ which = %d /\\ ~(UNCHANGED %s) => %s\n", i, claim[cut+2:], claim[1:cut])
		} else {
			fmt.Fprintf(&always, "  /\\ which = %d => %s\n", i, claim)
		}
	}
	module := fmt.Sprintf(`---- MODULE Check ----
EXTENDS Random
VARIABLE which
Init ==
%sAny ==
%sAlways ==
  /\ TRUE
%sStep ==
  /\ TRUE
%sNext == pc < 3 /\ which' = which /\ Any
Stepwise == [][Step]_vars
====
`, &init, &next, &always, &stepwise)
	const config = "INIT Init\nNEXT Next\nINVARIANT Always\nPROPERTY Stepwise\nCONSTANT K = {1, 3}\n"
	require.NoError(b, os.WriteFile(filepath.Join(b.dir, "Check.tla"), []byte(module), 0o666))
	require.NoError(b, os.WriteFile(filepath.Join(b.dir, "Check.cfg"), []byte(config), 0o666))
	tool, _ := tools(b.T)
	res, err := tlc.Run(b.Context(), tool, tlc.Options{Dir: b.dir, Module: "Check.tla", Config: "Check.cfg", Short: true, Deadlock: true})
	require.NoError(b, err)
	switch {
	case res.Verdict == tlc.Pass:
		return 0, ""
	case len(which) == 1:
		return which[0], res.Reason
	}
	if i, problem := b.violation(which[:len(which)/2]); problem != "" {
		return i, problem
	}
	i, problem := b.violation(which[len(which)/2:])
	require.NotEmpty(b, problem, "only the whole batch fails: %s", res.Reason)
	return i, problem
}
