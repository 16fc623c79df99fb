package effects

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/sim"
	"purgelab/linearizability/report"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
)

func TestSummary(t *testing.T) {
	require.Equal(t, []report.Counter{{Name: "network messages lost", N: 3}}, Summary(&sim.Effects{Lost: 1, Partitioned: 2, Slowed: 4}))
	s := run.Settings{Faults: "power-all"}
	require.NoError(t, s.Complete())
	require.Equal(t, []string{"crash-at"}, Ineffective(&s, map[faults.Kind]int{faults.PowerLoss: 1}))
}

func TestTablesNameExistingCounters(t *testing.T) {
	names := map[string]bool{}
	new(sim.Effects).Each(func(name string, _ int) { names[name] = true })
	require.True(t, names["transfers completed"], "Summary reads it")
	for name := range labels {
		require.True(t, names[name], "no counter is called %q", name)
	}
}

func TestRemediesOfARunWithoutAPurge(t *testing.T) {
	var remedies []string
	for _, x := range Situations(&run.Settings{Replicas: 1, Faults: "aimed", Tune: "omit-requests=1"}, run.Coverage{}) {
		remedies = append(remedies, x.Remedy)
	}
	require.Equal(t, []string{
		"--tune omit-requests=0",
		"--tune purge-retries=50,omit-requests=0",
		"--tune omit-requests=0",
		"--replicas 3 --compact-ops 6 --tune omit-requests=0",
	}, remedies)
}
