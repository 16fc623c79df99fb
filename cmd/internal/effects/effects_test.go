package effects

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/sim"
	"purgelab/linearizability/faults"
	"purgelab/linearizability/run"
)

func TestRelevant(t *testing.T) {
	shown := func(s run.Settings, planned map[faults.Kind]int, e sim.Effects) string {
		require.NoError(t, s.Complete())
		var b strings.Builder
		for _, c := range Relevant(&s, planned, &e) {
			fmt.Fprintln(&b, c.Name, c.N)
		}
		return b.String()
	}
	none := shown(run.Settings{}, nil, sim.Effects{Repeated: 3})
	require.NotContains(t, none, "fault ")
	require.NotContains(t, none, "crashes")
	require.NotContains(t, none, "partitions recreated")
	require.Regexp(t, `requests retried +3\n`, none)
	require.Contains(t, shown(run.Settings{Recreate: 1}, nil, sim.Effects{}), "partitions recreated")
	require.NotContains(t, none, "transfer")
	require.Contains(t, shown(run.Settings{CompactOps: 40}, nil, sim.Effects{}), "transfers completed ")
	require.NotContains(t, shown(run.Settings{Design: "reset-record", Faults: "all"}, nil, sim.Effects{}), "foreign")
	require.NotContains(t, shown(run.Settings{Design: "reset-record", Faults: "all"}, nil, sim.Effects{}), "another replica")
	power := shown(run.Settings{Faults: "power-all"}, nil, sim.Effects{})
	require.Contains(t, power, "fault power-loss ")
	require.Contains(t, power, "power losses with unsynced data ")
	require.NotContains(t, power, "messages lost")
	require.NotContains(t, power, "fault storm")
	// What happened is shown, whatever was expected.
	odd := shown(run.Settings{}, map[faults.Kind]int{faults.Rot: 1}, sim.Effects{PowerLosses: 2})
	require.Contains(t, odd, "fault rot ")
	require.Regexp(t, `power losses +2\n`, odd)
}

func TestTablesNameExistingCounters(t *testing.T) {
	names := map[string]bool{}
	new(sim.Effects).Each(func(name string, _ int) { names[name] = true })
	for name := range causes {
		require.True(t, names[name], "no counter is called %q", name)
	}
	for name := range labels {
		require.True(t, names[name], "no counter is called %q", name)
	}
}
