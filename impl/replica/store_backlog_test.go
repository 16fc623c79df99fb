package replica

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/engine/store/memstore"
	"purgelab/model/op"
)

// newBusyStoreReplica returns a single replica whose store has just committed the message "a" and
// now hangs.
func newBusyStoreReplica(t *testing.T, change func(*Config)) (*cluster, *memstore.Store) {
	s := &memstore.Store{}
	c := newStoreCluster(t, change, over(s))
	c.append("a")
	c.pass(1)
	c.hung = true
	return c, s
}

// acknowledges sends an append and reports whether it is answered without further input.
func (c *cluster) acknowledges(payload string) bool {
	c.appendUnanswered(op.Payload(payload))
	_, answered := c.answers[c.token]
	return answered
}

func TestOnlyAppendsAreAnsweredAheadOfTheStore(t *testing.T) {
	for want, req := range map[string]*op.Request{
		"ok i1:g0:0 a b": {Kind: op.Poll, Strategy: op.First, Max: 10},
		"ok i1:g0:2":     {Kind: op.ListOffsets, Which: op.LatestOffset},
		"ok i1:g0:1":     {Kind: op.DeleteRecords, At: op.Position{Offset: 1}, Bare: true},
		"ok i1:g1:0":     {Kind: op.Purge, Intent: 1},
	} {
		c, s := newBusyStoreReplica(t, func(*Config) {})
		require.True(t, c.acknowledges("b"))
		token := c.ask(req)
		c.pass(5)
		require.NotContains(t, c.answers, token, want)
		require.Equal(t, "g0 0..1 [0,1)", storeContents(s))
		c.hung = false
		c.settle()
		require.Equal(t, want, show(c.answers[token]))
	}
}

func TestJournalKeepsWhatTheStoreLacks(t *testing.T) {
	for _, powerLoss := range []bool{false, true} {
		c, s := newBusyStoreReplica(t, func(cfg *Config) {
			cfg.CheckpointOps, cfg.Compact, cfg.JournalBytes = 1, Compaction{Ops: 1}, 128
		})
		for _, payload := range []string{"b", "c", "d", "e"} {
			require.True(t, c.acknowledges(payload))
			c.pass(2)
		}
		require.Equal(t, "g0 0..1 [0,1)", storeContents(s))
		c.calls, c.hung = nil, false
		c.crash(1, powerLoss)
		require.NoError(t, c.boot(1))
		c.pass(100)
		require.Equal(t, "ok i1:g0:0 a b c d e", c.first())
		require.Equal(t, "g0 0..5 [0,1) [1,2) [2,3) [3,4) [4,5)", storeContents(s))
	}
}

func TestBacklogOfAcknowledgedAppendsIsBounded(t *testing.T) {
	for name, x := range map[string]struct {
		bytes, ticksEach, acknowledged int
	}{
		"by count": {bytes: 1, acknowledged: 1024},
		"by size":  {bytes: 500 << 10, acknowledged: 4},
		"by time":  {bytes: 1, ticksEach: 20, acknowledged: 3},
	} {
		c, _ := newBusyStoreReplica(t, func(cfg *Config) { cfg.Sink, cfg.JournalBytes = nil, 1<<22 })
		payload := strings.Repeat("x", x.bytes)
		for range x.acknowledged {
			require.True(t, c.acknowledges(payload), name)
			c.pass(x.ticksEach)
		}
		require.False(t, c.acknowledges(payload), name)
		c.hung = false
		c.settle()
		require.EqualValues(t, 1+x.acknowledged, c.answers[c.token].Position.Offset, name)
	}
}

func TestCommitsLingerUnlessAnAnswerWaits(t *testing.T) {
	c, s := newBusyStoreReplica(t, func(*Config) {})
	c.hung = false
	c.pass(1)
	c.append("b")
	c.append("c")
	c.append("d")
	require.Equal(t, "g0 0..2 [0,1) [1,2)", storeContents(s))
	c.pass(1)
	c.append("e")
	require.Equal(t, "g0 0..4 [0,1) [1,2) [2,3) [3,4)", storeContents(s))
	require.Equal(t, "0..5", c.bounds(), "no tick is needed")
}
