package search

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/verdict"
)

// worlds is the number of searches. Each takes about a quarter of a second.
func worlds() uint64 { return seeds.OrFewer(200+seeds.Count(), 30) }

// generate returns builds and options. No two bugs of a build have one trigger, so that none hides another.
func generate(seed uint64) (w *world, x Exhaustive, interrupt time.Duration) {
	random := rand.New(rand.NewPCG(seed, 87))
	w = &world{seed: seed, pace: pick(random, time.Second, 4*time.Second), busy: pick(random, 0, 0, 0.2)}
	if random.IntN(3) > 0 {
		w.old = []bug{}
	}
	for _, on := range []trigger{emptying, trimming} {
		b := bug{on, pick(random, ignores, forgets, answersOldStart, exits, hangs, staysSilent, refuses), pick(random, 1, 1, 0.5)}
		if random.IntN(2) == 0 {
			w.own = append(w.own, b)
		}
		if random.IntN(2) == 0 && w.old != nil {
			w.old = append(w.old, b)
		}
	}
	x = Exhaustive{Steps: 2, Jobs: pick(random, 0, 0, 1), TimeLimit: pick(random, 0, 0, 3*time.Second, 20*time.Second)}
	return w, x, pick(random, 0, 0, 0, time.Duration(random.IntN(8000))*time.Millisecond)
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func (w *world) isNew(b bug) bool {
	return !slices.ContainsFunc(w.old, func(old bug) bool { return old.trigger == b.trigger && old.effect == b.effect })
}

func TestSearchKeepsItsPromises(t *testing.T) {
	suite.Integration(t)
	met := map[verdict.Verdict]bool{}
	for seed := range worlds() {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w, x, interrupt := generate(seed)
			s := w.search(t, x, interrupt)
			t.Logf("new %v, old %v (%t), busy %v, limit %s, jobs %d, interrupt %s\n%s", w.own, w.old, w.old != nil, w.busy, x.TimeLimit, x.Jobs, interrupt, s)
			met[s.Verdict] = true
			checkVerdict(t, w, s, w.busy == 0 && interrupt == 0 && x.TimeLimit == 0)
			checkTimes(t, w, s, x.TimeLimit, interrupt)
			checkSummary(t, w, s)
		})
	}
	require.Len(t, met, 3, "the worlds should lead to every verdict")
}

func TestFaultsAtCallsKeepThePromises(t *testing.T) {
	suite.Integration(t)
	met := map[verdict.Verdict]bool{}
	for seed := range worlds() / 3 {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 99))
			w := &world{seed: seed, fault: pick(random, "hold-call", "error-call"), busy: pick(random, 0, 0, 0.05)}
			b := bug{pick(random, disturbed, trimming), pick(random, ignores, answersOldStart, exits), pick(random, 1, 1, 0.1)}
			w.own, w.old = pick(random, nil, []bug{b}, []bug{b}), pick(random, nil, []bug{}, []bug{b})
			s := w.search(t, Exhaustive{Steps: 2}, 0)
			t.Logf("%s, new %v, old %v (%t), busy %v\n%s", w.fault, w.own, w.old, w.old != nil, w.busy, s)
			met[s.Verdict] = true
			checkVerdict(t, w, s, w.busy == 0 && (w.own == nil || w.isNew(b) || b.effect != exits))
			checkSummary(t, w, s)
		})
	}
	require.True(t, met[verdict.Pass] && met[verdict.Fail])
}

// checkVerdict takes unhindered if nothing but the broker can keep the search from its end.
func checkVerdict(t *testing.T, w *world, s searched, unhindered bool) {
	switch s.Verdict.ExitCode() {
	case 0:
		require.False(t, slices.ContainsFunc(w.harmed, w.isNew), "false pass: a script has met a new bug")
		require.False(t, s.Interrupted || len(s.Missing)+len(s.Undecided) > 0 || s.Passed == 0 || s.Evidence.PurgesSeen == 0, "empty pass")
		for _, r := range w.failed {
			require.False(t, slices.ContainsFunc(r.struck, w.isNew), "false pass: a run has shown %s", r.Result.Reason)
		}
		if w.fault == "" { // a trace has no outcome
			require.Len(t, w.planned, s.Probes, "a script that began has no outcome, or two")
		}
	case 1:
		require.True(t, slices.ContainsFunc(w.own, w.isNew), "false alarm: the build has no new bug")
	}
	// A request without a reply counts only against a baseline, and a bug that ends a script leaves it incomplete.
	certain := func(b bug) bool { return w.isNew(b) && b.chance == 1 && (b.effect != staysSilent || w.old != nil) }
	excused := func(b bug) bool { return !w.isNew(b) && b.chance == 1 && b.effect != staysSilent }
	if unhindered && len(w.own) == 1 && certain(w.own[0]) {
		require.Equal(t, verdict.Fail, s.Verdict, "missed failure")
	}
	if unhindered && (len(w.own) == 0 || len(w.own)+len(w.old) == 2 && excused(w.own[0])) {
		require.Equal(t, verdict.Pass, s.Verdict, "missed pass")
	}
}

func checkTimes(t *testing.T, w *world, s searched, limit, interrupt time.Duration) {
	for _, began := range w.planned {
		require.True(t, limit == 0 || began <= limit+w.pace, "a script began after the time limit")
	}
	// The limit counts from the first batch, which follows one run on the baseline.
	if limit > 0 && s.Verdict == verdict.Fail {
		require.LessOrEqual(t, s.ended, max(w.pace+limit+limit/4, s.failed+tick), "the search went on with a certain verdict")
	}
	require.True(t, interrupt == 0 || s.ended <= interrupt, "the search went on after an interrupt")
	require.True(t, w.jobs != 1 || w.mostActive <= 1 || s.Interrupted, "brokers ran side by side although there is one job")
}

func checkSummary(t *testing.T, w *world, s searched) {
	counted := s.Passed + s.Old
	for _, g := range s.Groups {
		counted += g.Failures
		require.FileExists(t, filepath.Join(result.ScriptDir(s.Out, g.Example), result.BugFile))
	}
	for _, u := range s.Undecided {
		counted += 1 + u.Similar
	}
	require.Equal(t, s.Probes, counted)
	require.NotContains(t, fmt.Sprint(s.Warnings), "internal error")

	commands := regexp.MustCompile(`replay: purgelab probe generated --replay (\S+)`).FindAllStringSubmatch(s.log, -1)
	require.Equal(t, s.Verdict == verdict.Fail, len(commands) > 0)
	for _, command := range commands {
		require.FileExists(t, command[1])
	}
	for r, before := range w.returned {
		require.Equal(t, before, *r.Result, "a recording has changed")
	}
	stored, err := os.ReadFile(filepath.Join(s.Out, result.SearchFile))
	require.NoError(t, err)
	returned, err := json.Marshal(s.SweepResult)
	require.NoError(t, err)
	require.JSONEq(t, string(returned), string(stored))
}

func TestPropertiesCatchABrokenComparison(t *testing.T) {
	suite.Nightly(t)
	for name, c := range map[string]struct{ file, right, wrong, complaint string }{
		"every failure is old":  {"baseline/builds.go", "repeated && c.facts.IsRepeatedBy(old)", "true", "false pass"},
		"the baseline is blind": {"baseline/builds.go", "b.observeOld(ctx, c.facts, runs[i])", "Replay{Facts: slices.Repeat([]Sight{Absent}, 99)}", "false alarm"},
	} {
		t.Run(name, func(t *testing.T) {
			file, err := filepath.Abs(filepath.Join("../decide", c.file))
			require.NoError(t, err)
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			require.Contains(t, string(text), c.right)
			broken, overlay := filepath.Join(t.TempDir(), "broken.go"), filepath.Join(t.TempDir(), "overlay.json")
			require.NoError(t, os.WriteFile(broken, bytes.Replace(text, []byte(c.right), []byte(c.wrong), 1), 0o644))
			require.NoError(t, os.WriteFile(overlay, fmt.Appendf(nil, `{"Replace": {%q: %q}}`, file, broken), 0o644))
			output, _ := exec.Command("go", "test", "-vet=off", "-overlay", overlay, "-failfast", "-run", "KeepsItsPromises", ".").CombinedOutput()
			require.Contains(t, string(output), c.complaint)
		})
	}
}
