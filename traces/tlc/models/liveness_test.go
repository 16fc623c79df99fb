package models

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// Liveness models run early if a guard may have become stricter, but not if one is gone or an effect has changed.
func TestLivenessRunsEarlyForChangedGuard(t *testing.T) {
	suite.Integration(t)
	tool := sharedTLC(t)
	for _, c := range []struct {
		old, new string
		early    bool
	}{
		{`/\ n > 0`, `/\ n > 0 /\ rep[s].end > 0`, true},
		{"n <= rep[s].applied", "n < rep[s].applied", true},
		{"    /\\ n > 0\n", "", false},
		{"!.applied = n]", `!.applied = IF n > 0 /\ f.up THEN n ELSE 0]`, false},
	} {
		edit, err := ReadEdit(specDir, editedSpec(t, "TransferGroup.tla", c.old, c.new))
		require.NoError(t, err)
		plan, err := edit.Plan(t.Context(), tool, "full")
		require.NoError(t, err)
		place := func(name string) int {
			return slices.IndexFunc(plan.Models, func(m Model) bool { return m.Name == name })
		}
		require.Equal(t, c.early, place("in-place-transfer-liveness") < place("random-ordered-transfer-group"), c.new)
	}
}
