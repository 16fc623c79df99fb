package replica

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/memberid"
	"purgelab/impl/observe"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

// busy runs the cluster for some ticks with rate appends per tick, and a message delay of a sixth
// of a tick.
func (c *cluster) busy(ticks, rate int) { c.slowly(ticks, rate, 0, 1) }

// slowly runs the cluster under constant appends, as busy does, but machine slow does only one step
// of disk work per period. The parameter every is that period, in ticks.
func (c *cluster) slowly(ticks, rate, slow, every int) {
	for range ticks {
		c.now++
		for range rate {
			c.ask(&op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(strings.Repeat("x", 60))}})
		}
		for id := range c.replicas {
			c.step(id+1, Input{Tick: true})
		}
		for range 6 {
			for id := range c.replicas {
				for k := 0; id+1 != slow && k < 8 && c.step(id+1, Input{Work: true}); k++ {
				}
			}
			inbox := c.inbox
			c.inbox = nil
			for i := range inbox {
				c.step(inbox[i].To, Input{Message: &inbox[i]})
			}
		}
		if slow > 0 && int(c.now)%every == 0 {
			c.step(slow, Input{Work: true})
		}
	}
}

// lags returns the number of committed ops that a machine has not applied.
func (c *cluster) lags(id int) op.Number {
	return c.replicas[c.leader()-1].member().ops.committed - c.replicas[id-1].member().ops.applied
}

// outdated returns a cluster in which some members have just restarted, after missing ops that
// the others have compacted.
func outdated(t *testing.T, members, down int) (c *cluster, ids []int) {
	c = newClusterOf(t, members, moving)
	c.elect()
	c.history(5, 0)
	for k := range down {
		ids = append(ids, (c.leader()+k)%members+1)
		c.crash(ids[k], false)
	}
	c.history(200, 0)
	for _, id := range ids {
		require.NoError(t, c.boot(id))
	}
	return c, ids
}

// A replica that has installed a snapshot catches up under constant appends, although the leader
// compacts at every checkpoint. The leader's log then becomes short again.
func TestCatchesUpUnderLoad(t *testing.T) {
	loads := []struct{ members, down, rate int }{{3, 1, 1}, {3, 1, 2}, {3, 1, 4}, {5, 2, 2}}
	if !suite.Exhaustive() {
		loads = loads[1:2]
	}
	for _, x := range loads {
		t.Run(fmt.Sprintf("%+v", x), func(t *testing.T) {
			c, ids := outdated(t, x.members, x.down)
			lead, held := c.replicas[c.leader()-1], 0
			for range 1500 {
				c.busy(1, x.rate)
				if len(lead.member().offers.catchingUp) > 0 {
					held++
				}
			}
			require.Positive(t, held)
			require.Less(t, held, idleTicks/4, "ticks until it had caught up")
			for range 50 {
				c.busy(1, x.rate)
				for _, id := range ids {
					require.LessOrEqual(t, c.lags(id), op.Number(8*x.rate), "machine %d", id)
				}
			}
			for _, id := range ids {
				require.Equal(t, 1, c.count(id, observe.CommitInstall, ""), "machine %d", id)
			}
			require.Less(t, lead.member().ops.jr.Last()-lead.member().ops.jr.First(), op.Number(40))
		})
	}
}

// Replicas that install a snapshot and then go down delay the leader's compaction only for a
// limited time. They catch up when they return.
func TestCatchingUpIsGivenUp(t *testing.T) {
	c, ids := outdated(t, 5, 2)
	lead := c.replicas[c.leader()-1]
	for k := range ids {
		for len(lead.member().offers.catchingUp) == k {
			c.busy(1, 1)
		}
		c.crash(memberid.Machine(lead.member().offers.catchingUp[k].member), false)
	}
	has := min(lead.member().offers.catchingUp[0].has, lead.member().offers.catchingUp[1].has)
	c.busy(idleTicks-20, 1)
	require.Len(t, lead.member().offers.catchingUp, 2)
	require.LessOrEqual(t, lead.member().ops.jr.First(), has+1, "held")
	c.busy(40, 1)
	require.Empty(t, lead.member().offers.catchingUp)
	require.Less(t, lead.member().ops.jr.Last()-lead.member().ops.jr.First(), op.Number(40))
	for _, id := range ids {
		require.NoError(t, c.boot(id))
	}
	c.busy(600, 1)
	for _, id := range ids {
		require.LessOrEqual(t, c.lags(id), op.Number(8))
		require.Equal(t, 2, c.count(id, observe.CommitInstall, ""))
	}
}

// After a slow replica has installed a snapshot, the leader delays compaction as long as that
// replica is catching up. If the replica falls further behind instead, the leader compacts, and the
// replica needs another snapshot.
func TestSlowOneCatchesUp(t *testing.T) {
	for _, x := range []struct {
		rate, every, least, most int // of appends in a tick; ticks of a piece of work; ticks that it is waited for
	}{{1, 1, 5, 30}, {1, 12, idleTicks + 40, idleTicks + 200}, {4, 9, idleTicks, idleTicks}} {
		t.Run(fmt.Sprintf("%+v", x), func(t *testing.T) {
			c, ids := outdated(t, 3, 1)
			id, lead := ids[0], c.replicas[c.leader()-1]
			for len(lead.member().offers.catchingUp) == 0 {
				c.busy(1, 1)
			}
			waited, has := 0, op.Number(0)
			for ; len(lead.member().offers.catchingUp) > 0; waited++ {
				has = lead.member().offers.catchingUp[0].has
				require.LessOrEqual(t, lead.member().ops.jr.First(), has+1, "held")
				c.slowly(1, x.rate, id, x.every)
			}
			require.GreaterOrEqual(t, waited, x.least)
			require.LessOrEqual(t, waited, x.most)
			require.Equal(t, 1, c.count(id, observe.CommitInstall, ""))
			c.slowly(60, x.rate, id, x.every)
			require.Greater(t, lead.member().ops.jr.First(), has+1, "not held any more")
			require.NotNil(t, c.replicas[id-1], "it is up all the time")
			c.busy(900, 1)
			require.Less(t, c.lags(id), op.Number(20))
			if x.most == idleTicks {
				require.Equal(t, 2, c.count(id, observe.CommitInstall, ""))
			}
		})
	}
}
