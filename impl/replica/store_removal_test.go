package replica

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/engine/store/memstore"
	"purgelab/impl/storage/engine/tagged"
	"purgelab/model/op"
)

// slowRemoval is a store on which a call times out if it removes too many batches at once.
type slowRemoval struct {
	memstore.Store
	limit int
}

var errChunk = errors.New("statement timeout")

func (s *slowRemoval) Remove(ctx context.Context, log string, after, upTo op.Offset, limit int) (op.Offset, error) {
	if limit > s.limit {
		return after, errChunk
	}
	return s.Store.Remove(ctx, log, after, upTo, limit)
}

func (s *slowRemoval) Drop(ctx context.Context, log string, limit int) (bool, error) {
	if limit > s.limit {
		return false, errChunk
	}
	return s.Store.Drop(ctx, log, limit)
}

func (s *slowRemoval) batches(t *testing.T) (n int) {
	logs, err := s.Logs(t.Context(), "")
	require.NoError(t, err)
	for _, log := range logs {
		n += len(s.Batches(log))
	}
	return n
}

func filledStore(t *testing.T, design Design) (*cluster, *slowRemoval) {
	s := &slowRemoval{}
	c := newClusterOf(t, 1, func(cfg *Config) { cfg.Design, cfg.Engine = design, tagged.Factory{Store: s, Kind: "test"} })
	c.elect()
	c.appendKilobytes(50)
	c.pass(1)
	return c, s
}

func TestFailingRemovalFromAStoreShowsAndShrinks(t *testing.T) {
	for _, design := range []Design{Ordered, Advance} {
		c, s := filledStore(t, design)
		c.purgeFirst()
		c.passTicks(300)
		status := c.replicas[0].View().Removal
		require.InDelta(t, 50_000, status.Bytes, 5000, design)
		require.Positive(t, status.Failures)
		require.ErrorContains(t, status.Err, errChunk.Error())

		s.limit = 10
		c.passTicks(1500)
		require.Zero(t, s.batches(t), design)
		status = c.replicas[0].View().Removal
		require.Zero(t, status.Bytes)
		require.NoError(t, status.Err)
	}
}

func TestFailingSweepShowsAndShrinks(t *testing.T) {
	_, s := filledStore(t, Advance)
	var left int64
	sweep := func() error {
		return store.SweepWatched(t.Context(), s, 1, 1, func(op.Partition, op.Incarnation) bool { return false }, func(bytes int64) { left = bytes })
	}
	require.ErrorIs(t, sweep(), errChunk)
	require.InDelta(t, 50_000, left, 5000)

	s.limit = 10
	require.NoError(t, sweep())
	require.Zero(t, s.batches(t))
	require.Zero(t, left)
}
