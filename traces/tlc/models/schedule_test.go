package models

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

func TestLanesAlternateByTheirShares(t *testing.T) {
	turns := func(name string, n int, seconds float64) (list []turn) {
		for range n {
			list = append(list, turn{Model: Model{Name: name, Seconds: seconds}})
		}
		return list
	}
	order := ""
	for _, next := range alternate(lane{2, turns("a", 6, 10)}, lane{1, turns("b", 3, 10)}, lane{1, turns("c", 1, 40)}) {
		order += next.Name
	}
	require.Equal(t, "abaabacaba", order)
}

// The inductive invariant fails as soon as a cache is stale, but the counterexample goes on to what clients see.
func TestGuaranteeIsShownInPlaceOfInv(t *testing.T) {
	suite.Integration(t)
	dir := editedSpec(t, "DeleteRecords.tla", "![s][p] = row[p].marks", "![s][p] = IF @.end = Latest(p) THEN @ ELSE row[p].marks")
	o := checkOne(t.Context(), sharedTLC(t), modelNamed(t, "delete-records-fencing").Uncounted(), Options{Dir: dir})
	require.Equal(t, tlc.Fail, o.Verdict)
	require.False(t, auxiliary(o.Got()), o.Got())
	require.Equal(t, "Inv is violated too; this counterexample shows the guarantee", o.Notes)
	require.Regexp(t, "a fetch finds offset 0|start offset of partition 0 fell from 1 to 0", o.Harm.Summary())
}

// These wrong rules pass every model with one server or one topic, or with three ops.
func TestWiderBounds(t *testing.T) {
	suite.Integration(t)
	tool := sharedTLC(t)
	for _, c := range []struct{ model, file, old, new, want string }{
		{"delete-records-recreation", "DeleteRecords.tla", "b.end <= Earliest(b.p)", `\E s \in Servers : b.end <= cache[s][b.p].start`,
			"but false that a fetch finds offset 0"},
		{"purge-consumer", "Purge.tla", `(Received(g, o) /\ g = mem.gen)`, "Received(g, o)", "the consumer has received"},
	} {
		o := checkOne(t.Context(), tool, modelNamed(t, c.model).Uncounted(), Options{Dir: editedSpec(t, c.file, c.old, c.new)})
		require.Contains(t, o.Harm.Summary(), c.want, o.Problem)
	}
}

func TestModelsThatCannotReachTheEditRunLast(t *testing.T) {
	suite.Integration(t)
	edit, err := ReadEdit(specDir, editedSpec(t, "TransferGroup.tla", "e.op <= pin[s].n", "e.op < pin[s].n")) // under IF InPlace
	require.NoError(t, err)
	plan, err := edit.Plan(t.Context(), sharedTLC(t), "smoke")
	require.NoError(t, err)
	place := func(queue []turn, name string) int {
		return slices.IndexFunc(queue, func(t turn) bool { return t.Name == name })
	}
	const sample, exhaustive = "random-in-place-transfer-group", "in-place-transfer-group-few"
	require.Less(t, place(plan.turns, sample), place(plan.turns, exhaustive))
	require.Less(t, place(plan.turns, exhaustive), place(plan.turns, "random-ordered-transfer-group"))
}

// No large model may delay a sample that can evaluate the edit, even if a changed guard gives liveness a large share.
func TestEverySampleHasATurnBeforeAnyLargeModel(t *testing.T) {
	suite.Integration(t)
	edit, err := ReadEdit(specDir, editedSpec(t, "TransferGroup.tla", `/\ n > 0`, `/\ n > 0 /\ rep[s].end > 0`))
	require.NoError(t, err)
	plan, err := edit.Plan(t.Context(), sharedTLC(t), "full")
	require.NoError(t, err)
	large := slices.IndexFunc(plan.turns, func(t turn) bool { return t.Seconds > smallSeconds && !t.preview })
	samples := slices.DeleteFunc(slices.Clone(plan.Models), func(m Model) bool { return !m.Samples() || plan.switchesEditOff(m) })
	require.Greater(t, len(samples), 2)
	for _, m := range samples {
		require.True(t, slices.ContainsFunc(plan.turns[:large], func(t turn) bool { return t.Model == m }), m.Name)
	}
}
