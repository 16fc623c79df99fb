package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/transfer"
)

// offerOf delivers a snapshot offer with manifest m from the leader to replica id, and returns the
// reasons for which that replica refused it, if any.
func (c *cluster) offerOf(lead, id int, m transfer.Manifest) []string {
	before := len(c.events)
	c.replicas[id-1].member().download.request(uint64(lead), true)
	c.step(id, Input{Message: &Message{From: lead, To: id, Incarnation: 1, Member: uint64(lead), Transfer: &transfer.Message{Offer: &m, ID: m.ID()}}})
	return c.refusals(id, before)
}

// A replica refuses a snapshot whose last op is already in its log, even uncommitted, because the
// install would discard later acknowledged entries. If its entry at that op number has a different
// term, it accepts the snapshot.
func TestRefusesWhatItsLogHolds(t *testing.T) {
	c := newClusterOf(t, 3, moving)
	c.elect()
	lead := c.leader()
	id := lead%3 + 1
	c.replicas[id-1].cfg.CheckpointOps = 1000 // it has all of the log and none of its state when it comes up again
	c.history(30, 0)
	m, err := c.replicas[lead-1].offerTo(uint64(id))
	require.NoError(t, err)
	c.crash(id, false)
	require.NoError(t, c.boot(id))
	r := c.replicas[id-1]
	r.member().ops.committed = r.member().ops.applied
	require.Less(t, r.member().ops.committed, m.Point.Applied)
	require.Greater(t, r.member().ops.last(), m.Point.Applied)
	require.Equal(t, []string{"not-above"}, c.offerOf(lead, id, *m))
	require.Nil(t, r.member().download.fetch)
	other := *m
	other.Term--
	require.Empty(t, c.offerOf(lead, id, other))
	require.NotNil(t, r.member().download.fetch.pull)
}

// endOfPull is a trace sink that records events, and calls ended when a replica has downloaded and
// fsynced a whole snapshot.
type endOfPull struct {
	*cluster
	ended func()
}

func (s endOfPull) Observe(e observe.Event) {
	s.cluster.Observe(e)
	if e.Action == observe.StageState {
		s.ended()
	}
}

// A replica that has caught up from the log by the time a snapshot is fully staged does not
// install it.
func TestRefusesAtTheVeryEnd(t *testing.T) {
	c := newClusterOf(t, 3, moving)
	c.elect()
	c.history(5, 0)
	lead := c.leader()
	id := lead%3 + 1
	c.crash(id, false)
	c.history(30, 0)
	require.NoError(t, c.boot(id))
	r := c.replicas[id-1]
	refused := -1
	r.cfg.Sink = endOfPull{c, func() {
		refused = len(c.events)
		r.member().ops.committed = r.member().download.fetch.pull.Manifest().Point.Applied
	}}
	for ticks := 0; refused < 0; ticks++ {
		require.Less(t, ticks, 1000, "nothing is fetched")
		c.turn(func() bool { return refused >= 0 }, none)
	}
	require.Equal(t, []string{"not-above"}, c.refusals(id, refused))
	require.Zero(t, c.count(id, observe.CommitInstall, ""))
	require.Empty(t, r.member().download.staged)
}
