package models

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/suite"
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

func TestSampleContinuesBetweenPreviews(t *testing.T) {
	var previews, samples []turn
	for i, name := range strings.Split("abcdef", "") {
		m := Model{Name: name, Mode: "simulate", Count: 8, Seconds: 20}
		previews, samples = append(previews, turn{Model: m, preview: true, lead: i == 0}), append(samples, turn{Model: m})
	}
	var order []string
	for _, next := range sampleTurns(previews, samples) {
		order = append(order, fmt.Sprint(next.Name, next.model().Count))
	}
	require.Equal(t, "a4 b2 c2 a8 d2 e2 f2 b8 c8 d8 e8 f8", strings.Join(order, " "))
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

	done := Outcome{Model: modelNamed(t, sample), Sample: &Sample{Actions: map[string]int{"Commit": 9}}}
	queue := plan.postponeIdleSamples(plan.turns, done)
	require.Greater(t, place(queue, sample), place(queue, exhaustive))
	done.Sample.Actions["StageChunk"] = 1
	require.Equal(t, plan.turns, plan.postponeIdleSamples(plan.turns, done))
}
