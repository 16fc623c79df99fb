package kafka

import (
	"testing"

	"github.com/stretchr/testify/require"

	_ "purgelab/internal/seeds"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

func TestClusterResolvesADeletionOnlyByAHigherOne(t *testing.T) {
	answered := func(f string, position int64) *operation.Op {
		return &operation.Op{F: f, Answer: operation.Answer{Position: operation.At(position)}}
	}
	resolves := (&broker{Config: adapter.Config{Replicas: 3}}).Resolver(&operation.Op{F: operation.DeleteRecords})
	require.False(t, resolves(answered(operation.DeleteRecords, 8)), "the old end is not known yet")
	require.False(t, resolves(answered(operation.Append, 10)))
	require.False(t, resolves(answered(operation.Append, 11)))
	require.False(t, resolves(answered(operation.DeleteRecords, 9)))
	require.True(t, resolves(answered(operation.DeleteRecords, 10)))
}
