package replica

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/segment"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

var kilobyte = strings.Repeat("x", 1000)

// promptly configures a replica to free disk space right after a deletion, as the server does. Its
// other thresholds are so high that only a deletion triggers the removal.
func promptly(d Design) func(*Config) {
	return func(cfg *Config) {
		cfg.Design, cfg.PromptRemoval, cfg.JournalBytes, cfg.SegmentBytes = d, true, 8<<10, 16<<10
		cfg.Compact = Compaction{Ops: 200_000, Bytes: 256 << 20, Keep: 20_000}
	}
}

func bytesBelow(t testing.TB, fs vfs.FS, dir string) (bytes int64) {
	names, err := fs.List(dir)
	require.NoError(t, err)
	for _, name := range names {
		if sub, ok := strings.CutSuffix(name, "/"); ok {
			bytes += bytesBelow(t, fs, dir+"/"+sub)
			continue
		}
		f, err := fs.Open(dir + "/" + name)
		require.NoError(t, err)
		size, err := f.Size()
		require.NoError(t, err)
		require.NoError(t, f.Close())
		bytes += size
	}
	return bytes
}

func (c *cluster) diskBytes(id int) int64 { return bytesBelow(c.t, c.disks[id-1].FS(), "p0") }

func (c *cluster) passTicks(n int) {
	for range n {
		c.now += 10
		for id := range c.replicas {
			c.step(id+1, Input{Tick: true})
		}
		c.settle()
	}
}

func (c *cluster) appendKilobytes(n int) {
	for range n {
		require.Equal(c.t, op.OK, c.append(kilobyte).Code)
	}
}

// purgeFirst performs a partition's first purge, in any design.
func (c *cluster) purgeFirst() {
	intent := op.Generation(0)
	if c.cfg.Design.Intents() {
		intent = 1
	}
	for id := range c.replicas {
		if intent > 0 {
			c.step(id+1, Input{Intents: []Intent{{Generation: intent}}})
		}
	}
	require.Equal(c.t, op.OK, c.purge(intent).Code)
}

func TestPurgeFreesTheDisk(t *testing.T) {
	for _, design := range []Design{Ordered, Advance, ResetRecord} {
		t.Run(design.String(), func(t *testing.T) {
			c := newClusterOf(t, 3, promptly(design))
			c.elect()
			c.appendKilobytes(30)
			late := c.leader()%3 + 1
			c.crash(late, false)
			c.appendKilobytes(30)
			require.Greater(t, c.diskBytes(c.leader()), int64(120_000))
			c.purgeFirst()
			c.passTicks(2 * removalTicks)
			require.Less(t, c.diskBytes(c.leader()), int64(1000), "not one message is left")

			require.NoError(t, c.boot(late))
			c.passTicks(100)
			require.Contains(t, c.actions(late), "CommitInstall")
			for id, r := range c.replicas {
				require.Less(t, c.diskBytes(id+1), int64(1000), "replica %d", id+1)
				require.Zero(t, r.View().Removal)
				c.crash(id+1, true)
				require.NoError(t, c.boot(id+1))
			}
			c.elect()
			c.append("fresh")
			require.Equal(t, []string{"fresh"}, strings.Fields(c.first())[2:])
		})
	}
}

func TestRemovalResumesAfterACrash(t *testing.T) {
	for _, design := range []Design{Ordered, Advance} {
		for ticks := range removalTicks + 2 {
			c := newClusterOf(t, 1, promptly(design))
			c.elect()
			c.appendKilobytes(20)
			c.purgeFirst()
			c.passTicks(ticks)
			c.crash(1, true)
			require.NoError(t, c.boot(1))
			c.elect()
			c.passTicks(2 * removalTicks)
			require.Less(t, c.diskBytes(1), int64(1000), "%v, a crash after %d ticks", design, ticks)
		}
	}
}

func TestDeletionDropsOnlyObsoleteOps(t *testing.T) {
	c := newClusterOf(t, 1, promptly(Advance))
	c.elect()
	c.appendKilobytes(70)
	firstKept := c.replicas[0].member().ops.jr.Last() + 1
	c.appendKilobytes(30)
	require.Equal(t, op.OK, c.do(&op.Request{Kind: op.DeleteRecords, At: op.Position{Offset: 70}, Bare: true}).Code)
	c.passTicks(2 * removalTicks)
	jr := c.replicas[0].member().ops.jr
	require.LessOrEqual(t, jr.First(), firstKept, "a lagging follower may need the rest")
	require.Less(t, jr.Bytes(), int64(50_000))
}

func TestByteLimitWinsOverOpCounts(t *testing.T) {
	const limit = 64 << 10
	c := newClusterOf(t, 1, func(cfg *Config) {
		promptly(Advance)(cfg)
		cfg.Compact.Bytes, cfg.CheckpointBytes = limit, limit/8
	})
	c.elect()
	for n := range 300 {
		c.appendKilobytes(1)
		bytes := c.replicas[0].member().ops.jr.Bytes()
		require.Less(t, bytes, int64(limit+limit/8+2000))
		require.True(t, n < 100 || bytes > limit/4, "%d bytes are kept for lagging followers", bytes)
	}
}

func TestViewShowsFailingRemoval(t *testing.T) {
	for _, design := range []Design{Ordered, Advance} {
		rule, err := faultfs.Parse("fail-before op=remove path=seg-*.log times=0")
		require.NoError(t, err)
		c := newClusterOf(t, 1, promptly(design))
		c.faults[0] = faultfs.NewSet(rule)
		c.crash(1, false)
		require.NoError(t, c.boot(1))
		c.elect()
		c.appendKilobytes(50)
		c.purgeFirst()
		c.passTicks(5 * retryTicks)
		status := c.replicas[0].View().Removal
		require.InDelta(t, 50_000, status.Bytes, 5000, design)
		require.Greater(t, status.Failures, uint64(1))
		require.ErrorIs(t, status.Err, faultfs.ErrInjected)

		c.faults[0].Clear()
		c.passTicks(2 * retryTicks)
		status = c.replicas[0].View().Removal
		require.Zero(t, status.Bytes)
		require.NoError(t, status.Err)
	}
}

// A snapshot on offer keeps the ops after it in the journal. When a purge makes the snapshot
// unreadable and so ends the offer, those ops must be dropped without waiting for another request.
func TestPurgeFreesTheJournalOnceAnOfferHasEnded(t *testing.T) {
	c := newClusterOf(t, 3, promptly(Ordered))
	c.elect()
	leader, late := c.leader(), c.leader()%3+1
	request := func(q transfer.Request) {
		m := Message{From: late, To: leader, Incarnation: 1, Member: uint64(late), Transfer: &transfer.Message{Request: &q}}
		c.step(leader, Input{Message: &m})
		c.passTicks(2 * removalTicks)
	}
	c.crash(late, false)
	c.appendKilobytes(3)
	request(transfer.Request{}) // causes a checkpoint
	request(transfer.Request{})
	offer := c.replicas[leader-1].member().offers.sender.Manifest(uint64(late))
	c.appendKilobytes(30)
	c.purgeFirst()
	c.passTicks(2 * removalTicks)
	require.Greater(t, c.diskBytes(leader), int64(30_000))

	request(transfer.Request{Offer: offer.ID(), At: segment.FirstByte, Chunks: 1})
	require.Zero(t, c.replicas[leader-1].View().Offers)
	require.Less(t, c.diskBytes(leader), int64(1000))
}
