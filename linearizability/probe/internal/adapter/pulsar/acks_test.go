package pulsar

import (
	"testing"

	"github.com/stretchr/testify/require"

	_ "purgelab/internal/seeds"
	"purgelab/model/operation"
)

func TestStatsShowAnAck(t *testing.T) {
	stats := cursorStats{MarkDeletePosition: "3:0", IndividuallyDeletedMessages: "[(3:1..3:4],(4:-1..4:0]]"}
	for text, want := range map[string]bool{"2:9": true, "3:0": true, "3:1": false, "3:2": true, "3:4": true, "3:5": false, "4:0": true, "4:1": false} {
		at, err := operation.ParsePosition(text)
		require.NoError(t, err)
		require.Equal(t, want, stats.hasAcknowledged(at), text)
		require.False(t, cursorStats{}.hasAcknowledged(at))
	}
}
