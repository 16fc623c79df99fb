package guards

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// failure describes a fake check for tests. The check fails if a mutation removes the given text
// from the TLA+ module.
type failure struct {
	kind Kind
	text string
}

// toy returns an Asker for a TLA+ module with five guards, and the guards. The Asker has one fake
// check for each of words.
func toy(t *testing.T, cache string, others map[string]string, words ...failure) (*Asker, []Guard) {
	root := t.TempDir()
	for _, d := range []string{"spec", traceModules, samples, filepath.Join("traces", "replay", "testdata"), ".tools"} {
		require.NoError(t, os.MkdirAll(filepath.Join(root, d), 0o777))
	}
	path, text := filepath.Join("spec", "Toy.tla"), "EXTENDS More\nA ==\n    /\\ one\n    /\\ two\n    /\\ three\n    /\\ four\n    /\\ five\n    /\\ x' = 1\n"
	require.NoError(t, os.WriteFile(filepath.Join(root, path), []byte(text), 0o666))
	a := &Asker{root: root, texts: map[string]string{"Toy": text}, paths: map[string]string{"Toy": path}}
	maps.Copy(a.texts, others)
	var checks []check
	for _, w := range words {
		checks = append(checks, check{name: "check of " + w.text, kind: w.kind, modules: []string{"Toy"},
			run: func(_ context.Context, s *workspace) (string, error) {
				got, err := os.ReadFile(s.in(path))
				if err != nil || strings.Contains(string(got), w.text) {
					return "", err
				}
				return w.text + " is not there", nil
			}})
	}
	require.NoError(t, a.open(cache, checks))
	t.Cleanup(func() { require.NoError(t, a.Close()) })
	of, err := a.Guards()
	require.NoError(t, err)
	require.Len(t, of["Toy"], 5)
	return a, of["Toy"]
}

// asked tests the mutations of list and returns each check that ran, with its mutation.
func asked(t *testing.T, a *Asker, list []Guard, all bool) (out []string) {
	for i := range a.checks {
		c := &a.checks[i]
		run := c.run
		c.run = func(ctx context.Context, w *workspace) (string, error) {
			got, err := os.ReadFile(w.in(a.paths["Toy"]))
			require.NoError(t, err)
			changed := "nothing"
			for _, g := range list {
				if !strings.Contains(string(got), g.Text) {
					changed = g.Text
				}
			}
			out = append(out, c.name+": "+changed)
			return run(ctx, w)
		}
		defer func() { c.run = run }()
	}
	require.NoError(t, a.Walk(context.Background(), [][]Guard{list}, all, 1, func(*Guard, Answer) {}))
	return out
}

// Checks run until one detects a mutation, and that check then runs on the unmutated specification.
// Cached results are not computed again.
func TestWalk(t *testing.T) {
	cache := t.TempDir()
	words := []failure{{Tie, "three"}, {Model, "two"}}
	a, list := toy(t, cache, nil, words...)
	want := []string{"check of three: one", "check of three: two", "check of three: three", "check of three: nothing"}
	require.Equal(t, want, asked(t, a, list, false))
	require.Empty(t, asked(t, a, list, false))

	b, list := toy(t, cache, nil, words...)
	require.Empty(t, asked(t, b, list, false), "answers are kept")
	require.Equal(t, []string{"check of two: one", "check of two: two", "check of two: nothing", "check of three: four", "check of two: four", "check of three: five", "check of two: five"}, asked(t, b, list, true))
	require.Contains(t, b.Page(map[string][]Guard{"Toy": list}), "| Toy | 5 | 5 | 1 | 1 | 0 | 3 |")
	require.Contains(t, b.Page(map[string][]Guard{"Toy": list}), "| Toy | A | `three` | dropped | check of three: three is not there |")
	slices.Reverse(list)
	require.Empty(t, asked(t, b, list, false), "one is known to be noticed")
	x, y := b.Answer(&list[4]), b.Answer(&list[3])
	require.True(t, x.Unnoticed())
	require.False(t, y.Unnoticed())
}

// A cached result is valid until an input of the check changes.
func TestAnswersHold(t *testing.T) {
	cache := t.TempDir()
	a, list := toy(t, cache, nil, failure{Tie, "one"})
	require.NotEmpty(t, asked(t, a, list, false))
	a, list = toy(t, cache, map[string]string{"Other": "A == TRUE\n"}, failure{Tie, "one"})
	require.Empty(t, asked(t, a, list, false))
	a, list = toy(t, cache, map[string]string{"More": "A == TRUE\n"}, failure{Tie, "one"})
	require.NotEmpty(t, asked(t, a, list, false))
}

// After the inputs of the checks change, the check that last detected a mutation runs first.
func TestWhoNoticedIsAskedAgain(t *testing.T) {
	cache := t.TempDir()
	a, list := toy(t, cache, nil, failure{Tie, "five"}, failure{Tie, "three"})
	require.Len(t, asked(t, a, list, false), 4+3+1)
	a, list = toy(t, cache, map[string]string{"More": "A == TRUE\n"}, failure{Tie, "five"}, failure{Tie, "three"})
	require.Equal(t, []string{"check of three: three", "check of three: nothing"}, asked(t, a, list, false))
}

// A check runs on a whole batch of mutations before the next check starts.
func TestTiesInTurn(t *testing.T) {
	a, list := toy(t, t.TempDir(), nil, failure{Tie, "five"}, failure{Tie, "two"})
	require.Equal(t, []string{"check of five: one", "check of five: two", "check of five: three", "check of five: four", "check of two: one", "check of two: two", "check of two: nothing"}, asked(t, a, list, false))
}

// If the checks against traces and Go code do not apply, or detect nothing in the first batch of
// mutations, the TLC models run on all mutations.
func TestModelsComeLast(t *testing.T) {
	a, list := toy(t, t.TempDir(), nil, failure{Tie, "five"}, failure{Model, "two"})
	require.Equal(t, []string{"check of five: one", "check of five: two", "check of five: three", "check of five: four", "check of two: one", "check of two: two", "check of two: nothing"}, asked(t, a, list, false))
	a, list = toy(t, t.TempDir(), nil, failure{Model, "x'"})
	require.Len(t, asked(t, a, list, false), 5)

	a, list = toy(t, t.TempDir(), nil, failure{Tie, "x'"})
	require.Len(t, asked(t, a, list, false), 5, "where there are no models ties are asked for all")

	a, list = toy(t, t.TempDir(), nil, failure{Tie, "one"}, failure{Model, "x'"})
	a.checks[0].applies = func(g *Guard) bool { return g.Text == "one" }
	require.Len(t, asked(t, a, list, false), 5, "most are not what a tie can notice")

	a, list = toy(t, t.TempDir(), nil, failure{Model, "x'"}, failure{Model, "one"})
	a.checks[1].applies = func(g *Guard) bool { return g.Text != "two" }
	require.Equal(t, "check of x': two", asked(t, a, list, false)[0], "whom the fewest can notice")
}

// A check that also fails on the unmutated specification does not count as detecting a mutation.
func TestCheckThatFailsWithoutAMutation(t *testing.T) {
	a, list := toy(t, t.TempDir(), nil, failure{Model, "six"})
	err := a.Walk(context.Background(), [][]Guard{list}, false, 1, func(*Guard, Answer) {})
	require.ErrorContains(t, err, "check of six: fails without a mutation: six is not there")
	require.Zero(t, a.Answer(&list[0]).Asked, "once it is mended it is asked again")
}

// Without a cache, the stored mutation report selects the first check to run, but its results are
// not trusted.
func TestPageIsAHint(t *testing.T) {
	a, list := toy(t, t.TempDir(), nil, failure{Tie, "one"}, failure{Model, "five"})
	a.rows = parseRows("| module | definition | guard | mutation | detected by |\n|---|---|---|---|---|\n" +
		"| Toy | A | `four` | dropped | check of five: it failed |\n| Toy | A | `five` | dropped | check of five: it failed |\n")
	require.Equal(t, []string{"check of five: four", "check of five: five", "check of five: nothing"}, asked(t, a, list, false))
}

// The report keeps the rows of mutations that were not tried again, unless their guard or their checks have changed.
func TestPageDropsOutdatedRows(t *testing.T) {
	a, list := toy(t, t.TempDir(), nil, failure{Tie, "one"}, failure{Model, "five"})
	const (
		detected   = "| Toy | A | `five` | dropped | check of five: it failed |\n"
		undetected = "| Toy | A | `four` | dropped | none of 1; not run: 1 |\n"
		outdated   = "| Toy | A | `gone` | dropped | check of five: it failed |\n" +
			"| Toy | A | `one` | dropped | removed check: it failed |\n" +
			"| Toy | A | `two` | dropped | none of 7 |\n"
		header = "| module | definition | guard | mutation | detected by |\n|---|---|---|---|---|\n"
	)
	a.rows = parseRows(header + detected + undetected + outdated)
	require.Equal(t, parseRows(header+detected+undetected), parseRows(a.Page(map[string][]Guard{"Toy": list})))
}

// A mutation that TLC cannot evaluate is neither detected nor undetected.
func TestSenseless(t *testing.T) {
	a, list := toy(t, t.TempDir(), nil, failure{Tie, "one"})
	a.checks[0].run = func(context.Context, *workspace) (string, error) { return unevaluable, nil }
	require.Len(t, asked(t, a, list[:1], false), 1)
	x := a.Answer(&list[0])
	require.Equal(t, Answer{Asked: 1, Senseless: 1}, x)
	require.False(t, x.Unnoticed())
	require.Contains(t, a.Page(map[string][]Guard{"Toy": list}), "| Toy | 5 | 1 | 0 | 0 | 1 | 0 |")
}

// A check that timed out counts as not run.
func TestLate(t *testing.T) {
	a, list := toy(t, t.TempDir(), nil, failure{Model, "one"})
	run := a.checks[0].run
	a.checks[0].run = func(context.Context, *workspace) (string, error) { return "", errTimeout }
	require.Len(t, asked(t, a, list[:1], false), 1)
	require.Equal(t, Answer{Left: 1}, a.Answer(&list[0]))
	a.checks[0].run = run
	require.Equal(t, []string{"check of one: one", "check of one: nothing"}, asked(t, a, list[:1], false))
	require.Equal(t, Answer{Kind: Model, By: "check of one", Says: "one is not there", Asked: 1}, a.Answer(&list[0]))
}
