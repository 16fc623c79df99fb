package teeth

import (
	"context"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
	"purgelab/traces"
	"purgelab/traces/tlc"
)

// corruptedRun returns a seed search for a test. Its first failing run has silent disk corruption,
// with the defect and without it, and one of its later failing runs has none.
func corruptedRun(t *testing.T) *seedSearch {
	h := newSeedSearch(Tooth{Name: "boundary-not-rebased", Design: "ordered", Must: []Layer{Trace}, Faults: "all"}, Layers)
	for seed := uint64(1); len(h.failingSeeds) < 2; seed++ {
		require.Less(t, seed, uint64(100), "no seeds with and without silent corruption")
		s := h.tooth.settings(seed)
		with, err := traced(context.Background(), s, "")
		require.NoError(t, err)
		if len(h.failingSeeds) == 1 {
			if !corrupted(with) {
				h.failingSeeds = append(h.failingSeeds, seed)
			}
			continue
		}
		s.Defect = ""
		without, err := traced(context.Background(), s, "")
		require.NoError(t, err)
		if corrupted(with) && corrupted(without) {
			h.failingSeeds = append(h.failingSeeds, seed)
		}
	}
	return h
}

// scripted stands in for TLC: corrupted traces are undecided, all others get one verdict.
func scripted(others tlc.Verdict) validateFunc {
	return func(list []*traces.Trace) (out []traces.Report, _ error) {
		for _, t := range list {
			r := traces.Report{Trace: t.Name, Verdict: others, Rejections: []traces.Rejection{{Reason: "the purge marker on disk is begun"}}}
			if corrupted(t) {
				r.Verdict, r.Reason = tlc.Undecided, "silent corruption"
			}
			out = append(out, r)
		}
		return out, nil
	}
}

// A trace that is undecided because of silent disk corruption does not end the search. It counts
// neither as catching the defect, nor as missing it, nor as a pass without the defect.
func TestUndecidedTraceIsNoEvidence(t *testing.T) {
	suite.Integration(t)
	ctx, h := context.Background(), corruptedRun(t)
	search := func(v tlc.Verdict, failing []uint64) Cell {
		one := *h
		one.failingSeeds = failing
		c := Cell{Defect: h.tooth.Name, Layer: Trace}
		require.NoError(t, (&builder{}).rejected(ctx, scripted(v), []*seedSearch{&one}, []*Cell{&c}))
		return c
	}
	caught := search(tlc.Fail, h.failingSeeds)
	require.Equal(t, Caught, caught.Outcome)
	require.Equal(t, 2, caught.Runs)
	require.Equal(t, Undecided, search(tlc.Pass, h.failingSeeds[:1]).Outcome)

	control := func(v tlc.Verdict, runs int) Outcome {
		c, err := (&builder{o: Options{Runs: runs}}).accepted(ctx, scripted(v), []*seedSearch{h})
		require.NoError(t, err)
		require.Equal(t, 1, c.Runs)
		return c.Outcome
	}
	require.Equal(t, Holds, control(tlc.Pass, 100))
	require.Equal(t, Red, control(tlc.Fail, 100))
	require.Equal(t, Undecided, control(tlc.Pass, 0), "there is no substitute")
}

// The trace layer catches a defect that shows only at startup, although its runs inject silent
// corruption.
func TestBootDefectIsCaughtDespiteCorruption(t *testing.T) {
	suite.Integration(t)
	one, err := Select(Table, []string{"boundary-not-rebased"})
	require.NoError(t, err)
	m := Make(context.Background(), Options{Teeth: one, Layers: []Layer{Trace}, Spec: "../../../spec", Tool: func(ctx context.Context) (tlc.Tool, error) {
		return tlc.Find(ctx, "../../../.tools", os.Stderr)
	}})
	require.Equal(t, verdict.Pass, m.Verdict(), "%+v", m)
}
