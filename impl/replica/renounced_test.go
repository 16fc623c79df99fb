package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine/store/memstore"
)

// renounceAndSeal restarts replica 3 with a message database that does not match its journal, so
// that it rejoins under a new member ID. It then tells the replica that its incarnation has ended.
func (c *cluster) renounceAndSeal() {
	c.crashAndRecover(3)
	require.ErrorIs(c.t, c.stopped[3], corrupt.ErrCorrupt)
	require.NoError(c.t, c.boot(3))
	c.step(3, Input{Seal: true})
	require.True(c.t, c.replicas[2].Standing().Suspect)
}

func TestRenouncedLogCountsAgainWhenItsStoreIsBack(t *testing.T) {
	s := &memstore.Store{}
	c := newStoreCluster(t, func(cfg *Config) { cfg.CheckpointOps = 1 }, nil, nil, over(s))
	c.append("a")
	c.pass(10)
	intact, log := s.Clone(), c.replicas[2].Standing().Evidence
	s.Restore(&memstore.Store{})
	c.renounceAndSeal()
	require.True(t, c.replicas[2].Standing().Copied, "it does not verify")

	s.Restore(intact)
	c.crashAndRecover(3)
	require.Equal(t, Standing{Suspect: true, Sealed: true, Evidence: log}, c.replicas[2].Standing())
	require.Equal(t, intact, s.Clone())
}

func TestJournalBehindItsStoreNeverCounts(t *testing.T) {
	c := newStoreCluster(t, func(*Config) {}, nil, nil, over(&memstore.Store{}))
	c.append("a")
	c.pass(10)
	older := c.disks[2].Clone()
	c.append("b")
	c.pass(10)
	c.replicas[2], c.disks[2] = nil, older
	c.replicas[0], c.replicas[1] = nil, nil
	c.renounceAndSeal()
	require.True(t, c.replicas[2].Standing().Copied)
}
