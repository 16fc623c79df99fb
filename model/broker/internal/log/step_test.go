package log

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Most steps of a search are reads, so their allocations decide its speed.
func TestReadOfALogAllocatesNothing(t *testing.T) {
	p := machine.NewHistory(broker.Rules{Kind: broker.Log}, []operation.Op{{
		F: operation.ListOffsets, Ask: operation.Ask{Which: op.LatestOffset},
		Outcome: operation.Answered, Answer: operation.Answer{Position: operation.At(0)}, Call: 1, Return: 2,
	}})
	p.AddSteps(New(p))
	s, next := p.Initial()[0], make([]search.State, 0, 1)
	require.Zero(t, testing.AllocsPerRun(10, func() { next = p.Apply(s, 0, next[:0]) }))
	require.Len(t, next, 1)
}
