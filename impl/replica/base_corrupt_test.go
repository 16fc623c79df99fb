package replica

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
)

// If a replica's partial copy of the log inherited from the previous incarnation is corrupt, the
// copy starts over, even with crashes in between. That holds on the machine that has the original
// log and on another.
func TestRottenPartOfABase(t *testing.T) {
	for _, chosen := range []bool{false, true} {
		for _, power := range []bool{false, true} {
			for nth, hit := 1, true; hit; nth += callStride() {
				c := newClusterOf(t, 3, func(cfg *Config) { cfg.Policy, cfg.JournalBytes = allReplicated, 1<<10 })
				c.elect()
				for i := range 8 {
					c.append(fmt.Sprintf("%d%030000d", i, 0))
				}
				acked := c.records()
				for _, r := range c.replicas {
					require.NoError(t, r.member().ops.jr.Sync())
				}
				c.powerLoss()
				id := c.begin()
				if !chosen {
					for c.replicas[id-1].copier() != nil {
						c.step(id, Input{Work: true})
					}
					id = id%3 + 1
				}
				log := c.replicas[id-1].copier().jr
				files := func() []string {
					names, err := c.disks[id-1].FS().List("p0-i2/base-log")
					require.NoError(t, err)
					return names
				}
				for n := 0; len(files()) < 3; n++ {
					require.Less(t, n, 1000)
					c.step(id, Input{Tick: true})
					c.step(id, Input{Work: true})
					inbox := c.inbox
					c.inbox = nil
					for i := range inbox {
						c.step(inbox[i].To, Input{Message: &inbox[i]})
					}
				}
				require.NoError(t, log.Sync())
				c.crash(id, false)
				require.NoError(t, c.disks[id-1].Rot("p0-i2/base-log/"+files()[0], 130, 1))

				left := nth
				hit = false
				c.disks[id-1].Arm(func(vfs.Label, string) crashfs.Action {
					left--
					if left == 0 {
						hit = true
						return crashfs.CrashBefore
					}
					return crashfs.Continue
				})
				err := c.boot(id)
				c.disks[id-1].Arm(nil)
				if hit {
					require.ErrorIs(t, err, vfs.ErrCrashed)
					c.crash(id, power)
					err = c.boot(id)
				}
				require.NoError(t, err)
				require.True(t, c.replicas[id-1].View().Copying)
				c.reach("a base everywhere", c.copied)
				c.elect()
				c.reach("everything is everywhere", c.rejoined)
				require.Equal(t, acked, c.records())
				c.same()
				if !hit {
					require.Greater(t, nth, 5)
				}
			}
		}
	}
}

// The journal takes damage to its last frame for a torn write. If that frame completes the base, the replica
// must find that ops are missing, and copy the base again.
func TestBaseThatEndsEarlyIsCopiedAgain(t *testing.T) {
	x := newBaseDonor(t, false, Compaction{}, nil).open(func(*receiver) {})
	x.input(Input{Tick: true})
	x.deliver(x.answers()...)
	require.NoError(t, x.disk.Rot("p0-i2/base-log/00000001.log", 130, 1))
	x.work()
	require.ErrorIs(t, x.err, corrupt.ErrCorrupt)
	require.ErrorContains(t, x.err, "last op of the inherited log")

	x.reopen()
	require.True(t, x.View().Copying)
	x.copyAll()
	require.NoError(t, x.err)
	require.Equal(t, x.View().Base, x.member().ops.base.Last())
}

// A lone replica copies a corrupt base again if the previous incarnation's directory still exists. Otherwise it has
// the only copy, so it names the damage and changes nothing.
func TestLoneReplicaWithACorruptBase(t *testing.T) {
	for _, hasSource := range []bool{true, false} {
		c := newClusterOf(t, 1, func(cfg *Config) { cfg.Policy = allReplicated })
		c.elect()
		for range 8 {
			c.append("a")
		}
		acked, previous := c.records(), c.cfg.Dir
		require.NoError(t, c.replicas[0].member().ops.jr.Sync())
		c.powerLoss()
		c.begin()
		c.reach("a base", c.copied)
		c.elect()
		c.crash(1, false)
		fs := c.disks[0].FS()
		require.NoError(t, c.disks[0].Rot("p0-i2/base-log/00000001.log", 130, 1))

		if hasSource {
			require.NoError(t, c.boot(1))
			c.reach("a base again", c.copied)
			c.begin()
			c.reach("the next base", c.copied)
			c.elect()
			require.Equal(t, acked, c.records())
			continue
		}
		require.NoError(t, datadir.RemoveAll(fs, previous))
		before, err := fs.List("p0-i2")
		require.NoError(t, err)
		for range 2 {
			err := c.boot(1)
			require.ErrorIs(t, err, corrupt.ErrCorrupt)
			require.ErrorContains(t, err, "p0-i2/base-log")
		}
		after, err := fs.List("p0-i2")
		require.NoError(t, err)
		require.Equal(t, before, after)
	}
}
