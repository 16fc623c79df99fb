package check

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict"
	"purgelab/model"
)

// A valid history that the checker has rejected stands for a rule that only the reference model has.
func TestDisagreementNamesBothModels(t *testing.T) {
	for seed := uint64(1); seed <= 3; seed++ {
		rec, _ := generate(seed, shape{clients: 4, ops: 100, unknown: 0.02, keys: 2, sessions: true})
		ops, err := rec.Operations()
		require.NoError(t, err)
		var r Result
		r.noteDisagreement(model.Semantics{}, ops)
		require.Contains(t, r.Reason, "the models disagree", "seed %d", seed)
	}
	for _, file := range []string{"model/step.go", "model/broker/internal/log/step.go"} {
		require.Contains(t, bothModels, " "+file)
		require.FileExists(t, "../../"+file)
	}
}

func TestBothModelsRejectALostAppend(t *testing.T) {
	v, _, err := History(context.Background(), broken(t), Options{})
	require.NoError(t, err)
	require.Equal(t, verdict.Fail, v.Verdict)
	require.NotContains(t, v.Reason, "disagree")
}
