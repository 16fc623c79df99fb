package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// A read that was confirmed before the purge committed waits while the files are being deleted, and is
// then answered from the new generation.
func TestReadWaitsForPurgeInPlace(t *testing.T) {
	c := newClusterOf(t, 1, func(cfg *Config) { cfg.Variants.InPlace = true })
	c.elect()
	c.append("old")
	r := c.replicas[0]
	c.ask(&op.Request{Kind: op.Purge, Intent: 1})
	for c.count(1, observe.PurgeBegin, "") == 0 {
		require.True(t, c.step(1, Input{Work: true}))
	}
	c.token++
	r.Look(Request{Token: c.token, Op: &op.Request{Kind: op.Poll, Strategy: op.First, Max: 1}})
	for c.count(1, observe.PurgeComplete, "") == 0 {
		require.NotContains(t, c.answers, c.token)
		require.True(t, c.step(1, Input{Work: true}))
	}
	c.settle()
	reply := c.answers[c.token]
	require.Equal(t, op.OK, reply.Code)
	require.Equal(t, op.Generation(1), reply.Position.Generation)
	require.Empty(t, reply.Records)
}
