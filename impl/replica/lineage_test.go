package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica/internal/datadir"
	"purgelab/model/op"
)

// Incarnation 2 may have been forced from a shorter log, and then stored other messages at these offsets.
func TestPositionOfASkippedIncarnationIsStale(t *testing.T) {
	l := lineage{
		spans:   []datadir.Span{{Incarnation: 1}},
		current: 3,
		starts:  []incarnationStart{{Incarnation: 3, Agreed: op.Position{Incarnation: 1, Offset: 5}}},
	}
	require.True(t, l.stillValid(op.Position{Incarnation: 1, Offset: 3}, 0))
	require.False(t, l.stillValid(op.Position{Incarnation: 2, Offset: 3}, 0))
	require.True(t, l.stillValid(op.Position{Incarnation: 3, Offset: 3}, 0))
}
