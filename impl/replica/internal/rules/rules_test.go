package rules

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

// A bookmark (consumer offset) should never lie beyond the end offset. If one does, a poll from it
// returns no messages.
func TestPlanAboveTheEnd(t *testing.T) {
	_, n, refusal, err := PlanPoll(above{}, &op.Request{Kind: op.Poll, Strategy: op.Next, Max: 5})
	require.NoError(t, err)
	require.Nil(t, refusal)
	require.Zero(t, n)
}

// above is a stub of an empty partition with a bookmark at offset 7, beyond its end.
type above struct{}

func (above) Facts() engine.Facts { return engine.Facts{Incarnation: 1} }

func (above) Bookmark(op.Key) (op.Position, bool) {
	return op.Position{Incarnation: 1, Offset: 7}, true
}

func (above) FirstAt(op.Timestamp) (op.Offset, op.Timestamp, bool, error) { return 0, 0, false, nil }
