package replica

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/memberid"
	"purgelab/impl/observe"
	"purgelab/impl/storage/purge"
	"purgelab/model/op"
)

// unmatched returns a cluster with a stopped replica whose purge marker, the file that records a
// purge in progress, names an op of the log that is not that purge. It also returns that op.
func unmatched(t *testing.T, n int, change func(*Config), g op.Generation) (c *cluster, id int, at op.Number) {
	c = newClusterOf(t, n, change)
	c.elect()
	c.history(6, 0)
	c.purge(2)
	c.append("after it", "all of this")
	id = c.leader()%n + 1
	if g > 3 {
		c.purge(g - 1)
	}
	r := c.replicas[id-1]
	m := purge.Marker{State: purge.Begun, Generation: g, Before: g - 1, Incarnation: 1, Boundary: r.member().ops.last()}
	cfg := r.cfg
	c.crash(id, false)
	require.NoError(t, purge.Write(c.disks[id-1].FS(), "p0", cfg.identity(), m))
	return c, id, m.Boundary
}

// In the "ordered" design, a replica rejoins as a new member if its purge marker file names an op
// that is not that purge in its log. It catches up by log or by snapshot, and ends with its last
// purge at the same op as the others.
func TestUnmatchedBoundary(t *testing.T) {
	for _, compacted := range []bool{false, true} {
		for _, g := range []op.Generation{3, 4} {
			c, id, at := unmatched(t, 3, func(cfg *Config) {
				if compacted {
					moving(cfg)
				}
			}, g)
			c.history(30, 0)
			require.NoError(t, c.boot(id))
			r := c.replicas[id-1]
			var u *UnmatchedError
			require.ErrorAs(t, r.Report().Suspect, &u)
			require.Equal(t, at, u.Marker.Boundary)
			require.Equal(t, map[op.Generation]string{3: "append", 4: fmt.Sprintf("a checkpoint of op %d", at)}[g], u.Got)
			require.True(t, r.View().Joining)
			require.Equal(t, id, memberid.Machine(r.directory().Member.ID))
			require.NotEqual(t, uint64(id), r.directory().Member.ID)
			c.reach("rejoined", c.whole)
			require.Equal(t, compacted, c.count(id, observe.CommitInstall, "") > 0)
			c.same()
		}
	}
}

// A sole replica refuses to start if its purge marker file names an op that is not that purge in
// its log.
func TestUnmatchedBoundaryAlone(t *testing.T) {
	c, _, at := unmatched(t, 1, func(*Config) {}, 3)
	err := c.boot(1)
	var u *UnmatchedError
	require.ErrorAs(t, err, &u)
	require.Equal(t, at, u.Marker.Boundary)
	require.ErrorContains(t, err, "suspect: purge marker begun(g3, i1:op ")
	require.ErrorContains(t, err, ": expected the purge to generation 3 at op ")
	require.ErrorContains(t, err, ", found append")
}
