package kafkaapi

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/op"
)

// Two compactions overlap, and the first one's copy arrives last.
func TestCopyDoesNotOverrideLaterCommit(t *testing.T) {
	log := []commit{{origin: -1, offset: 10}, {origin: -1, offset: 20}, {origin: 1, offset: 20}, {origin: 0, offset: 10}}
	for start := range 3 {
		cache := offsetCache{groups: map[string]map[partitionID]commit{}}
		for at := start; at < len(log); at++ {
			_, err := cache.apply(op.Offset(at), op.Record{Payload: log[at].encode()})
			require.NoError(t, err)
		}
		require.Equal(t, commit{origin: 1, offset: 20}, cache.groups[""][partitionID{}], "start %d", start)
		require.Equal(t, commit{}.size(), cache.liveBytes)
	}
}

func TestFullCacheAcceptsOnlyUpdates(t *testing.T) {
	cache := offsetCache{groups: map[string]map[partitionID]commit{"g": {{}: {group: "g"}}}, liveBytes: maxCommitBytes}
	require.True(t, cache.fits([]commit{{group: "g", offset: 5}}))
	require.False(t, cache.fits([]commit{{group: "g", metadata: "longer"}}))
	require.False(t, cache.fits([]commit{{group: "h"}}))
}

func TestCommitEncoding(t *testing.T) {
	c := commit{origin: 1, group: "g", partition: partitionID{2, 3}, offset: 4, leaderEpoch: 5, metadata: "m"}
	stored := op.Payload(strings.ReplaceAll("\x01.......\x01.\x01g...\x02...\x03.......\x04...\x05.\x01m", ".", "\x00"))
	require.Equal(t, stored, c.encode())
	decoded, err := decodeCommit(stored)
	require.NoError(t, err)
	require.Equal(t, c, decoded)
	for i := range len(stored) {
		_, err := decodeCommit(stored[:i])
		require.Error(t, err)
	}
	_, err = decodeCommit("\x02" + stored[1:])
	require.EqualError(t, err, "unsupported version 2 of a commit")
}
