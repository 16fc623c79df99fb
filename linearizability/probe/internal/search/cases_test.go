package search

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/decide/baseline"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/verdict"
)

func always(on trigger, effects ...effect) (bugs []bug) {
	for _, e := range effects {
		bugs = append(bugs, bug{on, e, 1})
	}
	return bugs
}

func TestBuildsAreCompared(t *testing.T) {
	suite.Integration(t)
	for name, c := range map[string]struct {
		own, old []bug
		steps    int
		want     verdict.Verdict
		text     string
	}{
		"the same bug by chance":           {[]bug{{emptying, forgets, 0.5}}, []bug{{emptying, forgets, 0.5}}, 2, verdict.Pass, "as on the baseline"},
		"a rare bug has become certain":    {always(emptying, forgets), []bug{{emptying, forgets, 0.2}}, 2, verdict.Fail, "purged message returned"},
		"a new bug behind an old one":      {always(emptying, answersOldStart, forgets), always(emptying, answersOldStart), 2, verdict.Fail, "purged message returned"},
		"a fix behind an old bug":          {always(emptying, answersOldStart), always(emptying, answersOldStart, forgets), 2, verdict.Pass, "as on the baseline"},
		"the baseline exits first":         {always(emptying, forgets), always(emptying, exits), 2, verdict.Fail, "the baseline cannot run the script that far"},
		"the baseline lacks the feature":   {always(emptying, losesBookmarks), always(emptying, lacksBookmarks), 3, verdict.Fail, "the baseline cannot run the script that far"},
		"only the baseline answers":        {always(emptying, staysSilent), []bug{}, 2, verdict.Fail, string(play.NoReply)},
		"neither build answers":            {always(emptying, staysSilent), always(emptying, staysSilent), 2, verdict.Undecided, "failed without a fault"},
		"no answer, and no baseline":       {always(emptying, staysSilent), nil, 2, verdict.Undecided, "failed without a fault"},
		"one request cannot show the harm": {slices.Concat(always(emptying, ignores), always(trimming, ignores)), nil, 1, verdict.Fail, "purged message returned"},
	} {
		t.Run(name, func(t *testing.T) {
			s := (&world{own: c.own, old: c.old}).search(t, Exhaustive{Steps: c.steps}, 0)
			require.Equal(t, c.want, s.Verdict, s.String())
			require.Contains(t, s.String(), c.text)
		})
	}
}

// Only the first failure of a kind is compared, and the order of the batches decides which one that is. Any
// of the others may become the group's example.
func TestEveryReportQuotesTheComparison(t *testing.T) {
	suite.Integration(t)
	for comparison, w := range map[string]*world{
		"the baseline cannot run the script that far": {own: always(emptying, losesBookmarks), old: always(emptying, lacksBookmarks)},
		`in \d+ of \d+ on the baseline`:               {own: always(emptying, forgets), old: []bug{{emptying, forgets, 0.2}}},
	} {
		s := w.search(t, Exhaustive{Steps: 3}, 0)
		reports := s.Groups[0].Seeds
		require.Greater(t, len(reports), 1, s.String())
		for _, number := range reports {
			report, err := os.ReadFile(filepath.Join(result.ScriptDir(s.Out, number), result.BugFile))
			require.NoError(t, err)
			require.Regexp(t, comparison, string(report))
		}
	}
}

func TestLostFeatureRulesOutAPass(t *testing.T) {
	s := (&world{own: always(emptying, lacksBookmarks), old: []bug{}}).search(t, Exhaustive{Steps: 2}, 0)
	require.Equal(t, []string{"bookmarks"}, s.Lacks)
	require.Equal(t, verdict.Undecided, s.Verdict)
	require.Contains(t, s.Reason, "the baseline has the feature bookmarks")
}

func TestScriptCountsUnderItsWorstHarm(t *testing.T) {
	alone := (&world{own: always(trimming, overshoots)}).search(t, Exhaustive{Steps: 2}, 0)
	s := (&world{own: always(trimming, deviates, overshoots)}).search(t, Exhaustive{Steps: 2}, 0)
	require.Equal(t, "lost append", s.Groups[0].Class, s.String())
	require.Equal(t, alone.Groups[0].Failures, s.Groups[0].Failures)
}

func TestHangIsReportedWithinTwoMinutes(t *testing.T) {
	for _, old := range [][]bug{nil, {}} {
		s := (&world{own: always(emptying, hangs), old: old}).search(t, Exhaustive{Steps: 3, TimeLimit: 10 * time.Second}, 0)
		require.Equal(t, "node failed", s.Groups[0].Class, s.String())
		require.Less(t, s.ended, 2*time.Minute)
	}
}

func TestShrinkTimeoutReplacesTheOvertime(t *testing.T) {
	for timeout, shrunk := range map[time.Duration]bool{DefaultShrinkTimeout: false, time.Minute: true} {
		x := Exhaustive{Steps: 2, TimeLimit: time.Second, Options: config.Options{ShrinkTimeout: timeout}}
		s := (&world{own: always(emptying, ignores), pace: 10 * time.Second}).search(t, x, 0)
		require.Equal(t, shrunk, s.Groups[0].Reproduced, s.String())
		require.Less(t, s.ended, s.failed+time.Minute)
	}
}

func TestKnownScriptsExcuseOnlyTheirOwnBug(t *testing.T) {
	suite.Integration(t)
	known := always(emptying, forgets)
	first := (&world{own: known}).search(t, Exhaustive{Steps: 2}, 0)
	x := Exhaustive{Steps: 2, Known: []string{first.Out}}
	for name, c := range map[string]struct {
		own, old []bug
		want     verdict.Verdict
	}{
		"the known bug":                   {known, nil, verdict.Pass},
		"the known bug as a regression":   {known, []bug{}, verdict.Pass},
		"the same harm without the fault": {always(emptying, ignores), nil, verdict.Fail},
		"another harm at another cutoff":  {append(always(trimming, overshoots), known...), nil, verdict.Fail},
		"a rare bug in the same scripts":  {append([]bug{{emptying, answersOldStart, 0.4}}, known...), []bug{}, verdict.Fail},
	} {
		s := (&world{own: c.own, old: c.old}).search(t, x, 0)
		require.Equal(t, c.want, s.Verdict, "%s: %s", name, s)
	}
	// The replays that would excuse the failure never run.
	x.Known = []string{(&world{own: always(emptying, ignores)}).search(t, Exhaustive{Steps: 2}, 0).Out}
	s := (&world{own: always(emptying, ignores)}).search(t, x, 1500*time.Millisecond)
	require.Empty(t, s.Known)
	require.Contains(t, s.String(), baseline.Unfinished)
}

func TestReplayMayReplaceThePageOfASearch(t *testing.T) {
	s := (&world{own: always(emptying, ignores)}).search(t, Exhaustive{Steps: 2}, 0)
	require.ErrorContains(t, result.Claim(s.Out, false), "--force")
	require.NoError(t, result.Claim(s.Out, true))
	require.FileExists(t, s.Groups[0].Scripts[0].Script)
	require.NoError(t, result.ClaimSearch(s.Out, true))
}

func TestHarmThatOnlyAReplayShowsIsDecided(t *testing.T) {
	known := always(emptying, ignores)
	x := Exhaustive{Steps: 2}
	for _, g := range (&world{own: known}).search(t, x, 0).Groups {
		for _, s := range g.Scripts { // with this comment, a failure is known only once it has been shrunk
			text, err := os.ReadFile(s.Script)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(s.Script, append(text, "# only on the FUSE disk\n"...), 0o644))
			x.Known = append(x.Known, s.Script)
		}
	}
	s := (&world{own: known}).search(t, x, 0)
	require.Equal(t, verdict.Pass, s.Verdict, s.String())
	s = (&world{own: known, inReplays: always(emptying, deviates)}).search(t, x, 0)
	require.Equal(t, verdict.Fail, s.Verdict, s.String())
	require.Equal(t, "minor protocol difference", s.Groups[0].Class)
}

func TestErrorsDuringARaceAreCounted(t *testing.T) {
	s := (&world{own: always(disturbed, refuses), fault: "hold-call"}).search(t, Exhaustive{Steps: 2}, 0)
	require.Equal(t, verdict.Pass, s.Verdict, s.String())
	require.Len(t, s.RaceErrors, 1)
	require.Contains(t, fmt.Sprint(s.Coverage()), "requests failed during a race: delete-records: storage error")
}

func TestGroupThatIsNotShrunkHasItsSteps(t *testing.T) {
	s := (&world{own: always(emptying, ignores), pace: 10 * time.Second}).search(t, Exhaustive{Steps: 2, TimeLimit: time.Second}, 0)
	require.False(t, s.Groups[0].Reproduced)
	require.Contains(t, strings.Join(s.Groups[0].Steps, "; "), "delete-records")
}

func TestTimeLimitBoundsTheSurvey(t *testing.T) {
	for limit, want := range map[time.Duration]time.Duration{time.Minute: time.Minute, time.Second: minSurveyTime} {
		s := (&world{silent: true}).search(t, Exhaustive{TimeLimit: limit}, 0)
		require.Equal(t, want, s.ended)
		require.Equal(t, verdict.Undecided, s.Verdict)
		require.Contains(t, s.Reason, "the survey of the broker's features did not end within "+want.String())
	}
}
