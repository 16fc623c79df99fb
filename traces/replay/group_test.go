package replay

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/defect"
	"purgelab/impl/observe"
	"purgelab/internal/suite"
	"purgelab/traces/behaviours"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// drawn returns count random behaviours of the named TLA+ model of a replica group.
func drawn(t *testing.T, name string, count int) (list []*behaviours.Behaviour) {
	t.Helper()
	tool, err := tlc.Find(context.Background(), "../../.tools", os.Stderr)
	require.NoError(t, err)
	all, err := models.Load(specDir)
	require.NoError(t, err)
	all, err = models.Select(all, models.Tiers[len(models.Tiers)-1], []string{name})
	require.NoError(t, err)
	m := all[0]
	require.NoError(t, behaviours.Simulate(context.Background(), tool, specDir, m, count, m.Steps, m.Seed, func(b *behaviours.Behaviour) error {
		list = append(list, b)
		return nil
	}))
	return list
}

// stateOf decodes the state after an action.
func stateOf[S any](a *behaviours.Act) *S {
	s := new(S)
	if err := decode("state", a.State, s); err != nil {
		panic(err)
	}
	return s
}

// completed returns a copy of action a with the parameters that replay derives from the state in b.
func completed(b *behaviours.Behaviour, a *behaviours.Act) *behaviours.Act {
	table, err := tableOf(b)
	if err == nil {
		a, _, err = table.selfContained(a)
	}
	if err != nil {
		panic(err)
	}
	return a
}

// A group of three replicas matches the specification's behaviours, and deviates from them when a
// replication defect is switched on.
func TestGroups(t *testing.T) {
	suite.Integration(t)
	for _, c := range []struct {
		model   string
		count   int
		held    int // how often each of heldOf is there at least
		defects []string
	}{
		{"sim-ordered-group", 60, 20, []string{"local-boundary", "duplicate-purge-wipes", "start-not-replayed"}},
		{"sim-in-place-group", 60, 15, []string{"duplicate-purge-wipes"}},
		{"sim-reset-record-group", 60, 15, []string{"start-not-replayed", "floor-not-kept"}},
		{"sim-advance-group", 20, 20, []string{"start-not-replayed", "whole-batch-deleted", "earliest-from-records"}},
		{"sim-ordered-group-succession", 40, 2, []string{"two-incarnations", "commit-clamped", "lost-disk-unnoticed", "join-once", "boundary-outlives"}},
		{"sim-ordered-group-succession-messages", 15, 2, []string{"two-incarnations", "suspect-acks"}},
		{"sim-ordered-group-rejoin", 15, 2, []string{"lost-disk-unnoticed", "join-once"}},
		{"sim-transfer-group", 150, 20, []string{"older-offer-accepted"}},
		{"sim-transfer-group-succession", 20, 2, []string{"older-offer-accepted", "two-incarnations"}},
		{"sim-transfer-advance-group", 100, 20, []string{"older-offer-accepted"}},
		{"sim-transfer-reset-group", 300, 20, []string{"boundary-not-rebased", "bookmark-no-dirsync"}},
		{"sim-advance-group-succession", 15, 2, []string{"two-incarnations", "suspect-votes", "stale-auto-commit"}},
	} {
		t.Run(c.model, func(t *testing.T) {
			if c.model != "sim-ordered-group-rejoin" {
				skipIfShort(t)
			}
			list := drawn(t, c.model, c.count)
			follows(t, list)
			t.Run("shows", func(t *testing.T) {
				taken, steps := map[observe.Action]int{}, map[string]int{} // of new members
				for _, b := range list {
					for _, a := range b.Acts {
						taken[a.Action]++
						if step := completed(b, &a).With["step"]; step != nil {
							steps[fmt.Sprint(step)]++
						}
					}
				}
				t.Logf("taken: %v, of new members: %v", taken, steps)
				held := heldOf(list)
				t.Logf("held: %v", held)
				for what, n := range held {
					require.GreaterOrEqual(t, n, c.held, what)
				}
				misplaced(t, list)
				begins := strings.Contains(c.model, "succession")
				rejoins := begins && !hasTransfers(list[0]) || strings.Contains(c.model, "rejoin")
				require.Equal(t, rejoins, steps["learner"] > 0 && steps["voter"] > 0 && steps["end"] > 0)
				require.Equal(t, rejoins, taken[observe.Rejoin] > 0)
				require.Equal(t, begins, taken[observe.NewIncarnation] > 0)
				if hasTransfers(list[0]) {
					seen := seenOf(list)
					for _, what := range slices.Sorted(maps.Keys(seen)) {
						t.Logf("%s: %d", what, seen[what])
						require.Positive(t, seen[what], what)
					}
				}
				for _, g := range Groups {
					for _, r := range g.Rows {
						transfers := Moves(&behaviours.Act{Event: observe.Event{Action: r.Action}})
						if title(g.Name, g.InPlace) == designOf(list[0]) && !rejoins && !begins && r.Action != observe.Rejoin && r.Action != observe.NewIncarnation && (!transfers || hasTransfers(list[0])) {
							require.Positive(t, taken[r.Action], "%s is in the table and was never taken", r.Action)
						}
					}
				}
				finds(t, list, c.defects)
				// A wrong expectation about one replica is reported.
				b := list[0]
				last := &b.Acts[len(b.Acts)-1]
				for name, v := range last.State["rep"].(map[string]any) {
					if f := v.(map[string]any); f["up"] == true {
						f["applied"] = f["applied"].(float64) + 1
						diff, err := Replay(b, 0)
						require.NoError(t, err)
						require.NotNil(t, diff)
						require.Equal(t, "rep."+name+".applied", diff.Field)
						f["applied"] = f["applied"].(float64) - 1
					}
				}
			})
		})
	}
}

// finds requires that each defect makes the implementation differ from the behaviours.
func finds(t *testing.T, list []*behaviours.Behaviour, defects []string) {
	for _, name := range defects {
		d, err := defect.Parse(name)
		require.NoError(t, err)
		diff := first(t, list, d)
		require.NotNil(t, diff, name)
		t.Logf("%s: %v", name, diff)
	}
}
