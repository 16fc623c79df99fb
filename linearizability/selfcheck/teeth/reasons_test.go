package teeth

import (
	"context"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/linearizability/check"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// The class that the checker assigns to a defect matches the guarantee that it breaks.
// purgelab teeth --reasons examines more runs.
func TestReasonsNameThePromise(t *testing.T) {
	list, err := ReasonsOf(context.Background(), sample(t, Table, "poll-below-start-accepted", "apply-past-purge", "offset-at-proposal"), int(seeds.Count()), 2, runtime.GOMAXPROCS(0), func(int, int) {})
	require.NoError(t, err)
	shown := 0
	for i := range list {
		assert.Empty(t, list[i].Wrong, list[i].Defect)
		if list[i].Verdict() == verdict.Pass {
			shown++
		}
	}
	require.Greater(t, shown, len(list)/2, "%v", list)
}

// The table of reasons has a row for exactly those defects that the history check catches.
func TestReasonsTable(t *testing.T) {
	rows := 0
	for i := range Table {
		if x, ok := reasons[Table[i].Name]; Table[i].must(History) {
			require.NotEmpty(t, x.classes, Table[i].Name)
			require.NotEmpty(t, x.why, Table[i].Name)
			rows++
		} else {
			require.False(t, ok, Table[i].Name)
		}
	}
	require.Len(t, reasons, rows)
}

func TestReasonOfAnotherClass(t *testing.T) {
	i := slices.IndexFunc(Table, func(x Tooth) bool { return x.Name == "poll-below-start-accepted" })
	x := reasons[Table[i].Name]
	r := Reasons{Classes: map[broker.Class]int{}, Right: x.classes}
	require.Equal(t, verdict.Undecided, r.Verdict())
	failed := check.Result{Result: verdict.Result{Verdict: verdict.Fail}}
	r.note(&failed, "")
	require.Equal(t, verdict.Undecided, r.Verdict(), "nobody knows what it is")
	failed.Class = broker.WrongAcceptance
	r.note(&failed, "")
	require.Equal(t, verdict.Pass, r.Verdict())
	failed.Class = broker.LostAppend
	r.note(&failed, "purgelab run")
	require.Equal(t, verdict.Fail, r.Verdict())
	require.Contains(t, r.Wrong, "purgelab run")
}
