package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// failingList is a file system whose nth directory listing fails.
type failingList struct {
	vfs.FS
	left int
}

// List lists dir, except that the nth call fails with vfs.ErrFailed.
func (f *failingList) List(dir string) ([]string, error) {
	f.left--
	if f.left == 0 {
		return nil, vfs.ErrFailed
	}
	return f.FS.List(dir)
}

// Open closes all its files when it fails, whether because a directory listing fails or because the
// replica may have lost acknowledged writes.
func TestFailedOpenLetsAllFilesGo(t *testing.T) {
	c := newClusterOf(t, 1, func(cfg *Config) { moving(cfg); cfg.Policy = allReplicated })
	c.elect()
	c.history(30, 0)
	c.powerLoss()
	c.cfg.Compact = Compaction{} // the base stays
	c.begin()
	c.reach("a base", c.copied)
	c.elect()
	c.history(9, 0)
	cfg := c.replicas[0].cfg
	c.crash(1, false)
	openOn := func(loadFrom, fs vfs.FS) (*Replica, error) {
		cfg.FS = loadFrom
		r, s := newReplica(cfg)
		require.NoError(t, s.dir.Load())
		s.cfg.FS, s.dir.FS = fs, fs
		m, err := s.openMember()
		if err != nil {
			return nil, err
		}
		r.enter(m)
		return r, nil
	}
	failed := 0
	for nth := 1; nth <= 30; nth++ {
		h := &handles{FS: c.disks[0].FS()}
		r, err := openOn(c.disks[0].FS(), &failingList{h, nth})
		if err == nil { // it can do without
			require.NotEmpty(t, h.open)
			err = r.Release()
		} else {
			failed++
		}
		for _, o := range h.open {
			t.Errorf("%s is open after listing %d: %v", o.path, nth, err)
		}
	}
	require.Greater(t, failed, 3)

	h := &handles{FS: c.disks[0].FS()}
	cfg.BootID++
	_, err := openOn(h, h)
	var unclean *UncleanError
	require.ErrorAs(t, err, &unclean)
	require.Empty(t, h.open)
}

// If the machine's boot ID is unknown, a replica that was not stopped cleanly must assume that a
// power loss cost it acknowledged writes.
func TestUnknownBootProvesNothing(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { cfg.Policy = allReplicated })
	c.elect()
	c.append("a")
	for _, stop := range []bool{true, false} {
		r := c.replicas[0]
		r.cfg.BootID = 0
		if stop {
			require.NoError(t, r.Stop())
		}
		cfg := r.cfg
		c.crash(1, false)
		cfg.FS, cfg.BootID = c.disks[0].FS(), 0
		r, err := Open(cfg)
		require.NoError(t, err)
		c.replicas[0] = r
		require.Equal(t, !stop, r.View().Joining, "was stopped: %v", stop)
	}
}

// A checkpoint with an invalid membership counts as corrupt.
func TestUnusableMembershipIsRefused(t *testing.T) {
	cfg := Config{Members: []int{1, 2, 3}, Sessions: 4}
	x, sessions, err := cfg.decodeExtra(nil)
	require.NoError(t, err)
	roundTrip := func() error {
		_, _, err := cfg.decodeExtra(x.encode(sessions))
		return err
	}
	x.full = true
	require.NoError(t, roundTrip())
	x.Members.Learners = x.Members.Voters[:1]
	require.ErrorIs(t, roundTrip(), corrupt.ErrCorrupt)
	x.Members.Voters, x.Members.Learners = nil, nil
	require.ErrorIs(t, roundTrip(), corrupt.ErrCorrupt)
}

// When a power loss makes op numbers restart (reset-record design), the files of the log inherited
// from the previous incarnation are kept.
func TestSequenceKeepsTheBase(t *testing.T) {
	c := newVolatile(t, 1, allReplicated, Variants{}, 0)
	c.elect()
	c.append("a")
	cfg, fs := c.replicas[0].cfg, c.disks[0].FS()
	require.NoError(t, record.Write(fs, "test", "p0/base", cfg.identity(), nil))
	require.NoError(t, fs.Mkdir("test", "p0/base-log"))
	require.NoError(t, fs.SyncDir("test", "p0"))
	c.loseAll()
	require.Equal(t, op.OK, c.append("b").Code)
	names, err := c.disks[0].FS().List("p0")
	require.NoError(t, err)
	require.Subset(t, names, []string{"base", "base-log/"})
}

// An I/O error says nothing about what a disk holds. Whichever read of a startup fails, the
// replica must return the error, or report the same log as it would without it.
func TestReadErrorDoesNotChangeTheStanding(t *testing.T) {
	c := newClusterOf(t, 1, func(cfg *Config) { moving(cfg); cfg.Policy = allReplicated })
	restarts := func(mode string) {
		want := c.replicas[0].Standing()
		for _, call := range []string{"open", "read", "list"} {
			for nth, hit := 1, true; hit; nth++ {
				rule := faultfs.New(faultfs.FailBefore)
				rule.Op, rule.Nth, hit = call, nth, false
				c.faults[0] = faultfs.NewSet(rule)
				c.faults[0].Hit = func(*faultfs.Error) { hit = true }
				c.crash(1, false)
				if err := c.boot(1); err != nil {
					require.True(t, vfs.Failed(err), "%s, %v: %v", mode, rule, err)
				} else {
					require.Equal(t, want, c.replicas[0].Standing(), "%s, %v", mode, rule)
				}
			}
		}
		c.faults[0] = nil
		c.crash(1, false)
		require.NoError(t, c.boot(1))
	}
	for range 2 { // the second incarnation has a base
		c.elect()
		c.history(30, 0)
		restarts("running")
		c.powerLoss()
		c.reach("the snapshot", c.copied)
		restarts("joining")
		c.step(1, Input{Seal: true})
		restarts("sealed")
		c.begin()
		restarts("copying")
		c.reach("the base", c.copied)
	}
}
