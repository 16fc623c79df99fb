package search

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/search/exhaustive"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/model/broker"
)

func TestProbablyNewBugsAreExaminedFirst(t *testing.T) {
	e := &exploring{Exhaustive: &Exhaustive{Jobs: 2}}
	for number, c := range []struct {
		steps   string
		class   broker.Class
		overdue bool
	}{
		0: {"append m1; purge", broker.WrongCounter, true},
		1: {"set blocks=small; append m1; purge", broker.WrongCounter, true},
		2: {"append m1; purge", broker.LostAppend, false},
		3: {"append m1; append m2; purge keep=1", broker.LostAppend, false},
		4: {"append m1; purge; purge", broker.LostAppend, false},
		5: {"append m1; purge; kill all", broker.LostAppend, false},
		6: {"set blocks=small; append m1; purge", broker.LostAppend, false},
	} {
		s, err := script.Parse("test", "purgelab script 1\n"+strings.ReplaceAll(c.steps, "; ", "\n"))
		require.NoError(t, err)
		f := &failedScript{Case: &exhaustive.Case{Script: s, Number: number}}
		f.Overdue, f.pending = c.overdue, []*suspect{{Failure: &triage.Failure{Script: s, Classes: []broker.Class{c.class}}}}
		e.queue.add(f)
	}
	due := func() (numbers []int) {
		for _, f := range e.dueFailures() {
			numbers = append(numbers, f.Number)
		}
		return numbers
	}
	all := []int{0, 2, 5, 6, 4, 3, 1}
	e.search, e.open = &search{}, []*sharedRun{{}}
	require.Equal(t, all, due(), "nothing waits while the verdict depends on it")
	e.queue.putBack(e.queue.take(2))
	e.summary.Groups = []*triage.Group{{}}
	require.Equal(t, all[:6], due())
	slow := &failedScript{batch: &sharedRun{}, priority: slowRepetition}
	idle := &exploring{search: e.search}
	require.True(t, idle.givesWay(t.Context(), slow), "to the rest of the plan")
	idle.drained = true
	require.False(t, idle.givesWay(t.Context(), slow))
	e.open = nil
	require.Equal(t, all, due())
}

func TestOnlyAFailedSearchRunsOutOfTime(t *testing.T) {
	e := &exploring{search: &search{timeLimit: 4 * time.Hour, began: time.Now().Add(-270 * time.Minute)}}
	require.False(t, e.outOfTime(time.Hour))
	e.summary.Groups = []*triage.Group{{}}
	require.False(t, e.stopping(t.Context()))
	require.True(t, e.outOfTime(time.Hour))
	e.began = e.began.Add(-time.Hour)
	require.True(t, e.stopping(t.Context()))
}
