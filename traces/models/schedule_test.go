package models

import (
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
