package replica

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// logBytes returns the size of the log that a machine inherited from the previous incarnation, and
// the total size of all its logs for the partition.
func (c *cluster) logBytes(id int) (base, all int64) {
	fs := c.disks[id-1].FS()
	var walk func(string)
	walk = func(d string) {
		names, err := fs.List(d)
		require.NoError(c.t, err)
		for _, name := range names {
			path := d + "/" + name
			if sub, ok := strings.CutSuffix(path, "/"); ok {
				walk(sub)
			} else if strings.HasSuffix(name, ".log") && !strings.HasPrefix(name, "seg-") && !strings.HasPrefix(name, "bookmarks-") {
				f, err := fs.Open(path)
				require.NoError(c.t, err)
				n, err := f.Size()
				require.NoError(c.t, err)
				all += n
				if strings.Contains(path, "base-log") {
					base += n
				}
			}
		}
	}
	walk(c.cfg.Dir)
	return base, all
}

// The log inherited from the previous incarnation is removed once a checkpoint covers it, so disk
// use does not grow with the number of incarnations. A new member then catches up by snapshot.
func TestBaseIsCompacted(t *testing.T) {
	for _, n := range []int{1, 3} {
		c := newClusterOf(t, n, func(cfg *Config) { moving(cfg); cfg.Policy = allReplicated })
		c.elect()
		for i := range op.Incarnation(9) {
			c.history(12, 0)
			c.powerLoss()
			require.NotZero(t, c.begin())
			c.reach("a base everywhere", c.copied)
			c.elect()
			c.reach("everything is everywhere", c.whole)
			c.history(8, 0)
			c.reach("everything is everywhere again", c.whole)
			for id := range c.disks {
				base, all := c.logBytes(id + 1)
				require.Zero(t, base, "of the base, incarnation %d", i+2)
				require.LessOrEqual(t, all, int64(2000), "incarnation %d", i+2)
				c.crash(id+1, false)
				require.NoError(t, c.boot(id+1))
				b := c.replicas[id].member().ops.base
				require.Equal(t, b.Last()+1, b.First())
			}
			c.elect()
		}
		if n == 1 {
			continue
		}
		c.disks[1] = crashfs.New()
		c.crash(2, true)
		fs := c.disks[1].FS()
		require.NoError(t, fs.Mkdir("test", c.cfg.Dir))
		require.NoError(t, fs.SyncDir("test", "."))
		require.NoError(t, c.boot(2))
		c.events = nil
		c.reach("a new disk is whole", c.whole)
		require.Positive(t, c.count(2, observe.StageManifest, ""))
		c.same()
	}
}

// A crash or power loss at any disk call between a checkpoint and the removal of the log inherited
// from the previous incarnation loses no data and leaks no file.
func TestCrashWhileTheBaseIsCompacted(t *testing.T) {
	seen := map[vfs.Label]int{}
	for _, power := range []bool{false, true} {
		for nth := 1; ; nth++ {
			c := newClusterOf(t, 1, func(cfg *Config) { moving(cfg); cfg.JournalBytes, cfg.Policy = 300, allReplicated })
			c.elect()
			c.history(12, 0)
			c.powerLoss()
			require.NotZero(t, c.begin())
			label := c.crashesAt(1, nth)
			c.reach("compacted, or down", func() bool {
				if c.replicas[0] == nil {
					return true
				}
				if c.leader() != 0 {
					c.ask(&op.Request{Kind: op.Append, Payloads: []op.Payload{"m"}})
				}
				r := c.replicas[0]
				return r != nil && r.copier() == nil && r.member().ops.base.First() > r.member().ops.base.Last() && !r.member().ops.base.Reclaimable()
			})
			c.disks[0].Arm(nil)
			if *label == "" {
				require.Greater(t, nth, 40)
				break
			}
			seen[*label]++
			c.crash(1, power)
			require.NoError(t, c.boot(1))
			if c.replicas[0].directory().Member.Joining { // it has lost its memory once more
				require.NotZero(t, c.begin())
			}
			c.elect()
			c.history(12, 0)
			base, _ := c.logBytes(1)
			require.Zero(t, base, *label)
		}
	}
	require.Equal(t, 2, seen["journal.clear.rename"], "%v", seen)
	require.GreaterOrEqual(t, seen["journal.reclaim"], 2)
}

// A replica that may have lost writes rejoins under a new member ID. Until it has rejoined, it
// keeps both its old log and the log inherited from the previous incarnation, even if it writes
// checkpoints. If the metadata plane ends the incarnation meanwhile, the replica can therefore
// still report its old log.
func TestKeptLogKeepsItsBase(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { moving(cfg); cfg.Policy = allReplicated })
	c.elect()
	c.history(12, 0)
	c.powerLoss()
	id := c.begin()
	c.reach("a base", func() bool { return !c.replicas[id-1].View().Copying })
	for other := range c.replicas {
		if other+1 != id {
			c.crash(other+1, false)
		}
	}
	c.inbox = nil
	c.cfg.CheckpointOps = 3 // what is left of the log is shorter than usual
	for range 2 {
		c.crash(id, true)
		require.NoError(t, c.boot(id))
		require.NotEmpty(t, c.replicas[id-1].directory().Member.Kept)
		before := c.count(id, observe.Checkpoint, "")
		for range 100 {
			c.now += 10
			c.step(id, Input{Tick: true})
			for c.step(id, Input{Work: true}) {
			}
		}
		require.Greater(t, c.count(id, observe.Checkpoint, ""), before)
	}
	c.step(id, Input{Seal: true})
	now := c.replicas[id-1].Standing()
	require.True(t, now.Evidence.Intact && !now.Copied, now)
	require.Zero(t, now.Of, "of the incarnation that has the base")
}

// A replica copies the previous incarnation's log as a snapshot plus the ops after it. If the
// sender compacts those ops meanwhile, it must offer a newer snapshot, or the copy would start over
// forever.
func TestBaseSnapshotIsRenewedAfterCompaction(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { moving(cfg); cfg.Policy = allReplicated })
	c.elect()
	c.history(13, 0)
	c.powerLoss()
	require.NotZero(t, c.begin())
	var r *Replica
	c.reach("a base somewhere", func() bool {
		for _, x := range c.replicas {
			if x != nil && x.running() && x.member().ops.base != nil {
				r = x
			}
		}
		return r != nil
	})
	offered := func() op.Number {
		out, err := r.Step(Input{Now: r.out.now, Message: &Message{
			From: r.cfg.ID%3 + 1, Incarnation: r.cfg.Incarnation, Member: 1 << 40,
			Base: &BasePart{}, Transfer: &transfer.Message{Request: &transfer.Request{}},
		}})
		require.NoError(t, err)
		require.Len(t, out.Messages, 1)
		return out.Messages[0].Transfer.Offer.Point.Applied
	}
	require.Less(t, offered(), r.member().ops.baseLast())
	c.reach("a base everywhere", c.copied)
	c.elect()
	c.history(8, 0)
	c.reach("the base is compacted", func() bool { return r.member().ops.base.First() > r.member().ops.baseLast() })
	require.GreaterOrEqual(t, offered(), r.member().ops.baseLast())
}
