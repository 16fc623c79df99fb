package replica

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/vfs/faultfs"
)

// Under the replicated policy, a sole replica continues from its disk after a power loss. If the
// snapshot on which its log builds is corrupt, it refuses to start and names the cause.
func TestAloneWithADamagedState(t *testing.T) {
	for _, damaged := range []string{"", "p0/gen-3/checkpoint", "p0/gen-3/seg-00000000000000000000.log"} {
		c := newClusterOf(t, 1, func(cfg *Config) {
			compacting(cfg)
			cfg.Policy = Policy{Messages: Replicated, Bookmarks: Replicated}
			cfg.SegmentBytes = 256
		})
		c.elect()
		c.history(30, 3)
		require.Positive(t, c.journalFiles(1))
		c.history(12, 0)
		c.crash(1, false)
		if damaged != "" {
			f, err := c.disks[0].FS().Open(damaged)
			require.NoError(t, err)
			_, err = f.WriteAt("test", []byte{0xff}, 90)
			require.NoError(t, err)
			require.NoError(t, f.Sync("test"))
		}
		c.losses[1]++ // the machine, though nothing was lost with it
		err := c.boot(1)
		var unclean *UncleanError
		if damaged != "" {
			require.ErrorIs(t, err, corrupt.ErrCorrupt)
			require.ErrorContains(t, err, damaged)
			require.ErrorAs(t, err, &unclean)
		} else {
			require.NoError(t, err)
			require.ErrorAs(t, c.replicas[0].Report().Suspect, &unclean)
		}
	}
}

// A sole replica has set its log aside, and runs as a new member with an empty one. If both its member record and the
// old log are then damaged, the empty log must not pass for the only one.
func TestAloneDoesNotTakeItsEmptyLogForTheDamagedOne(t *testing.T) {
	for _, damaged := range []string{"p0/gen-3/checkpoint", "p0/journal/start"} {
		c := newClusterOf(t, 1, func(cfg *Config) { compacting(cfg); cfg.Policy = allReplicated })
		c.elect()
		c.history(30, 3)
		c.history(12, 0)
		c.powerLoss()
		require.True(t, c.replicas[0].View().Joining)
		c.crash(1, false)
		require.NoError(t, errors.Join(c.disks[0].Rot("p0/member", 0, 1), c.disks[0].Rot(damaged, 20, 1)))
		err := c.boot(1)
		require.ErrorIs(t, err, corrupt.ErrCorrupt)
		require.ErrorContains(t, err, damaged)
	}
}

// Whichever look at the damaged file meets a disk error, a sole replica reports that error or the damage.
func TestAloneNamesItsDamageDespiteADiskError(t *testing.T) {
	const damaged = "p0/gen-3/checkpoint"
	for nth := 1; nth <= 6; nth++ {
		c := newClusterOf(t, 1, func(cfg *Config) { compacting(cfg); cfg.Policy = allReplicated })
		c.elect()
		c.history(30, 3)
		c.history(12, 0)
		c.crash(1, true)
		require.NoError(t, c.disks[0].Rot(damaged, 90, 1))
		fail := faultfs.New(faultfs.FailBefore)
		fail.Op, fail.Path, fail.Nth = "open", damaged, nth
		c.faults[0] = faultfs.NewSet(fail)
		if err := c.boot(1); !errors.Is(err, faultfs.ErrInjected) {
			require.ErrorIs(t, err, corrupt.ErrCorrupt, "open number %d fails", nth)
		}
	}
}

// After a wrong read, a sole replica inspects its log again. If the disk fails then, it keeps the log.
func TestAloneWithAWrongReadAndADiskError(t *testing.T) {
	c := newClusterOf(t, 1, func(cfg *Config) { compacting(cfg); cfg.Policy = allReplicated })
	c.elect()
	c.history(30, 3)
	c.crash(1, true)
	flip, fail := faultfs.New(faultfs.BitFlip), faultfs.New(faultfs.FailBefore)
	flip.Op, flip.Path, flip.Nth = "read", "p0/journal/start", 2
	fail.Op, fail.Path, fail.Nth = "open", "p0/journal/start", 4
	c.faults[0] = faultfs.NewSet(flip, fail)
	require.ErrorIs(t, c.boot(1), faultfs.ErrInjected)
	require.NoError(t, c.boot(1))
	require.True(t, c.replicas[0].Standing().Evidence.Intact)
}

// copyingAlone returns a sole replica that lost power in an incarnation which began from a
// snapshot. It is about to copy that snapshot from its previous data directory.
func copyingAlone(t *testing.T) (c *cluster, records []string) {
	c = newClusterOf(t, 1, func(cfg *Config) { moving(cfg); cfg.Policy = allReplicated })
	c.elect()
	c.history(30, 3)
	c.history(12, 0)
	c.powerLoss()
	c.begin()
	c.reach("the base", c.copied)
	c.elect()
	records = c.records()
	require.NotEmpty(t, records)
	c.powerLoss()
	require.True(t, c.replicas[0].View().Copying)
	return c, records
}

// After a power loss, a sole replica copies its snapshot into a new data directory. It must survive
// further power losses during that copy, by falling back on the previous directory.
func TestAloneLosesPowerAgainDuringTheCopy(t *testing.T) {
	c, records := copyingAlone(t)
	for range 3 {
		c.powerLoss()
	}
	c.reach("the snapshot", c.copied)
	require.Equal(t, 1, c.begin())
	c.reach("the next base", c.copied)
	c.elect()
	require.Equal(t, records, c.records())
}

// If a sole replica's snapshot is corrupt, no other machine can send one, so the replica must
// stop and name the corruption.
func TestAloneWithADamagedKeptSnapshot(t *testing.T) {
	for _, power := range []bool{false, true} {
		c, _ := copyingAlone(t)
		c.crash(1, power)
		const damaged = "p0-i2/gen-3/checkpoint"
		f, err := c.disks[0].FS().Open(damaged)
		require.NoError(t, err)
		_, err = f.WriteAt("test", []byte{0xff}, 90)
		require.NoError(t, err)
		err = c.boot(1)
		require.ErrorIs(t, err, corrupt.ErrCorrupt)
		require.ErrorContains(t, err, damaged)
	}
}
