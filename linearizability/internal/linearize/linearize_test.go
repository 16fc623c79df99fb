package linearize

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	_ "purgelab/internal/seeds" // make linearizability passes its flag to every package
	"purgelab/linearizability/verdict"
	"purgelab/model/search"
)

// counter is a test model of a counter: step n is legal only if the counter equals element n, and
// then increments the counter.
type counter []value

type value int64

func (v value) Hash(search.Key) uint64 { return uint64(v) }
func (v value) Clock() search.Clock    { return search.Clock{int64(v)} }
func (v value) String() string         { return fmt.Sprint(int64(v)) }

func (c counter) Initial() []search.State { return []search.State{value(0)} }

func (c counter) Apply(s search.State, step int32, out []search.State) []search.State {
	if s != c[step] {
		return out
	}
	return append(out, c[step]+1)
}

// concurrent is a problem in which all steps overlap.
func concurrent(c counter) *search.Problem {
	return &search.Problem{Model: c, Steps: slices.Repeat([]search.Step{{Call: 1, Return: 2, Hi: search.Unbounded}}, len(c))}
}

func TestOutcomeNamesTheChecker(t *testing.T) {
	for checker, name := range map[string]string{"": Both, Auto: Both, Fast: Fast, Porcupine: Porcupine} {
		for want, c := range map[verdict.Verdict]counter{verdict.Pass: {2, 0, 1}, verdict.Fail: {2, 0, 0}} {
			got := Run(t.Context(), concurrent(c), Options{Checker: checker})
			require.Equal(t, want, got.Verdict)
			require.Equal(t, name, got.Checker)
		}
	}
}

// A deliberately wrong pruning hint (a clock bound) misleads only the fast search. Its disagreement
// with porcupine is reported as an internal error.
func TestDisagreementIsAnInternalError(t *testing.T) {
	p := concurrent(counter{0, 1})
	p.Steps[1].Hi[0] = 0
	got := Run(t.Context(), p, Options{})
	require.Equal(t, verdict.Undecided, got.Verdict)
	require.Contains(t, got.Reason.String(), "internal error: the checkers disagree: fast says fail and porcupine says pass")
}

func TestLimitIsUndecided(t *testing.T) {
	for _, checker := range []string{Auto, Fast, Porcupine} {
		got := Run(t.Context(), concurrent(counter{5, 4, 3, 2, 1, 0}), Options{Checker: checker, Limits: search.Limits{Steps: 3}})
		require.Equal(t, verdict.Undecided, got.Verdict)
		require.Contains(t, got.Reason.String(), "no verdict after 3 steps of the model; ")
	}
}
