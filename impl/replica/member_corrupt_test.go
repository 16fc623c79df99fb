package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/evidence"
	"purgelab/impl/replica/internal/datadir"
)

// switchDataDir maps the name prefix of a data directory to a function that makes a replica switch to
// such a directory: a rejoin creates "m<id>", and a snapshot transfer creates "h<n>".
var switchDataDir = map[string]func(c *cluster, id int){
	"m": func(c *cluster, id int) {
		c.crash(id, true)
		require.NoError(c.t, c.boot(id))
	},
	"h": func(c *cluster, id int) {
		c.crash(id, false)
		c.history(30, 0)
		require.NoError(c.t, c.boot(id))
	},
}

// moved returns a cluster in which one replica has switched to a new data directory, by a rejoin if
// name is "m" or by a snapshot transfer if it is "h".
func moved(t *testing.T, name string) (c *cluster, id int) {
	c = newClusterOf(t, 3, func(cfg *Config) {
		if cfg.Policy = allReplicated; name == "h" {
			moving(cfg)
		}
	})
	c.elect()
	c.append("a")
	id = c.leader()%3 + 1
	switchDataDir[name](c, id)
	c.reach("whole", c.whole)
	return c, id
}

// If the file "member", which names the active data directory, is corrupt after all machines lost
// power, the log is still found in whichever directory holds it. The next incarnation can start
// from that log.
func TestRottenMemberRecord(t *testing.T) {
	for name := range switchDataDir {
		t.Run(name, func(t *testing.T) {
			c, id := moved(t, name)
			dataDir := c.replicas[id-1].directory().Member.DataDir
			require.Equal(t, name, dataDir[:1])
			c.append("b", "c")
			c.append("d")
			acked := c.records()
			require.NoError(t, c.replicas[id-1].member().ops.jr.Sync())
			last := datadir.LogOf(c.replicas[id-1].member().ops.jr).Evidence(evidence.Readable)
			for i := range c.disks {
				c.crash(i+1, true)
			}
			require.NoError(t, c.disks[id-1].Rot("p0/member", 40, 1))
			for i := range c.disks {
				require.NoError(t, c.boot(i+1))
			}
			r := c.replicas[id-1]
			require.ErrorContains(t, r.Report().Suspect, "p0/member")
			require.Equal(t, last, r.Standing().Evidence)
			require.True(t, r.Standing().Copied, "it may have been joining")
			require.Equal(t, dataDir, r.directory().Member.Kept)
			require.Equal(t, id, c.begin(), "nobody else has all of it")
			c.reach("a base everywhere", c.copied)
			c.elect()
			require.Equal(t, acked, c.records())
		})
	}
}

// A replica that was stopped for a new incarnation (sealed) reports its log even if the file
// "member", which names the active data directory, is corrupt. The next incarnation starts from
// that log if it is the most up to date.
func TestRottenMemberRecordOfOneSealed(t *testing.T) {
	for name := range switchDataDir {
		t.Run(name, func(t *testing.T) {
			c, id := moved(t, name)
			require.Equal(t, name, c.replicas[id-1].directory().Member.DataDir[:1])
			acked := c.records()
			last := datadir.LogOf(c.replicas[id-1].member().ops.jr).Evidence(evidence.Readable)
			for i := range c.replicas {
				c.step(i+1, Input{Seal: true})
			}
			require.Equal(t, Standing{Sealed: true, Evidence: last}, c.replicas[id-1].Standing())
			for i := range c.replicas { // of the others everything is gone
				if i+1 != id {
					c.replace(i + 1)
					require.NoError(t, c.boot(i+1))
				}
			}
			c.crash(id, true)
			require.NoError(t, c.disks[id-1].Rot("p0/member", 40, 1))
			require.NoError(t, c.boot(id))
			require.Equal(t, Standing{Sealed: true, Evidence: last, Copied: true}, c.replicas[id-1].Standing())
			require.Equal(t, id, c.begin())
			c.reach("a base everywhere", c.copied)
			c.elect()
			require.Equal(t, acked, c.records())
		})
	}
}

// A journal that ends before the ops in the storage engine has lost some, which the replica may have acknowledged.
func TestJournalBehindItsEngineNeverCounts(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { cfg.Policy, cfg.CheckpointOps = allReplicated, 1 })
	c.elect()
	c.append("a", "b")
	c.crash(1, false)
	require.NoError(t, c.disks[0].FS().Remove("test", "p0/journal/00000001.log"))
	require.NoError(t, c.boot(1))
	require.ErrorAs(t, c.replicas[0].Report().Suspect, new(*ForgottenError))
	c.step(1, Input{Seal: true})
	require.Equal(t, emptyCopy, c.replicas[0].Standing())
}

// emptyCopy is the recovery status of a rejoining member that is stopped for a new incarnation
// before it has received any entry.
var emptyCopy = Standing{Suspect: true, Sealed: true, Copied: true, Evidence: evidence.Evidence{Intact: true, Term: 1, Last: 1}}

// If a rejoining replica is stopped for a new incarnation (sealed), it reports the log that it had
// under its previous member ID, provided that log is still complete.
func TestSealedShowsWhatIsThere(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { cfg.Policy = allReplicated })
	c.elect()
	c.append("a", "b")
	c.append("c")
	for _, r := range c.replicas {
		require.NoError(t, r.member().ops.jr.Sync())
	}
	c.powerLoss()
	before := c.replicas[0].Standing().Evidence
	require.True(t, before.Intact)
	c.step(1, Input{Seal: true})
	require.Equal(t, before, c.replicas[0].Standing().Evidence)
	c.crash(1, false)
	names, err := c.disks[0].FS().List("p0/journal")
	require.NoError(t, err)
	require.Equal(t, []string{"00000001.log", "end"}, names)
	f, err := c.disks[0].FS().Open("p0/journal/" + names[0])
	require.NoError(t, err)
	size, err := f.Size()
	require.NoError(t, err)
	require.NoError(t, f.Truncate("test", size/2))
	require.NoError(t, c.boot(1))
	require.Equal(t, emptyCopy, c.replicas[0].Standing())
}

// Under a policy that fsyncs every write before acknowledgement, a replica that has lost such
// writes must not offer its damaged log for a new incarnation. That holds both before and after the
// metadata plane ends the current incarnation.
func TestSealedShowsNoDoubtfulLog(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { cfg.Policy = Policy{} })
	c.elect()
	c.append("a", "b")
	c.crash(1, false)
	c.cfg.Damaged = &ForgottenError{Front: 9, Last: 3}
	require.NoError(t, c.boot(1))
	c.cfg.Damaged = nil
	require.Equal(t, Standing{Suspect: true}, c.replicas[0].Standing())
	c.step(1, Input{Seal: true})
	require.Equal(t, emptyCopy, c.replicas[0].Standing())
}
