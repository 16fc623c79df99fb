package consensus

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIdleGroupLeavesJointConsensusAfterAFailedTransfer(t *testing.T) {
	c := newCluster(options{seed: 1, voters: 5})
	require.NoError(t, c.run(0))
	id := c.members[0].node.Status().Leader
	leader := c.members[id-1].node
	follower := func(n uint64) uint64 { return (id-1+n)%5 + 1 }

	// A change that names two members takes joint consensus. The transfer fails, because its target is cut off.
	for _, other := range []uint64{follower(1), follower(2)} {
		for _, m := range c.members {
			c.cut[m.id][other], c.cut[other][m.id] = true, true
		}
	}
	require.NoError(t, leader.ProposeChange(Change{Add: follower(3), Remove: []uint64{follower(2)}}))
	leader.raw.TransferLeader(follower(1))

	joint, overlapped := false, false
	for range 4 * electionTicks {
		c.tick()
		members := leader.Members()
		joint = members.Joint()
		overlapped = overlapped || joint && leader.Transferring()
	}
	require.NoError(t, c.violation)
	require.True(t, overlapped, "the group was never in joint consensus during the transfer")
	require.False(t, joint, "the group is still in joint consensus")
}
