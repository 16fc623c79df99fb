package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/op"
)

// A bookmark is stored twice, and the replica crashes. The bookmark's file now holds only the
// second value. When replay has reached only the first store, the replica must not write a
// checkpoint, because that would refer to a value which the next startup cannot find.
func TestNoCheckpointOfAVersionThatIsGone(t *testing.T) {
	c := newClusterOf(t, 1, func(cfg *Config) { cfg.Design = ResetRecord })
	c.elect()
	c.append("a", "b")
	first := c.stored(1, 0)
	c.stored(1, 1)
	c.crash(1, false)
	require.NoError(t, c.boot(1))
	r := c.replicas[0]
	for r.View().Agreeing {
		c.step(1, Input{Work: true, Job: Agree})
	}
	for r.member().ops.applied < first {
		c.step(1, Input{Work: true, Job: ApplyOne})
	}
	c.events = nil
	for range 10 {
		c.step(1, Input{Work: true, Job: Save})
	}
	require.NotContains(t, c.actions(1), "Checkpoint")
	c.crash(1, false)
	require.NoError(t, c.boot(1))
}

// stored sets a consumer's bookmark, and returns the number of the op that stored it.
func (c *cluster) stored(id uint32, at op.Offset) op.Number {
	c.do(&op.Request{Kind: op.StoreBookmark, Key: op.Key{ID: id}, At: op.Position{Offset: at}, Bare: true})
	return c.replicas[c.leader()-1].member().ops.applied
}
