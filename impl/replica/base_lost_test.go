package replica

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/evidence"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/storage/journal"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// replace gives a machine a new disk with an empty partition directory.
func (c *cluster) replace(id int) {
	c.crash(id, true)
	c.disks[id-1] = crashfs.New()
	require.NoError(c.t, c.disks[id-1].FS().Mkdir("test", c.cfg.Dir))
	require.NoError(c.t, c.disks[id-1].FS().SyncDir("test", "."))
}

// retire removes a machine's directories of earlier incarnations.
func (c *cluster) retire(id int) {
	for _, p := range c.cfg.Base.Past {
		require.NoError(c.t, datadir.RemoveAll(c.disks[id-1].FS(), p.Dir))
	}
	require.NoError(c.t, c.disks[id-1].FS().SyncDir("test", "."))
}

// A new incarnation continues from one machine's log. If that log is lost or corrupt before any
// other machine has copied it, the machine reports the loss, and another incarnation starts from
// the next most up-to-date log. The test repeats this until one log is left.
func TestLostBase(t *testing.T) {
	for name, lose := range map[string]func(c *cluster, id int){
		"disk replaced": (*cluster).replace,
		"disk replaced, had its base": func(c *cluster, id int) {
			for range 1000 {
				if c.replicas[id-1].copier() != nil {
					c.step(id, Input{Work: true})
				}
			}
			require.False(c.t, c.replicas[id-1].View().Copying)
			c.retire(id)
			c.replace(id)
		},
		"log damaged": func(c *cluster, id int) {
			c.crash(id, false)
			cfg := c.cfg
			cfg.FS, cfg.ID = c.disks[id-1].FS(), id
			dir := cfg.directory()
			was := dir.Past(datadir.Past(cfg.Base.Past[len(cfg.Base.Past)-1]))
			require.NoError(c.t, was.Load())
			dataDir := was.ActivePath()
			if was.Member.Kept == datadir.Root {
				dataDir = was.Path
			}
			names, err := was.FS.List(dataDir + "/journal")
			require.NoError(c.t, err)
			for _, name := range names {
				require.NoError(c.t, c.disks[id-1].Rot(dataDir+"/journal/"+name, 10, 0xff))
			}
		},
	} {
		for _, compacted := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", compacted ", compacted), func(t *testing.T) {
				c := newClusterOf(t, 3, func(cfg *Config) {
					if compacted {
						moving(cfg)
					}
					cfg.Policy, cfg.JournalBytes = allReplicated, 1<<10
				})
				c.elect()
				c.history(20, 3)
				acked := c.records()
				for _, r := range c.replicas {
					require.NoError(t, r.member().ops.jr.Sync())
				}
				c.powerLoss()
				lost := map[int]bool{}
				for len(lost) < 2 {
					who := c.begin()
					require.NotZero(t, who)
					require.False(t, lost[who], "nobody can go on from that")
					lose(c, who)
					require.NoError(t, c.boot(who))
					lost[who] = true
					since := c.now
					c.reach("it says that it has nothing", func() bool { return c.replicas[who-1].Standing().Baseless })
					require.Greater(t, c.now-since, int64(10*baseRequestTicks*baseRequestTries*3), "each was asked, and again")
					for _, r := range c.replicas {
						require.True(t, r.View().Copying, "nobody lives in it")
					}
				}
				last := c.begin()
				require.False(t, lost[last])
				c.reach("a base everywhere", c.copied)
				c.elect()
				require.Equal(t, acked, c.records())
				require.EqualValues(t, 4, c.append("fresh").Position.Incarnation)
				c.reach("everything is everywhere", c.whole)
				c.same()
				require.Equal(t, 3, c.began(4), "who is in it says so, once")
				require.Zero(t, c.began(2)+c.began(3), "nobody was in those")
			})
		}
	}
}

// began returns the number of NewIncarnation trace events that were emitted for incarnation i.
func (c *cluster) began(i op.Incarnation) (n int) {
	for _, e := range c.events {
		if e.Action == observe.NewIncarnation && op.Incarnation(e.Count) == i {
			n++
		}
	}
	return n
}

// A new incarnation continues from one machine's log. If that machine loses the log after another
// has copied it, the first fetches the copy and reports no loss. If the metadata plane ends the
// incarnation meanwhile, the copy counts as the most up-to-date log.
func TestLostBaseThatWasCopied(t *testing.T) {
	for _, ends := range []bool{false, true} {
		c := newClusterOf(t, 3, func(cfg *Config) { cfg.Policy = allReplicated })
		c.elect()
		for range 3 { // terms of the first incarnation are higher than those of the next
			c.history(4, 0)
			c.crash(c.leader(), false)
			c.elect()
			for id := range c.replicas {
				if c.replicas[id] == nil {
					require.NoError(t, c.boot(id+1))
				}
			}
			c.reach("up to date", c.rejoined)
		}
		acked := c.records()
		for _, r := range c.replicas {
			require.NoError(t, r.member().ops.jr.Sync())
		}
		c.powerLoss()
		who := c.begin()
		has, not := who%3+1, (who+1)%3+1
		c.crash(not, false)
		c.reach("a copy", func() bool { return !c.replicas[has-1].View().Copying })
		require.False(t, c.replicas[has-1].View().Copying)
		c.replace(who)
		c.inbox = nil
		require.NoError(t, c.boot(who))
		require.NoError(t, c.boot(not))
		if ends {
			require.Equal(t, has, c.begin())
			require.EqualValues(t, 2, c.cfg.Base.From)
		}
		c.reach("a base everywhere", func() bool {
			for _, r := range c.replicas {
				require.False(t, r.Standing().Baseless)
			}
			return c.copied()
		})
		c.elect()
		c.reach("everything is everywhere", c.rejoined)
		require.Equal(t, acked, c.records())
	}
}

// When asked for its log, a machine that has not finished copying the log for a new incarnation
// reports the log that it had before. It does so even if it has already created the new
// incarnation's journal.
func TestCopyIsNoReplica(t *testing.T) {
	c := newClusterOf(t, 1, func(cfg *Config) { cfg.Policy = allReplicated })
	c.elect()
	c.append("a")
	had := datadir.LogOf(c.replicas[0].member().ops.jr).Evidence(evidence.Readable)
	c.step(1, Input{Seal: true})
	fs := c.disks[0].FS()
	require.NoError(t, fs.Mkdir("test", "p0-i2"))
	cfg := c.cfg
	cfg.ID, cfg.FS, cfg.Incarnation, cfg.Dir = 1, fs, 2, "p0-i2"
	require.NoError(t, Format(cfg))
	require.NoError(t, fs.Mkdir("test", "p0-i2/base-log"))
	jr, _, err := journal.Open(journal.Options{FS: fs, Dir: "p0-i2/journal", Identity: cfg.identity(), FileBytes: 1 << 10})
	require.NoError(t, err)
	require.NoError(t, jr.Append(&raftlog.State{Term: 1}, []raftlog.Entry{{Op: 2, Term: 1}}))
	require.NoError(t, jr.Close())
	cfg.Incarnation, cfg.Dir = 3, "p0-i3"
	cfg.Base = &Base{From: 2, Machine: 1, Past: []Past{{2, "p0-i2"}, {1, "p0"}}}
	word, err := LastWord(cfg)
	require.NoError(t, err)
	require.Equal(t, Standing{Evidence: had, Of: 1, Copied: true}, word, "it does not know who it is in incarnation 3")
	require.NoError(t, fs.Mkdir("test", "p0-i3"))
	require.NoError(t, Format(cfg))
	word, err = LastWord(cfg)
	require.NoError(t, err)
	require.Equal(t, Standing{Evidence: had, Of: 1}, word)
}
