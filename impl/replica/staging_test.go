package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/observe"
	"purgelab/impl/storage/journal"
	"purgelab/impl/storage/record"

	"purgelab/impl/internal/codec"
)

// A snapshot transfer may reuse a former data directory. The old journal and boot record in that
// directory must not affect the installed state.
func TestStagingInAFormerDataDirectory(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { moving(cfg); cfg.Policy = allReplicated })
	c.elect()
	c.history(5, 0)
	id := c.leader()%3 + 1
	r := c.replicas[id-1]
	cfg := r.cfg
	c.crash(id, false)
	c.history(30, 4)
	fs := c.disks[id-1].FS()
	// What an earlier life left: a pull that was never finished is in there, too.
	require.NoError(t, fs.Mkdir("test", "p0/h1"))
	jr, _, err := journal.Open(journal.Options{FS: fs, Dir: "p0/h1/journal", Identity: cfg.identity()})
	require.NoError(t, err)
	require.NoError(t, jr.Append(nil, []raftlog.Entry{{Op: 2, Term: 1, Data: []byte("of before")}}))
	require.NoError(t, record.Write(fs, "test", "p0/h1/boot", cfg.identity(), codec.Encode([]any{99, false})))
	lead := c.replicas[c.leader()-1]
	m, err := lead.offerTo(uint64(id))
	require.NoError(t, err)
	require.NoError(t, record.Write(fs, "test", "p0/h1/offer", cfg.identity(), m.Encode()))
	require.NoError(t, c.boot(id))
	require.Equal(t, "h1", c.replicas[id-1].directory().Staging)
	c.reach("everything is everywhere", c.whole)
	require.Equal(t, 1, c.count(id, observe.CommitInstall, ""))
	require.Equal(t, "h1", c.replicas[id-1].View().Home)
	c.same()
	for _, power := range []bool{false, true} {
		c.crash(id, power)
		require.NoError(t, c.boot(id))
		c.reach("everything is everywhere", c.whole)
		c.same()
	}
}

// A replica with compaction turned off crashes during several snapshot downloads in a row. It must
// reuse one download directory, instead of leaving one behind for each attempt.
func TestStagingDirectoryIsReusedWithoutCompaction(t *testing.T) {
	c := newClusterOf(t, 3, moving)
	c.elect()
	c.history(5, 0)
	id := c.leader()%3 + 1
	c.crash(id, false)
	c.history(40, 0)
	c.cfg.Compact = Compaction{}
	for range 3 {
		require.NoError(t, c.boot(id))
		c.reach("a pull", func() bool { f := c.replicas[id-1].member().download.fetch; return f != nil && f.pull != nil })
		require.Equal(t, "h1", c.replicas[id-1].directory().Staging)
		c.crash(id, false)
	}
	require.NoError(t, c.disks[id-1].FS().Mkdir("test", "p0/h0"))
	require.NoError(t, c.boot(id))
	c.reach("everything is everywhere", c.whole)
	c.reach("reclaimed", func() bool { return !c.replicas[id-1].member().download.oldDirs })
	names, err := c.disks[id-1].FS().List("p0")
	require.NoError(t, err)
	require.Equal(t, []string{"h1/", "member", "member.opened"}, names)
	require.Equal(t, 1, c.count(id, observe.CommitInstall, ""))
	c.same()
}
