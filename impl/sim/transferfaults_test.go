package sim

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/segment"
	"purgelab/impl/transfer"
)

// clusterWithTransferFaults returns a cluster that corrupts and delays transfer messages.
func clusterWithTransferFaults(t *testing.T, s Spoil) *Cluster {
	c := toyCluster(t, 1, false, &appender{})
	c.Links.SpoilTransfers(s)
	return c
}

func (c *Cluster) onTheirWay() (out []*transfer.Message) {
	list := slices.Clone(c.heap.list)
	slices.SortFunc(list, func(a, b event) int { return int(a.at-b.at) + int(a.seq) - int(b.seq) })
	for _, e := range list {
		if e.kind == evMessage {
			out = append(out, c.Links.messages.list[e.slot].m.Transfer)
		}
	}
	return out
}

func moved(t *transfer.Message) packet {
	return packet{replica.Message{From: 1, To: 1, Transfer: t}, 0}
}

func chunk(offer uint64) *transfer.Message {
	c := &transfer.Chunk{Offer: offer, Data: []byte("whole batches")}
	c.Seal()
	return &transfer.Message{Chunk: c}
}

// Injected corruption flips one bit in a copy of a transfer message. A corrupted snapshot manifest
// no longer matches its ID.
func TestTransferFaultsFlipBits(t *testing.T) {
	c := clusterWithTransferFaults(t, Spoil{Chunk: 1, Manifest: 1})
	sealed := 0
	for range 100 {
		was := chunk(7)
		got := c.Links.injectTransferFaults(moved(was)).m.Transfer.Chunk
		require.Equal(t, chunk(7), was)
		differ := 0
		for i := range got.Data {
			if got.Data[i] != was.Chunk.Data[i] {
				differ++
			}
		}
		require.Equal(t, 1, differ)
		if got.Sum != was.Chunk.Sum {
			sealed++
		}
	}
	require.Greater(t, sealed, 20)
	require.Less(t, sealed, 80)
	require.Equal(t, 100, c.Effects.Moves.FlippedChunks)
	contradict := 0
	for range 100 {
		m := &transfer.Manifest{Term: 2, Point: engine.Point{Incarnation: 1, Applied: 9, Settled: 1, Start: 3, End: 8, Pieces: []segment.Piece{{Base: 3, End: 8, Size: 99, Sum: 5}}}}
		require.NoError(t, m.Check())
		got := c.Links.injectTransferFaults(moved(&transfer.Message{Offer: m, ID: m.ID()})).m.Transfer
		require.Error(t, got.CheckOffer())
		if got.Offer.Check() != nil {
			contradict++
		}
	}
	require.Positive(t, contradict)
	require.Equal(t, 100, c.Effects.Moves.FlippedManifests)
}

// A delayed duplicate of a snapshot chunk arrives just before a chunk of another snapshot, but not
// before one of its own. A delayed request arrives when its receiver boots. After Heal, no
// duplicate arrives.
func TestTransferFaultsDeliverLateDuplicates(t *testing.T) {
	c := clusterWithTransferFaults(t, Spoil{Late: 1})
	c.Links.injectTransferFaults(moved(chunk(7)))
	c.Links.injectTransferFaults(moved(chunk(7)))
	require.Empty(t, c.onTheirWay())
	c.Links.injectTransferFaults(moved(chunk(8)))
	require.Equal(t, []*transfer.Message{chunk(7)}, c.onTheirWay())
	q := &transfer.Message{Request: &transfer.Request{}}
	c.Links.injectTransferFaults(moved(q))
	require.Len(t, c.onTheirWay(), 1)
	c.Links.deliverLateAfterBoot(1, 0)
	require.Equal(t, []*transfer.Message{q, q}, slices.DeleteFunc(c.onTheirWay(), func(m *transfer.Message) bool { return m.Chunk != nil }))
	require.Equal(t, 3, c.Effects.Moves.Late)
	c.Heal()
	c.Links.deliverLateAfterBoot(1, 0)
	c.Links.injectTransferFaults(moved(chunk(9)))
	require.Equal(t, 3, c.Effects.Moves.Late)
}
