package replica

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/evidence"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// A replica that is stopped for a new incarnation (sealed) during a journal fsync reports its log
// only after that fsync. If the fsync fails, the replica reports nothing, because a second fsync
// may falsely succeed.
func TestSealWaitsForTheSync(t *testing.T) {
	lost := errors.New("lost")
	for _, failure := range []error{nil, lost} {
		c := newClusterOf(t, 1, func(*Config) {})
		c.elect()
		r := c.replicas[0]
		r.cfg.SyncBeside = true
		out, err := r.Step(Input{Now: c.now, Request: &Request{Token: 1, Op: &op.Request{Kind: op.Append, Payloads: []op.Payload{"a"}}}})
		for err == nil && out.Sync == nil && out.Work {
			out, err = r.Step(Input{Now: c.now, Work: true})
		}
		require.NoError(t, err)
		call := out.Sync
		require.NotNil(t, call)
		last := datadir.LogOf(r.member().ops.jr).Evidence(evidence.Readable)
		_, err = r.Step(Input{Now: c.now, Seal: true})
		require.NoError(t, err)
		require.False(t, r.Standing().Sealed)
		if err = failure; err == nil {
			err = call()
		}
		_, err = r.Step(Input{Now: c.now, Sync: &SyncResult{err}})
		if failure != nil {
			require.ErrorIs(t, err, lost)
			require.False(t, r.Standing().Sealed)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, Standing{Sealed: true, Evidence: last}, r.Standing())
	}
}

// The log that a replica reported when it was stopped for a new incarnation (sealed) survives a
// power loss that drops all unsynced writes.
func TestWhatASealShowsIsDurable(t *testing.T) {
	c := newClusterOf(t, 1, func(cfg *Config) { cfg.Policy = allReplicated })
	c.elect()
	c.append("a", "b")
	c.step(1, Input{Seal: true})
	said := c.replicas[0].Standing()
	require.True(t, said.Sealed && said.Evidence.Intact)
	c.replicas[0] = nil
	c.losses[1]++
	c.disks[0].PowerLossAs(nil)
	require.NoError(t, c.boot(1))
	require.Equal(t, said, c.replicas[0].Standing())
}

// A process may crash between the rename of the seal flag and the fsync of its directory. If the
// restarted replica reports that it is sealed, a power loss must not undo that. The replica here is
// still copying its base, so it opens no journal that would fsync the directory in passing.
func TestSealFoundAtStartupIsDurable(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { cfg.Policy = allReplicated })
	c.elect()
	c.append("a")
	c.powerLoss()
	id := c.begin()%3 + 1
	require.True(t, c.replicas[id-1].View().Copying)
	c.disks[id-1].Arm(func(label vfs.Label, _ string) crashfs.Action {
		if label == "replica.seal.dirsync" {
			return crashfs.CrashBefore
		}
		return crashfs.Continue
	})
	c.step(id, Input{Seal: true})
	require.True(t, c.disks[id-1].Crashed())
	c.disks[id-1].Arm(nil)
	c.crash(id, false)
	require.NoError(t, c.boot(id))
	reported := c.replicas[id-1].Standing()
	require.True(t, reported.Sealed)

	c.losses[id]++
	c.disks[id-1].PowerLossAs(nil)
	require.NoError(t, c.boot(id))
	require.Equal(t, reported, c.replicas[id-1].Standing())
}

// A rejoining member becomes a voter only once it has all committed ops, however often it asks.
func TestPromotedWhenCaughtUp(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { cfg.Policy = allReplicated })
	c.elect()
	c.append("a")
	lead := c.leader()
	id := lead%3 + 1
	c.crash(id, true)
	c.append("b", "c")
	require.NoError(t, c.boot(id))
	member := c.replicas[id-1].directory().Member.ID
	node := c.replicas[lead-1].member().raft.Node
	for range 600 { // it asks, and gets nothing of the log
		c.turn(never, func(m *Message) bool { return m.Raft != nil && m.To == id && m.Raft.GetType() == raftpb.MsgApp })
		now := node.Members()
		require.False(t, now.Joint() || now.Voter(member), "it has nothing yet")
	}
	now := node.Members()
	require.True(t, now.Has(member))
	c.reach("rejoined", c.rejoined)
	now = node.Members()
	require.True(t, now.Voter(member))
}

// A rejoining replica keeps its old log, in case a new incarnation needs it. If it must change its
// member ID a second time before it has joined, it has two old logs, and keeps the more up-to-date
// one.
func TestRenounceKeepsTheBetterLog(t *testing.T) {
	c := newClusterOf(t, 1, func(cfg *Config) { cfg.Policy = allReplicated })
	dir, rng := c.replicas[0].directory(), c.replicas[0].cfg.Rand
	require.NoError(t, dir.Renounce(rng, foundLog(2, 7), "m1"))
	for _, step := range []struct {
		shows   evidence.Log
		dataDir string
		kept    string
	}{
		{foundLog(1, 9), "m2", "m1"},
		{evidence.Log{}, "m3", "m1"},
		{foundLog(2, 8), "m4", "m4"},
		{foundLog(2, 8), "m5", "m4"},
	} {
		require.NoError(t, dir.Renounce(rng, step.shows, step.dataDir))
		again := dir
		require.NoError(t, again.Load())
		require.Equal(t, step.kept, again.Member.Kept, step.dataDir)
	}
	require.Equal(t, evidence.Evidence{Intact: true, Term: 2, Last: 8}, dir.Member.KeptLog.Evidence(evidence.Counts))
	_, err := c.disks[0].FS().List("p0/" + dir.Member.DataDir)
	require.NoError(t, err)
}

func foundLog(term uint64, last op.Number) evidence.Log {
	return evidence.Log{Term: term, Last: last, Facts: evidence.Facts{Found: true}}
}
