package decide

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/decide/baseline"
	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
)

func TestExcusedViolationHidesNoUnclearOne(t *testing.T) {
	r := &play.Recording{Result: &result.Result{Verdict: verdict.Fail, Violations: []check.Violation{{Class: "lost append"}}}}
	for excused, q := range map[outcome.Status]*inquiry{
		outcome.Old:   {own: &baseline.Compared{Recording: r, Difference: baseline.Difference{Status: outcome.Old}}},
		outcome.Known: {own: &baseline.Compared{Recording: r}, known: []Match{{}}},
	} {
		q.Recording = r
		require.Equal(t, excused, new(Judge).outcomeOf(q, false).Status)

		q.unclear = undecided.FailureMayBeNew.Because("another failure may be new")
		o := new(Judge).outcomeOf(q, false)
		require.Equal(t, outcome.Undecided, o.Status)
		require.Equal(t, q.unclear, o.Reason)
		require.False(t, o.Disturbed, "a later run must not replace the outcome")
	}
}
