package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

func TestCoverageCountsEvents(t *testing.T) {
	type events = []observe.Event
	var (
		old      = observe.Event{Action: observe.Materialize, Kind: "append", End: 2}
		begin    = observe.Event{Action: observe.PurgeBegin, Generation: 1}
		complete = observe.Event{Action: observe.PurgeComplete, Generation: 1}
		boot     = observe.Event{Action: observe.Boot}
		install  = observe.Event{Action: observe.CommitInstall, Generation: 1}
		deletion = observe.Event{Action: observe.Materialize, Kind: "advance", Op: 3, Start: 1, End: 2}
	)
	commit := func(g op.Generation, end op.Offset) observe.Event {
		return observe.Event{Action: observe.Commit, Kind: "purge", Op: 9, Generation: g, End: end}
	}
	for name, c := range map[string]struct {
		design string
		events events
		want   Coverage
	}{
		"a purge":                   {"ordered", events{old, begin, complete}, Coverage{Purges: 1}},
		"a purge of nothing":        {"ordered", events{begin, complete}, Coverage{}},
		"a retry after an append":   {"ordered", events{complete, commit(1, 2)}, Coverage{Retries: 1}},
		"a retry without one":       {"ordered", events{complete, commit(1, 0)}, Coverage{}},
		"the next purge":            {"ordered", events{complete, commit(2, 2)}, Coverage{}},
		"a restart within a purge":  {"ordered", events{old, begin, boot, complete}, Coverage{Purges: 1, Recoveries: 2}},
		"a restart after it":        {"ordered", events{begin, complete, boot}, Coverage{}},
		"a lost disk":               {"ordered", events{begin, {Action: observe.Rejoin}, boot}, Coverage{}},
		"an install across a purge": {"ordered", events{install}, Coverage{Installs: 2}},
		"an install after it":       {"ordered", events{complete, install}, Coverage{}},
		"a deletion":                {"ordered", events{old, deletion, boot}, Coverage{}},
		"a replayed deletion":       {"advance", events{old, deletion, boot, deletion}, Coverage{Purges: 1, Recoveries: 2}},
	} {
		counter := newCoverageCounter(&Settings{Design: c.design, Replicas: 2}, 1)
		for _, e := range c.events {
			for e.Replica = 1; e.Replica <= 2; e.Replica++ {
				counter.observe(&e)
			}
		}
		require.Equal(t, c.want, counter.Coverage, name)
	}
}

// Without faults a run tests only the purge. The flags that the commands then suggest test the rest.
func TestCoverageOfRuns(t *testing.T) {
	suite.Integration(t)
	for _, design := range []string{"ordered", "advance", "reset-record"} {
		plain := mustRun(t, Settings{Seed: 1, Design: design}).Coverage
		require.Positive(t, plain.Purges, design)
		require.Equal(t, Coverage{Purges: plain.Purges}, plain, design)

		s := Settings{Design: design, Faults: "aimed", CompactOps: 6, Tune: "purge-retries=50", Checker: "fast"}
		sum, err := (&Sweep{Settings: s, From: 1, To: 8}).Run(t.Context())
		require.NoError(t, err)
		c := sum.Coverage
		require.Positive(t, min(c.Purges, c.Retries, c.Recoveries, c.Installs), "%s: %+v", design, c)
	}
}
