package replica

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/engine/store/memstore"
	"purgelab/impl/storage/engine/tagged"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

type storeCall struct {
	of   *Replica
	call *engine.Call
}

// runCalls runs the calls to the message database that replicas have requested, and reports whether
// there were any.
func (c *cluster) runCalls() bool {
	if c.hung {
		return false
	}
	calls := c.calls
	c.calls = nil
	for _, x := range calls {
		x.call.Run(context.Background())
		if i := slices.Index(c.replicas, x.of); i >= 0 {
			c.step(i+1, Input{Call: x.call})
		}
	}
	return len(calls) > 0
}

func over(s store.Store) engine.Factory { return tagged.Factory{Store: s, Kind: "test"} }

// newStoreCluster starts one replica for each engine, and elects a leader.
func newStoreCluster(t *testing.T, change func(*Config), engines ...engine.Factory) *cluster {
	c := newClusterOf(t, len(engines), change)
	c.engines = map[int]engine.Factory{}
	for i, f := range engines {
		c.engines[i+1] = f
		c.emptyDisk(i + 1)
		c.format(i + 1)
		require.NoError(t, c.boot(i+1))
	}
	c.elect()
	return c
}

// quietTicks is an idle time, in ticks, after which the message database no longer counts as
// keeping up. The next append is then answered only once the database has committed it.
const quietTicks = 50

// newStoreReplica is an idle single replica whose store holds the batches "a b c", "d e" and "f".
func newStoreReplica(t *testing.T) (*cluster, *memstore.Store) {
	s := &memstore.Store{}
	c := newStoreCluster(t, func(*Config) {}, over(s))
	c.append("a", "b", "c")
	c.append("d", "e")
	c.append("f")
	c.pass(1 + quietTicks)
	return c, s
}

func (c *cluster) emptyDisk(id int) {
	c.replicas[id-1], c.disks[id-1] = nil, crashfs.New()
	require.NoError(c.t, c.disks[id-1].FS().Mkdir("test", "p0"))
	require.NoError(c.t, c.disks[id-1].FS().SyncDir("test", "."))
}

// pass runs the cluster for the given number of ticks.
func (c *cluster) pass(ticks int) {
	for range ticks {
		c.now += 10
		for id := range c.replicas {
			c.step(id+1, Input{Tick: true})
		}
		c.settle()
	}
}

// crashAndRecover restarts a replica after a process crash, and gives it time to recover.
func (c *cluster) crashAndRecover(id int) {
	c.crash(id, false)
	require.NoError(c.t, c.boot(id))
	c.pass(100)
}

func (c *cluster) deleteBelow(cutoff op.Offset) op.Reply {
	return c.do(&op.Request{Kind: op.DeleteRecords, At: op.Position{Offset: cutoff}, Bare: true})
}

// bounds returns the partition's earliest and latest offset, as text.
func (c *cluster) bounds() string {
	ask := func(w op.Which) op.Offset { return c.do(&op.Request{Kind: op.ListOffsets, Which: w}).Position.Offset }
	return fmt.Sprintf("%d..%d", ask(op.EarliestOffset), ask(op.LatestOffset))
}

func storedLogs(s *memstore.Store) []string {
	logs, _ := s.Clone().Logs(context.Background(), "")
	return logs
}

// storeContents formats the generation, the start and end offsets, and the batches of every log in
// the message database s.
func storeContents(s *memstore.Store) string {
	var out []string
	for _, log := range storedLogs(s) {
		state, _ := s.Clone().Load(context.Background(), log)
		name, _ := store.ParseName(log)
		out = append(out, fmt.Sprintf("g%d %d..%d", name.Generation, state.Start, state.End))
		for _, b := range s.Batches(log) {
			out = append(out, fmt.Sprintf("[%d,%d)", b.Base, b.End))
		}
	}
	return strings.Join(out, " ")
}

// failing returns a fault injector that makes the given store methods fail, or all methods if none
// is given.
func failing(fault memstore.Fault, methods ...string) func(method, log string) memstore.Fault {
	return func(method, _ string) memstore.Fault {
		if len(methods) == 0 || slices.Contains(methods, method) {
			return fault
		}
		return memstore.None
	}
}

func TestStoreDeletion(t *testing.T) {
	c, s := newStoreReplica(t)
	require.Equal(t, op.OffsetOutOfRange, c.deleteBelow(7).Code)
	require.Equal(t, op.OffsetOutOfRange, c.deleteBelow(-2).Code)
	require.Equal(t, "g0 0..6 [0,3) [3,5) [5,6)", storeContents(s))

	s.Inject = failing(memstore.RequestLost, "Remove")
	require.EqualValues(t, 4, c.deleteBelow(4).Position.Offset)
	require.Equal(t, "g0 4..6 [0,3) [3,5) [5,6)", storeContents(s), "the start is stored before the answer")
	c.pass(300)
	require.Equal(t, "g0 4..6 [0,3) [3,5) [5,6)", storeContents(s))
	require.Equal(t, "4..6", c.bounds())
	require.Equal(t, "ok i1:g0:4 e f", c.first())
	require.Equal(t, op.OffsetOutOfRange, c.do(&op.Request{Kind: op.Poll, Strategy: op.AtOffset, At: op.Position{Offset: 3}, Bare: true, Max: 1}).Code)
	require.EqualValues(t, 4, c.do(&op.Request{Kind: op.ListOffsets, Which: op.OffsetForTimestamp}).Position.Offset)

	s.Inject = nil
	c.crashAndRecover(1)
	require.Equal(t, "g0 4..6 [3,5) [5,6)", storeContents(s), "removal resumes, and keeps the straddling batch")

	require.EqualValues(t, 6, c.deleteBelow(-1).Position.Offset)
	c.pass(30)
	require.Equal(t, "g0 6..6", storeContents(s))
	c.crashAndRecover(1)
	require.Equal(t, "6..6", c.bounds())
}

func TestStorePurge(t *testing.T) {
	c, s := newStoreReplica(t)
	s.Inject = failing(memstore.Refused, "Drop")
	require.Equal(t, op.OK, c.purge(1).Code)
	c.append("g")
	require.Equal(t, "ok i1:g1:0 g", c.first())
	require.Equal(t, "g0 0..6 [0,3) [3,5) [5,6) g1 0..1 [0,1)", storeContents(s))
	s.Inject = nil
	c.crashAndRecover(1)
	require.Equal(t, "g1 0..1 [0,1)", storeContents(s))
}

func TestStoreCommitsManyOpsAtOnceAndRemovesInChunks(t *testing.T) {
	s := &memstore.Store{}
	c := newStoreCluster(t, func(cfg *Config) { cfg.Sink = nil }, over(s))
	calls := map[string]int{}
	s.Inject = func(method, _ string) memstore.Fault {
		calls[method]++
		return memstore.None
	}
	c.hung = true
	for range 4500 {
		c.ask(&op.Request{Kind: op.Append, Payloads: []op.Payload{"x"}})
	}
	c.settle()
	require.Empty(t, c.answers, "the store has not been heard from lately")
	c.hung = false
	c.settle()
	require.Len(t, c.answers, 4500)
	require.Equal(t, 3, calls["Commit"])

	c.deleteBelow(-1)
	require.Zero(t, calls["Remove"])
	c.pass(50)
	require.Equal(t, "g0 4500..4500", storeContents(s))
	require.Greater(t, calls["Remove"], 1)
}

func TestHungStoreBlocksNoHeartbeatAndBoundsTheBuffer(t *testing.T) {
	s := &memstore.Store{} // the replicas share it
	c := newStoreCluster(t, func(cfg *Config) { cfg.JournalBytes = 1 << 22 }, over(s), over(s), over(s))
	c.append("a")
	leader := c.replicas[c.leader()-1]
	term := leader.View().Term
	c.hung = true
	read := c.ask(&op.Request{Kind: op.Poll, Strategy: op.First, Max: 1})
	for range 10 {
		c.appendUnanswered(op.Payload(strings.Repeat("x", 1<<20)))
	}
	c.pass(3 * c.cfg.ElectionTicks)
	v := leader.View()
	require.Equal(t, term, v.Term)
	require.Equal(t, v.Last, v.Committed)
	require.EqualValues(t, 1+8, v.Facts.End, "8 MiB fill the buffer")
	c.hung = false
	c.pass(1)
	require.Equal(t, "ok i1:g0:0 a", show(c.answers[read]))
	require.Equal(t, "0..11", c.bounds())
}

func TestStoreOutage(t *testing.T) {
	for _, fault := range []memstore.Fault{memstore.Refused, memstore.RequestLost, memstore.ReplyLost, memstore.Delayed} {
		c, s := newStoreReplica(t)
		s.Inject = failing(fault)
		require.Equal(t, "storage-error i0:g0:0", c.first())
		waiting := c.ask(&op.Request{Kind: op.Append, Payloads: []op.Payload{"g"}})
		c.pass(200)
		require.NotContains(t, c.answers, waiting, "it is in the journal, so it cannot be refused")
		require.ErrorIs(t, c.replicas[0].View().Outage, engine.ErrUnavailable)
		last := c.replicas[0].View().Last
		require.Equal(t, op.StorageError, c.append("refused").Code)
		require.Equal(t, op.StorageError, c.deleteBelow(2).Code)
		require.Equal(t, last, c.replicas[0].View().Last)

		s.Inject = nil
		s.Deliver()
		c.pass(100)
		require.EqualValues(t, 6, c.answers[waiting].Position.Offset)
		c.append("h")
		for s.Deliver() {
		}
		require.Equal(t, "ok i1:g0:0 a b c d e f g h", c.first())
		require.Equal(t, "g0 0..8 [0,3) [3,5) [5,6) [6,7) [7,8)", storeContents(s))
	}
}

func TestStartupDuringAnOutage(t *testing.T) {
	c, s := newStoreReplica(t)
	s.Inject = failing(memstore.Delayed, "Commit")
	c.appendUnanswered("g")
	s.Inject = failing(memstore.Refused)
	c.crashAndRecover(1)
	token := c.token + 1
	c.step(1, Input{Request: &Request{Token: token, Op: &op.Request{Kind: op.ListOffsets}}})
	require.Equal(t, op.StorageError, c.answers[token].Code)
	s.Inject = nil
	c.pass(100)
	require.True(t, s.Deliver(), "the commit of the crashed process arrives after the fence")
	c.token = token
	c.append("h")
	require.Equal(t, "g0 0..8 [0,3) [3,5) [5,6) [6,7) [7,8)", storeContents(s))
}

func TestLeaderWithAnOutageStepsDown(t *testing.T) {
	stores := []*memstore.Store{{}, {}, {}}
	c := newStoreCluster(t, func(*Config) {}, over(stores[0]), over(stores[1]), over(stores[2]))
	old := c.leader()
	stores[old-1].Inject = failing(memstore.Refused)
	c.appendUnanswered("a")
	c.pass(300)
	require.NotEqual(t, old, c.leader())
	require.Equal(t, op.OK, c.append("b").Code)
	stores[old-1].Inject = nil
	c.pass(100)
	require.Equal(t, "g0 0..2 [0,1) [1,2)", storeContents(stores[old-1]))
}

// appendUnanswered sends an append whose answer may not come.
func (c *cluster) appendUnanswered(p op.Payload) {
	c.ask(&op.Request{Kind: op.Append, Payloads: []op.Payload{p}})
	c.settle()
}

func TestTransferBetweenEngines(t *testing.T) {
	for _, pair := range [][2]bool{{true, true}, {true, false}, {false, true}} {
		sender, receiver := &memstore.Store{}, &memstore.Store{}
		engines := []engine.Factory{nil, nil, nil}
		if pair[0] {
			engines[0], engines[1] = over(sender), over(sender)
		}
		if pair[1] {
			engines[2] = over(receiver)
		}
		c := newStoreCluster(t, func(cfg *Config) {
			cfg.CheckpointOps, cfg.Compact, cfg.SegmentBytes, cfg.Transfer.ChunkBytes = 5, Compaction{Ops: 5}, 300, 100
			cfg.JournalBytes = 256
		}, engines...)
		c.append("old")
		c.crash(3, false)
		c.elect()
		c.purge(1)
		for i := range 40 {
			c.append(fmt.Sprint(i), "x", "y")
			if i == 20 {
				c.crashAndRecover(1) // a store must then measure the older pieces
				c.crashAndRecover(2)
				c.elect()
			}
		}
		c.deleteBelow(4)
		require.NoError(t, c.boot(3))
		c.pass(300)
		require.Empty(t, c.stopped)
		require.Contains(t, c.actions(3), "CommitInstall")
		c.crashAndRecover(3)
		want, err := c.replicas[0].Records(4, 1000)
		require.NoError(t, err)
		require.Len(t, want, 116)
		got, err := c.replicas[2].Records(4, 1000)
		require.NoError(t, err)
		require.Equal(t, want, got)
		if pair[1] {
			require.Len(t, storedLogs(receiver), 1, "the log of the old data directory is dropped")
			require.Contains(t, storeContents(receiver), "g1 4..120 [4,6) [6,9)")
		}
	}
}

func TestPollLimitsBytes(t *testing.T) {
	for _, x := range []struct {
		design Design
		engine engine.Factory
	}{{Ordered, nil}, {ResetRecord, nil}, {Advance, over(&memstore.Store{})}} {
		c := newStoreCluster(t, func(cfg *Config) { cfg.Design = x.design }, x.engine)
		c.append("aaa", "bbb", "ccc")
		c.append("ddd")
		for maxBytes, want := range []string{"aaa bbb ccc ddd", "aaa", "aaa", "aaa", "aaa bbb"} {
			reply := c.do(&op.Request{Kind: op.Poll, Strategy: op.First, Max: 10, MaxBytes: uint32(maxBytes)})
			require.Equal(t, "ok i1:g0:0 "+want, show(reply))
			require.Len(t, reply.Records, int(reply.Count))
		}
	}
}

func TestSegmentFilesAreRemovedPromptly(t *testing.T) {
	for _, prompt := range []bool{false, true} {
		c := newStoreCluster(t, func(cfg *Config) { cfg.PromptRemoval, cfg.SegmentBytes = prompt, 100 }, nil)
		c.append("a")
		c.append("b")
		c.deleteBelow(1)
		c.pass(2 * removalTicks)
		require.Equal(t, prompt, strings.Contains(c.actions(1), "Reclaim"))
	}
}

func TestRemovalRepeatsNoCheckpoint(t *testing.T) {
	for _, checkpointOps := range []int{1, 1000} {
		c := newStoreCluster(t, func(cfg *Config) { cfg.PromptRemoval, cfg.CheckpointOps = true, checkpointOps }, nil)
		c.append("a")
		c.deleteBelow(1)
		if checkpointOps > 1 {
			c.purge(1) // which writes a checkpoint of its own
		}
		c.events = nil
		c.pass(2 * removalTicks)
		require.NotContains(t, c.actions(1), "Checkpoint")
	}
}

func TestSegmentFilesGiveStorageError(t *testing.T) {
	c := newStoreCluster(t, func(cfg *Config) { cfg.StorageErrors = true }, nil)
	c.faults[0] = faultfs.NewSet()
	c.crashAndRecover(1)
	rule := faultfs.New(faultfs.NoSpace)
	rule.Label, rule.Times = "segment", 0
	c.faults[0].Add(rule)
	c.appendUnanswered("a")
	c.pass(200)
	require.Equal(t, op.StorageError, c.append("refused").Code)
	c.faults[0].Clear()
	c.pass(2 * retryTicks)
	require.Equal(t, "ok i1:g0:0 a", c.first())
}
