package replica

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// refusals returns the reasons for which a machine refused snapshot transfers, starting at the
// trace event with index from.
func (c *cluster) refusals(id, from int) (out []string) {
	for _, e := range c.events[from:] {
		if e.Replica == id && e.Action == observe.RefuseTransfer {
			out = append(out, e.Kind)
		}
	}
	return out
}

// A replica that is not allowed to offer a snapshot reports the reason, whether it leads or not. A
// healthy follower reports nothing.
func TestRefusesToOffer(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { cfg.Policy = allReplicated; moving(cfg) })
	c.elect()
	c.history(20, 0)
	lead := c.leader()
	id := lead%3 + 1
	asks := func(to int) []string {
		before := len(c.events)
		c.step(to, Input{Message: &Message{From: lead%3 + 2, To: to, Incarnation: 1, Member: 99, Transfer: &transfer.Message{Request: &transfer.Request{}}}})
		c.inbox = nil
		return c.refusals(to, before)
	}
	require.Empty(t, asks(id))
	c.crash(id, false)
	require.NoError(t, c.boot(id))
	require.False(t, c.replicas[id-1].member().serving)
	require.Equal(t, []string{"recovering"}, asks(id))
	c.reach("everything is everywhere", c.whole)
	r := c.replicas[lead-1]
	r.member().ops.committed++
	require.Equal(t, []string{"behind"}, asks(lead))
	r.member().ops.committed--
	require.Empty(t, asks(lead))
	c.crash(id, true)
	require.NoError(t, c.boot(id))
	require.Equal(t, []string{"suspect"}, asks(id))
}

// An offer from another incarnation is refused with that reason. An offer that was altered in
// transit is refused and requested again. Neither has any effect.
func TestRefusesOffers(t *testing.T) {
	c := newClusterOf(t, 3, moving)
	c.elect()
	c.history(5, 0)
	lead := c.leader()
	id := lead%3 + 1
	c.crash(id, false)
	c.history(30, 0)
	sound, err := c.replicas[lead-1].offerTo(uint64(id))
	require.NoError(t, err)
	require.NoError(t, c.boot(id))
	c.replicas[id-1].member().download.request(uint64(lead), true)
	offer := func(i op.Incarnation, change func(m *transfer.Manifest)) []string {
		before, m := len(c.events), *sound
		m.Point.Pieces, m.Point.Bookmarks = slices.Clone(m.Point.Pieces), slices.Clone(m.Point.Bookmarks)
		m.Point.Incarnation = i
		for k := range m.Point.Bookmarks {
			m.Point.Bookmarks[k].Position.Incarnation = i
		}
		name := m.ID()
		if change != nil {
			change(&m)
		}
		c.step(id, Input{Message: &Message{From: lead, To: id, Incarnation: i, Member: uint64(lead), Transfer: &transfer.Message{Offer: &m, ID: name}}})
		c.inbox = nil
		require.Nil(t, c.replicas[id-1].member().download.fetch.pull)
		return c.refusals(id, before)
	}
	require.Equal(t, []string{"other-incarnation"}, offer(2, nil))
	require.Empty(t, offer(2, func(m *transfer.Manifest) { m.Term++ }), "nobody knows of which one it was")
	c.replicas[id-1].cfg.Incarnation = 3
	require.Equal(t, []string{"older-incarnation"}, offer(2, nil))
	c.replicas[id-1].cfg.Incarnation = 1
	require.Equal(t, []string{"wrong-checksum"}, offer(1, func(m *transfer.Manifest) { m.Point.Extra = nil }))
	require.Equal(t, []string{"wrong-checksum"}, offer(1, func(m *transfer.Manifest) { m.Point.Pieces[0].Size++ }))
	require.NotNil(t, c.replicas[id-1].member().download.fetch)
	// What it keeps beside the state cannot be read: no boot could use it. Each is as
	// it was sent.
	for _, extra := range []string{"\xff", "\xf7\xff", "\x81\xf6", "\x80\x80"} {
		bad := *sound
		bad.Point.Extra = []byte(extra)
		before := len(c.events)
		c.replicas[id-1].member().download.request(uint64(lead), true)
		c.step(id, Input{Message: &Message{From: lead, To: id, Incarnation: 1, Member: uint64(lead), Transfer: &transfer.Message{Offer: &bad, ID: bad.ID()}}})
		c.inbox = nil
		require.Equal(t, []string{"contradiction"}, c.refusals(id, before), "%x", extra)
		require.Nil(t, c.replicas[id-1].member().download.fetch)
		require.Empty(t, c.replicas[id-1].member().download.staged)
	}
	c.reach("everything is everywhere", c.whole)
	require.Equal(t, 1, c.count(id, observe.CommitInstall, ""))
	c.same()
}
