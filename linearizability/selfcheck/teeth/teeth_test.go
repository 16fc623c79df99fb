package teeth

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/internal/suite"
	"purgelab/linearizability/run/scenario"
	"purgelab/linearizability/verdict"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// sample returns the whole table, or outside the nightly suite only the named defects.
func sample(t *testing.T, table []Tooth, names ...string) []Tooth {
	if suite.Exhaustive() {
		return table
	}
	some, err := Select(table, names)
	require.NoError(t, err)
	return some
}

// Each defect that the invariants detect violates one of its known properties, and the
// same runs pass without it. `make teeth` covers the other layers, which take longer.
func TestBoot(t *testing.T) {
	m := Make(context.Background(), Options{Teeth: sample(t, Table, "marker-no-dirsync", "end-from-records", "held-dropped"), Layers: []Layer{Boot}})
	for i := range m.Rows {
		for _, c := range m.Rows[i].Cells {
			if c.Outcome != NotExpected && c.Outcome != Caught {
				t.Errorf("%s: %s: %s\nreplay: %s", c.Defect, c.Short(), c.Reason, c.Replay)
			}
		}
	}
	require.Equal(t, verdict.Pass, m.Verdict(), "%v", m.Controls)
}

// Each defect that the linearizability check detects within a few runs is caught, and the same runs
// pass without the defect.
func TestHistory(t *testing.T) {
	quick, err := Select(Table, []string{"replay-below-boundary", "local-boundary", "poll-below-start-accepted", "start-not-stored", "sessions-lost-at-purge"})
	require.NoError(t, err)
	m := Make(context.Background(), Options{Teeth: sample(t, quick, "poll-below-start-accepted"), Layers: []Layer{History}})
	require.Equal(t, verdict.Pass, m.Verdict(), "%+v", m)
}

// Every defect of the implementation has a row with valid names. Each row that TLC must
// catch has a model that violates the row's property.
func TestTable(t *testing.T) {
	list, err := models.Load("../../../spec")
	require.NoError(t, err)
	seen := map[string]bool{}
	for _, x := range Table {
		require.False(t, seen[x.Name], x.Name)
		seen[x.Name] = true
		_, err := replica.ParseDesign(x.Design)
		require.NoError(t, err)
		require.NotEmpty(t, x.Must, x.Name)
		model, modelled := modelOf(x.Name, list)
		require.True(t, modelled || !x.must(Spec), x.Name)
		if x.must(Spec) {
			require.True(t, x.lists(model.Expect), "%s: the manifest says %s", x.Name, model.Expect)
		}
		require.Equal(t, slices.Contains(defect.Names(), x.Name), x.must(Boot) || x.must(History) || x.must(Scenario), "%s: there is a switch, or none", x.Name)
	}
	for _, name := range defect.Names() {
		require.True(t, seen[name], "%s is in no row of the table", name)
	}
}

// A scenario that names a defect fails as it states, and only with that defect.
func TestScenarios(t *testing.T) {
	own, err := scenario.Own()
	require.NoError(t, err)
	table := sample(t, WithScenarios(Table, own), "sync-retried", "complete-early", "incarnation-without-majority")
	m := Make(context.Background(), Options{Teeth: table, Layers: []Layer{Scenario}, Scenarios: own})
	require.Equal(t, verdict.Pass, m.Verdict(), "%v", m.Controls)
	_, caught, _, _ := m.Sum()
	require.GreaterOrEqual(t, caught, min(31, len(table)))

	none := Tooth{Name: "vote-before-sync", Must: onlyScenario}
	m = Make(context.Background(), Options{Teeth: []Tooth{none}, Layers: []Layer{Scenario}})
	require.Equal(t, Missed, m.Rows[0].Cells[4].Outcome, "no scenario")
	wrong := *scenariosOf(own, "sync-retried")[0]
	wrong.Red = "SessionOnce"
	m = Make(context.Background(), Options{Teeth: []Tooth{{Name: "sync-retried", Must: onlyScenario}}, Layers: []Layer{Scenario}, Scenarios: []*scenario.Scenario{&wrong}})
	require.Equal(t, Missed, m.Rows[0].Cells[4].Outcome, "another property is violated")
	ended, end := context.WithCancel(context.Background())
	end()
	m = Make(ended, Options{Teeth: table, Layers: []Layer{Scenario}, Scenarios: own})
	require.Equal(t, verdict.Undecided, m.Verdict())
}

// A defect that causes no failure is reported as missed, and a violation of another
// property does not count as a catch.
func TestNotCaught(t *testing.T) {
	none := Tooth{Name: "vote-before-sync", Design: "ordered", Property: "AckDurable", Must: []Layer{Boot, History}, Faults: "none"}
	m := Make(context.Background(), Options{Teeth: []Tooth{none}, Layers: Layers, Runs: 2})
	require.Equal(t, Missed, m.Rows[0].Cells[1].Outcome)
	require.Equal(t, Missed, m.Rows[0].Cells[3].Outcome)
	require.Equal(t, NotExpected, m.Rows[0].Cells[0].Outcome)
	require.Equal(t, verdict.Fail, m.Verdict())

	wrong := Tooth{Name: "end-from-records", Design: "advance", Property: "OffsetUnique", Must: []Layer{Boot}, Faults: "network"}
	m = Make(context.Background(), Options{Teeth: []Tooth{wrong}, Layers: Layers})
	require.Equal(t, Other, m.Rows[0].Cells[3].Outcome)
	require.Equal(t, verdict.Fail, m.Verdict())
}

// Without TLC, or after an interrupt, a defect is neither caught nor missed.
func TestUndecided(t *testing.T) {
	list, err := models.Load("../../../spec")
	require.NoError(t, err)
	one, err := Select(Table, []string{"marker-no-dirsync"})
	require.NoError(t, err)
	o := Options{Teeth: one, Layers: []Layer{Spec, Trace}, Models: list, Spec: "../../../spec", Tool: func(context.Context) (tlc.Tool, error) {
		return tlc.Tool{}, errors.New("no Java")
	}}
	done := 0
	o.Progress = func(n, all int) { done = n; require.Equal(t, 2, all) }
	m := Make(context.Background(), o)
	require.Equal(t, 2, done)
	require.Equal(t, verdict.Undecided, m.Verdict())
	require.Contains(t, m.Rows[0].Cells[0].Reason, "no Java")

	ended, end := context.WithCancel(context.Background())
	end()
	m = Make(ended, Options{Teeth: Table, Layers: []Layer{Boot, History}})
	require.Equal(t, verdict.Undecided, m.Verdict())
	_, caught, missed, undecided := m.Sum()
	require.Zero(t, caught+missed)
	require.NotZero(t, undecided)
}

// The manifest, scenarios, stored pages and users may name a defect by its former name.
func TestFormerNames(t *testing.T) {
	const former, current = "few-shown", "incarnation-without-majority"
	rows, err := Select(Table, []string{former})
	require.NoError(t, err)
	require.Equal(t, current, rows[0].Name)
	require.Len(t, WithModels(Table, []models.Model{{Defect: former}}), len(Table))
	require.Len(t, scenariosOf([]*scenario.Scenario{{Defect: former}}, current), 1)
	page := "| defect | design | breaks |\n|---|---|---|\n| " + former + " | ordered | AckDurable |\n"
	require.Contains(t, (&Matrix{}).Markdown(page, true), "| "+current+" |")
}

func TestSelect(t *testing.T) {
	_, err := Select(Table, []string{"no-such"})
	require.ErrorContains(t, err, `unknown defect "no-such"`)
	extra := WithModels(Table, []models.Model{{Name: "defect-new", Module: "MCAdvance.tla", Expect: "StartMonotone", Defect: "new"}, {Defect: "local-boundary"}, {Defect: "bookmark-unbounded", Expect: "BookmarkBound"}})
	require.Len(t, extra, len(Table)+1)
	require.Equal(t, Tooth{Name: "new", Design: "advance", Property: "StartMonotone", Must: onlySpec}, extra[len(Table)])
	i := slices.IndexFunc(extra, func(t Tooth) bool { return t.Name == "bookmark-unbounded" })
	require.Equal(t, append(slices.Clone(historyTraceBoot), Spec), extra[i].Must)
	require.Equal(t, historyTraceBoot, Table[i].Must, "the table itself is as it was")
}

// Every defect that trace validation must catch has a pattern for the rule that it breaks, and only
// a rejection that matches the pattern counts as a catch.
func TestConditions(t *testing.T) {
	for _, x := range Table {
		require.Equal(t, x.must(Trace), conditions[x.Name] != nil, x.Name)
	}
	require.Len(t, conditions, len(slices.DeleteFunc(slices.Clone(Table), func(x Tooth) bool { return !x.must(Trace) })))
	require.Equal(t, "is already settled", condition("duplicate-purge-wipes", "generation 1: 1 is already settled"))
	require.Equal(t, "does not match the agreed log", condition("start-not-replayed", `op 9 does not match the agreed log, which has an advance to offset 1`))
	require.Empty(t, condition("duplicate-purge-wipes", "the replica is down"))
	require.Empty(t, condition("no-such", "the replica is down"))
}
