package decision

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/seeds"
	"purgelab/linearizability/verdict"
)

// The defects that a search must not have. Each breaks one of the properties that world.search checks.
const (
	dropsAtLimit = "the time limit drops the scripts that are running"
	noMinimum    = "a pass requires no script"
	noObjection  = "a pass is what remains without a failure or an undecided script"
	retriesHangs = "a hang is taken for a busy machine"
	threeRounds  = "three failing rounds make a regression"
)

var (
	errFalsePass   = errors.New("a new bug was seen, but the verdict is pass")
	errEmptyPass   = errors.New("the verdict is pass without a required or a passing script")
	errFalseAlarm  = errors.New("the verdict is fail without a new bug")
	errMissedPass  = errors.New("a correct broker on an idle machine did not pass")
	errMissedFail  = errors.New("a certain bug of a required script did not fail")
	errCounts      = errors.New("the outcomes are not those of the scripts that began")
	errLateScript  = errors.New("a script began after the time limit")
	errTooManyJobs = errors.New("work ran side by side although there is one job")
)

func compareInThreeRounds(c Comparison) Difference {
	own, old := c.Play(Sample{Rounds: 3, Copies: 1})
	if fact := Unmatched(c.Screened)[0]; count(slices.Concat(own...), fact, Shown) == 3 && count(slices.Concat(old...), fact, Shown) == 0 {
		return Difference{Regressions: []int{fact}}
	}
	return Difference{Status: Undecided}
}

// search drives a machine in virtual time, and returns its verdict and the properties that it has broken.
func (w *world) search() (_ verdict.Verdict, broken error) {
	type event struct {
		at     time.Duration
		result *Result[int, record]
	}
	check := func(holds bool, property error) {
		if !holds {
			broken = errors.Join(broken, property)
		}
	}
	var pending []event
	var tally Tally
	m, in, outcomes := New(w.Config, w, w), Input[int, record]{}, map[int]int{}
	for {
		issued := w.issued
		out := m.Step(in)
		lastBatch := (w.issued - 1) / w.batchSize * w.batchSize
		check(w.issued == issued || w.TimeLimit == 0 || in.Now <= w.TimeLimit || w.Extends && lastBatch < w.required, errLateScript)
		for _, o := range out.Outcomes {
			tally[o.Status]++
			outcomes[o.Script]++
			check(outcomes[o.Script] == 1, errCounts)
		}
		for _, work := range out.Work {
			result, took := w.do(work)
			if w.defect == dropsAtLimit && work.Kind == Play && w.TimeLimit > 0 && in.Now+took > w.TimeLimit {
				result.Runs, result.Returned = nil, work.Scripts
			}
			pending = append(pending, event{in.Now + took, result})
		}
		if check(w.Jobs > 1 || len(pending) <= 1, errTooManyJobs); out.Done {
			break
		}
		slices.SortStableFunc(pending, func(a, b event) int { return cmp.Compare(a.at, b.at) })
		if in.Waiting = w.IntN(len(pending)); w.IntN(4) == 0 {
			in.Now, in.Result = (in.Now+pending[0].at)/2, nil
		} else {
			in.Now, in.Result, pending = pending[0].at, pending[0].result, pending[1:]
		}
		in.Interrupted = w.interrupt > 0 && in.Now > w.interrupt
	}
	v, _ := m.Tally.Verdict(w.Missing())
	if w.defect == noObjection && tally[Failed]+tally[Undecided]+len(w.Missing()) == 0 {
		v = verdict.Pass
	}
	check(tally == m.Tally && len(outcomes) == w.issued && len(pending) == 0, errCounts)
	check(v != verdict.Pass || !w.seenNew, errFalsePass)
	check(v != verdict.Pass || tally[Passed] > 0, errEmptyPass)
	for script := range w.required {
		check(v != verdict.Pass || w.completed[script], errEmptyPass)
	}
	check(v != verdict.Fail || slices.ContainsFunc(w.own, w.isNew), errFalseAlarm)
	if w.busy == 0 && w.interrupt == 0 && (w.Extends || w.TimeLimit == 0) {
		certain := func(b bug) bool {
			return w.isNew(b) && b.chance == 1 && b.effect != refuses && !b.needsCompany && slices.Min(b.scripts) < w.required
		}
		check(v == verdict.Pass || len(w.own) > 0, errMissedPass)
		check(v == verdict.Fail || len(w.own) != 1 || !certain(w.own[0]), errMissedFail)
	}
	return v, broken
}

const searchesPerSeed = 500

func TestSearchKeepsItsPromises(t *testing.T) {
	t.Parallel()
	searches, alarms, met := searchesPerSeed*seeds.Count(), 0, map[string]bool{}
	for seed := range searches {
		w := newWorld(seed)
		v, broken := w.search()
		byChance := w.relation != noBaseline && slices.ContainsFunc(w.own, func(b bug) bool { return b.chance < 1 })
		if byChance && broken != nil && broken.Error() == errFalseAlarm.Error() {
			alarms++
			continue
		}
		require.NoError(t, broken, "newWorld(%d): %+v", seed, w)
		met[fmt.Sprint(w.relation, v)] = true
	}
	require.LessOrEqual(t, alarms, int(searches/10_000), "false alarms of the statistical test")
	require.Len(t, met, 10, "every relation has every verdict, but equal builds and fixes never fail")
}

func TestPropertiesCatchEachDefect(t *testing.T) {
	t.Parallel()
	for defect, want := range map[string]error{
		dropsAtLimit: errFalsePass, noMinimum: errEmptyPass, noObjection: errEmptyPass, retriesHangs: errFalsePass, threeRounds: errFalseAlarm,
	} {
		var broken error
		for seed := uint64(0); seed < 4*searchesPerSeed && !errors.Is(broken, want); seed++ {
			w := newWorld(seed)
			w.defect = defect
			_, broken = w.search()
		}
		require.ErrorIs(t, broken, want, defect)
	}
}

func TestKnownRegressionHidesNoRareOne(t *testing.T) {
	for seed := range uint64(200) {
		w := newWorld(seed)
		w.relation, w.ScreenRounds, w.old = regressed, 6, nil
		w.own = []bug{{id: 0, scripts: []int{0}, chance: 1, known: true}, {id: 1, scripts: []int{0}, chance: 0.3}}
		_, broken := w.search()
		require.NoError(t, broken, "seed %d", seed)
	}
}

func TestVerdictSaysWhatIsMissing(t *testing.T) {
	v, reason := Tally{Passed: 9}.Verdict([]string{"a", "b", "c", "d", "e"})
	require.Equal(t, verdict.Undecided, v)
	require.Equal(t, "a pass needs these scripts, which were not decided: a; b; c; and 2 more", reason)
}
