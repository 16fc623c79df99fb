package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/consensus"
	"purgelab/impl/observe"
)

// Two peers can elect a candidate that is still fsyncing its term. A power loss would let it win that
// term again, so the trace shows the election only after the fsync.
func TestElectionIsReportedOnceItsTermIsDurable(t *testing.T) {
	for name, powerLoss := range map[string]bool{"fsync": false, "power loss": true} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 3, 0)
			elections := func() (terms []uint64) {
				for _, e := range c.events {
					if e.Action == observe.BecomeLeader {
						terms = append(terms, e.Term)
					}
				}
				return terms
			}
			electBeforeFsync(c)
			require.Empty(t, elections())
			if powerLoss {
				c.replicas[0] = nil
				c.disks[0].PowerLossAs(nil)
				require.NoError(t, c.boot(1))
				electBeforeFsync(c)
			}
			c.settle()
			require.Equal(t, 1, c.leader())
			require.Equal(t, []uint64{2}, elections())
		})
	}
}

// electBeforeFsync lets replica 1 win term 2, and leaves that term in its journal without an fsync.
func electBeforeFsync(c *cluster) {
	r := c.replicas[0]
	for turn := 0; r.View().Role != consensus.Leader; turn++ {
		require.Less(c.t, turn, 1000, "no election")
		if r.View().Role == consensus.Follower {
			c.step(1, Input{Tick: true})
		}
		for id, each := range c.replicas {
			for each.mode.hasWork() && (each != r || !r.View().Syncing) {
				c.step(id+1, Input{Work: true})
			}
		}
		inbox := c.inbox
		c.inbox = nil
		for i := range inbox {
			c.step(inbox[i].To, Input{Message: &inbox[i]})
		}
	}
	require.EqualValues(c.t, 2, r.View().Term)
	require.True(c.t, r.View().Syncing)
}
