package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/engine/store/memstore"
	"purgelab/impl/storage/engine/tagged"
	"purgelab/model/op"
)

// twin returns a second one-replica cluster, not yet started, that has a copy of c's disk and
// shares c's message database.
func (c *cluster) twin() *cluster {
	twin := newCluster(c.t, 1, 0)
	twin.replicas[0], twin.disks[0], twin.engines, twin.boots, twin.now = nil, c.disks[0].Clone(), c.engines, 100, c.now
	return twin
}

func TestSecondWriterFencesTheFirst(t *testing.T) {
	for _, req := range []*op.Request{
		{Kind: op.Append, Payloads: []op.Payload{"lost"}},
		{Kind: op.DeleteRecords, At: op.Position{Offset: -1}, Bare: true},
		{Kind: op.Purge, Intent: 1},
		nil, // an idle writer finds out too
	} {
		first, s := newStoreReplica(t)
		second := first.twin()
		second.crashAndRecover(1)
		second.append("g")
		if req != nil {
			token := first.ask(req)
			first.pass(1)
			require.NotContains(t, first.answers, token)
		} else {
			first.pass(6100)
		}
		require.ErrorIs(t, first.stopped[1], engine.ErrFenced)
		require.Equal(t, "g0 0..7 [0,3) [3,5) [5,6) [6,7)", storeContents(s))
		require.Equal(t, "ok i1:g0:0 a b c d e f g", second.first())
	}
}

// requireRefusal checks that a single replica stops without a change to the store, and does not
// start again.
func requireRefusal(t *testing.T, c *cluster, s *memstore.Store, why string) {
	before := s.Clone()
	c.crashAndRecover(1)
	require.ErrorIs(t, c.stopped[1], corrupt.ErrCorrupt)
	require.ErrorContains(t, c.stopped[1], why)
	require.ErrorContains(t, c.boot(1), why)
	require.Equal(t, before, s.Clone())
}

func TestStoreBehindTheCheckpoint(t *testing.T) {
	c, s := newStoreReplica(t)
	old := s.Clone()
	c.deleteBelow(3)
	c.pass(30)
	recent := s.Clone()
	c.append("g")

	s.Restore(&memstore.Store{})
	requireRefusal(t, c, s, "the store was emptied")
	s.Restore(old)
	require.ErrorContains(t, c.boot(1), "is behind the checkpoint")
	s.Restore(recent) // the journal has the rest
	c.crashAndRecover(1)
	require.Equal(t, "ok i1:g0:3 d e f g", c.first())
}

func TestStoreAheadOfTheJournal(t *testing.T) {
	c, s := newStoreReplica(t)
	backup, another, beforePurge := c.twin(), c.twin(), c.twin()
	c.append("g")
	requireRefusal(t, backup, s, "is ahead of the journal")
	another.emptyDisk(1)
	another.format(1)
	requireRefusal(t, another, s, "is ahead of the journal")
	c.purge(1)
	c.pass(10)
	requireRefusal(t, beforePurge, s, "is ahead of the data directory")
	require.Equal(t, op.OK, c.append("h").Code, "a refused writer fences nobody")
}

func TestStoreOfAnotherHistory(t *testing.T) {
	_, other := newStoreReplica(t)
	s := &memstore.Store{}
	c := newStoreCluster(t, func(*Config) {}, over(s))
	for range 4 {
		c.append("x")
	}
	s.Restore(other)
	c.crashAndRecover(1)
	require.ErrorContains(t, c.stopped[1], "does not match the journal")
}

func TestStoreLosesDataWhileInUse(t *testing.T) {
	poll := &op.Request{Kind: op.Poll, Strategy: op.First, Max: 10}
	removeSecond := func(s *memstore.Store) {
		_, err := s.Remove(t.Context(), storedLogs(s)[0], 3, 5, 1)
		require.NoError(t, err)
	}
	for _, x := range []struct {
		damage func(*memstore.Store)
		req    *op.Request
		why    string
	}{
		{func(s *memstore.Store) { s.Restore(&memstore.Store{}) }, &op.Request{Kind: op.Append, Payloads: []op.Payload{"g"}}, "the store was emptied"},
		{func(s *memstore.Store) { s.Restore(&memstore.Store{}) }, poll, "has lost the record at offset 0"},
		{removeSecond, poll, "has lost the record at offset 3"},
		{removeSecond, &op.Request{Kind: op.ListOffsets, Which: op.OffsetForTimestamp, Timestamp: 2}, "has lost the record at offset 4"},
		{func(s *memstore.Store) { s.Batches(storedLogs(s)[0])[1].Data[44] ^= 1 }, poll, "batch checksum"},
		{func(s *memstore.Store) { s.Batches(storedLogs(s)[0])[1].Timestamp++ }, poll, "lists offsets 3 to 5"},
	} {
		s := &memstore.Store{}
		c := newStoreCluster(t, func(*Config) {}, over(s))
		for i, payloads := range [][]op.Payload{{"a", "b", "c"}, {"d", "e"}, {"f"}} {
			c.do(&op.Request{Kind: op.Append, Payloads: payloads, Batch: &op.Batch{Timestamp: op.Timestamp(i + 1), Producer: -1}})
		}
		c.pass(1 + quietTicks)
		x.damage(s)
		token := c.ask(x.req)
		c.settle()
		require.NotContains(t, c.answers, token)
		require.ErrorIs(t, c.stopped[1], corrupt.ErrCorrupt)
		require.ErrorContains(t, c.stopped[1], x.why)
	}
}

func TestReplicaRejoinsAfterItsStoreWasEmptied(t *testing.T) {
	s := &memstore.Store{}
	c := newStoreCluster(t, func(cfg *Config) { cfg.CheckpointOps = 1 }, nil, nil, over(s))
	c.append("a")
	c.pass(10)
	s.Restore(&memstore.Store{})
	c.crashAndRecover(3)
	require.ErrorIs(t, c.stopped[3], corrupt.ErrCorrupt)

	s.Inject = failing(memstore.Refused)
	require.ErrorIs(t, c.boot(3), engine.ErrUnavailable, "an outage is no reason to give up the member")
	s.Inject = nil
	require.NoError(t, c.boot(3))
	require.ErrorIs(t, c.replicas[2].Report().Suspect, corrupt.ErrCorrupt)
	c.pass(300)
	require.False(t, c.replicas[2].View().Joining)
	require.Equal(t, "g0 0..1 [0,1)", storeContents(s))
}

func TestAnotherKindOfStorageIsRefused(t *testing.T) {
	s := &memstore.Store{}
	kinds := []engine.Factory{nil, over(s), tagged.Factory{Store: s, Kind: "other"}}
	for _, checkpointOps := range []int{1, 1000} {
		for written := range kinds {
			s.Restore(&memstore.Store{})
			c := newStoreCluster(t, func(cfg *Config) { cfg.CheckpointOps = checkpointOps }, kinds[written], nil, nil)
			c.append("a")
			c.pass(10)
			for opened := range kinds {
				c.crash(1, false)
				c.engines[1] = kinds[opened]
				if err := c.boot(1); opened == written {
					require.NoError(t, err)
					require.NoError(t, c.replicas[0].Report().Suspect)
				} else {
					require.True(t, is[*engine.StorageError](err), "written with %d, opened with %d: %v", written, opened, err)
				}
			}
		}
	}
	_, err := Open(Config{Design: ResetRecord, Engine: over(s)})
	require.ErrorContains(t, err, "reset-record")
}

type volatileStore struct{ *memstore.Store }

func (volatileStore) Volatile() bool { return true }

func TestVolatileStoreIsRebuiltFromTheJournal(t *testing.T) {
	s := &memstore.Store{}
	c := newStoreCluster(t, func(cfg *Config) { cfg.CheckpointOps, cfg.Compact = 1, Compaction{Ops: 1} }, over(volatileStore{s}))
	c.append("old")
	c.purge(1)
	c.append("a")
	c.append("b", "c")
	c.deleteBelow(2)
	for _, lost := range []bool{false, true, true} {
		c.pass(30)
		if lost {
			s.Restore(&memstore.Store{})
		}
		c.crashAndRecover(1)
		require.Equal(t, "ok i1:g1:2 c", c.first())
		require.Equal(t, "g1 2..3 [1,3)", storeContents(s))
	}
}

func TestSweepDropsOnlyWhatIsNotKept(t *testing.T) {
	s := &memstore.Store{}
	newStoreCluster(t, func(*Config) {}, over(s), over(s), over(s)).append("a")
	require.Len(t, storedLogs(s), 3)
	for _, keep := range []bool{true, false} {
		require.NoError(t, store.Sweep(t.Context(), s, 1, 2, func(p op.Partition, i op.Incarnation) bool { return keep && p == 0 && i == 1 }))
		require.Equal(t, keep, len(storedLogs(s)) == 3)
	}
	require.Equal(t, []string{"c1-r1-p0-i1-d0-g0", "c1-r3-p0-i1-d0-g0"}, storedLogs(s))
}

// A power loss can drop the unsynced end of the journal while the message database keeps those ops.
// A new incarnation can still continue from the rest of that journal and the checkpoint.
func TestLogStaysUsableAfterItsStoreOutlivesAPowerLoss(t *testing.T) {
	c := newStoreCluster(t, func(cfg *Config) {
		cfg.Policy, cfg.CheckpointOps, cfg.Compact, cfg.JournalBytes = Policy{Messages: Replicated}, 5, Compaction{Ops: 2}, 256
	}, over(&memstore.Store{}))
	for range 21 {
		c.append("x")
	}
	c.pass(1)
	require.Contains(t, c.actions(1), "Compact")
	last := c.replicas[0].View().Last
	c.replicas[0] = nil
	c.losses[1]++
	c.disks[0].PowerLossAs(nil)
	require.NoError(t, c.boot(1))
	evidence := c.replicas[0].Standing().Evidence
	require.True(t, evidence.Intact)
	require.Less(t, evidence.Last, last)
}
