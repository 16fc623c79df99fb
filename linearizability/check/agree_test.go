package check

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/linearize"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// slicesOfSeeds is the number of subtests that share the seeds of TestAgree. Each can run
// separately: -run TestAgree/slices/3.
const slicesOfSeeds = 8

// verdicts holds the results for one history of the brute-force search (naive), porcupine on the model of package broker (whole)
// and on the reference model (reference), and the fast search (fast). The last one, proved, counts only a pass whose order the reference
// model accepts, and a failure whose violation has a class.
type verdicts struct{ naive, whole, reference, fast, proved verdict.Verdict }

func (v verdicts) String() string {
	return fmt.Sprintf("naive %s, whole %s, reference %s, fast %s, proved %s", v.naive, v.whole, v.reference, v.fast, v.proved)
}

// agree reports whether the fast search decided and all decided verdicts are equal.
func (v verdicts) agree() bool {
	var said []verdict.Verdict
	for _, x := range []verdict.Verdict{v.naive, v.whole, v.reference, v.fast, v.proved} {
		if x != verdict.Undecided && !slices.Contains(said, x) {
			said = append(said, x)
		}
	}
	return len(said) < 2 && v.fast != verdict.Undecided
}

// TestAgree compares the checkers on small histories with many unknown outcomes. The
// histories are correct, contain an injected bug, or have distorted replies. No two checkers
// may contradict each other, and the verdict must be proved for most correct histories and
// many incorrect ones.
func TestAgree(t *testing.T) {
	var mu sync.Mutex
	count, classes := map[verdicts]int{}, map[broker.Class]int{}
	t.Run("slices", func(t *testing.T) {
		for slice := range uint64(slicesOfSeeds) {
			t.Run(fmt.Sprint(slice), func(t *testing.T) {
				t.Parallel()
				for seed := slice + 1; seed <= 4*seeds.OrFewer(seeds.Count(), 8); seed += slicesOfSeeds {
					for kind, list := range smallHistories(t, seed) {
						v, class := everyVerdict(t, list.semantics, list.ops)
						mu.Lock()
						count[v]++
						classes[class]++
						mu.Unlock()
						if !v.agree() {
							printOperations(list.ops)
						}
						require.True(t, v.agree(), "seed %d, distorted %d times: %s", seed, kind, v)
					}
				}
			})
		}
	})
	decided := map[[2]verdict.Verdict]int{} // keyed by the verdict of the searches and the proved one
	total, onReference := 0, 0
	for v, n := range count {
		if v.reference != verdict.Undecided {
			onReference += n
		}
		decided[[2]verdict.Verdict{max(v.naive, v.whole, v.fast), v.proved}] += n
		total += n
		t.Log(n, v)
	}
	t.Log(total, "histories", classes)
	require.Greater(t, 100*onReference, 95*total, "porcupine seldom reaches its limit on the reference model")
	right, wrong := verdict.Pass, verdict.Fail
	require.Greater(t, decided[[2]verdict.Verdict{right, right}], 4*decided[[2]verdict.Verdict{right, verdict.Undecided}], "it gives up seldom on right histories")
	require.Greater(t, 2*decided[[2]verdict.Verdict{wrong, wrong}], decided[[2]verdict.Verdict{wrong, verdict.Undecided}], "and has a reason for many wrong ones")
}

// smallHistory is a generated history and the contract parameters to check it against.
type smallHistory struct {
	semantics model.Semantics
	ops       []operation.Op
}

// smallHistories returns three versions of a seed's history: as recorded, with one reply randomly
// changed, and with two such changes.
func smallHistories(t *testing.T, seed uint64) (out [3]smallHistory) {
	r := rand.New(rand.NewPCG(seed, 11))
	s := smallShape(r)
	rec, _ := generate(seed, s)
	for kind := range out {
		events := rec.Events()
		for range kind {
			events = distort(r, events)
		}
		ops, err := history.Operations("generated", events)
		require.NoError(t, err)
		out[kind] = smallHistory{s.semantics, ops}
	}
	return out
}

// everyVerdict runs every checker on a history.
func everyVerdict(t *testing.T, sem model.Semantics, ops []operation.Op) (v verdicts, class broker.Class) {
	r := checkOnePartition(t.Context(), t, ops, Options{Semantics: sem, Checker: "fast"})
	if r.Order != nil && model.Verify(sem, ops, r.Order) == nil {
		v.proved = verdict.Pass
	}
	if i := slices.IndexFunc(r.Violations, func(x Violation) bool { return x.Class != "" }); i >= 0 {
		v.proved, class = verdict.Fail, r.Violations[i].Class
	}
	v.naive, v.whole, v.fast = naive(sem, ops), porcupineAlone(t.Context(), sem, ops), r.Verdict
	v.reference = onReference(t, sem, ops)
	return v, class
}

// onReference returns the verdict of porcupine on the reference model.
func onReference(t *testing.T, sem model.Semantics, ops []operation.Op) verdict.Verdict {
	switch f := model.Porcupine(t.Context(), sem, ops, nil, search.Limits{Steps: 100_000}); {
	case f.Err != nil:
		require.ErrorContains(t, f.Err, "no verdict after")
		return verdict.Undecided
	case f.Linearizable:
		return verdict.Pass
	}
	return verdict.Fail
}

// porcupineAlone returns porcupine's own verdict. History would explain a failure with the fast
// search, and be undecided if the two disagree.
func porcupineAlone(ctx context.Context, sem model.Semantics, ops []operation.Op) verdict.Verdict {
	p := model.PartitionOf(sem, ops)
	if len(p.Violations) > 0 {
		return verdict.Fail
	}
	return linearize.Run(ctx, &p.Problem, linearize.Options{Checker: linearize.Porcupine}).Verdict
}

// printOperations lists the history of a failed comparison.
func printOperations(ops []operation.Op) {
	for i := range ops {
		fmt.Println(Show(&ops[i]))
	}
}

// smallShape draws the parameters of a small history.
func smallShape(r *rand.Rand) shape {
	s := shape{clients: 2 + r.IntN(3), ops: 4 + r.IntN(12), unknown: 0.1 + 0.6*r.Float64(), keys: 1, sessions: r.IntN(4) == 0, dense: true}
	if s.sessions {
		s.repeats, s.semantics.Sessions = r.IntN(3) > 0, 2*r.IntN(2)
	}
	if r.IntN(5) == 0 {
		s.semantics.Numbering = model.Continue
	}
	if r.IntN(3) == 0 {
		s.unknown = 0
	}
	if r.IntN(3) == 0 {
		s.bug = bug(r.IntN(int(bugs)))
	}
	if r.IntN(8) == 0 {
		s.begins, s.loses = 1, op.Losses(r.IntN(8))
	}
	return s
}
