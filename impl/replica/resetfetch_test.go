package replica

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/defect"
	"purgelab/impl/internal/codec"
	"purgelab/impl/observe"
	"purgelab/model/op"
)

// newMoving returns three reset-record replicas that compact often enough to need state
// transfers.
func newMoving(t *testing.T, p Policy, d defect.Set) *cluster {
	c := newClusterOf(t, 3, func(cfg *Config) { moving(cfg); cfg.Design, cfg.Policy, cfg.Defects = ResetRecord, p, d })
	c.elect()
	return c
}

// learn gives the running replicas a committed purge request for generation g.
func (c *cluster) learn(g op.Generation) {
	for id := range c.replicas {
		c.step(id+1, Input{Intents: []Intent{{Generation: g}}})
	}
	c.settle()
}

// alike requires all replicas to have the same visible state, except for the op up to which each
// has purged.
func (c *cluster) alike() {
	c.t.Helper()
	var want string
	for id, r := range c.replicas {
		f := r.member().eng.Facts()
		records, err := r.member().eng.Read(f.Start, 1<<20)
		require.NoError(c.t, err)
		got := fmt.Sprint(f.Generation, f.Start, f.End, f.LastTimestamp, f.Settled, records, r.member().eng.Bookmarks(), string(codec.Encode(r.member().sessions.Entries())))
		if id == 0 {
			want = got
		}
		require.Equal(c.t, want, got, "replica %d", id+1)
	}
}

// A reset-record follower that missed a purge receives the files purge.reset and purge.gen with the
// snapshot. It does not purge again when it later learns of the purge request.
func TestResetRecordCatchesUpByTransfer(t *testing.T) {
	for _, p := range []Policy{{}, {Messages: Replicated, Bookmarks: Replicated}} {
		c := newMoving(t, p, 0)
		c.history(5, 0)
		id := c.leader()%3 + 1
		c.crash(id, false)
		c.history(20, 0)
		c.learn(7)
		c.history(30, 0)
		require.NoError(t, c.boot(id))
		c.reach("everything is everywhere", c.whole)
		require.Equal(t, 1, c.count(id, observe.CommitInstall, ""))
		c.alike()
		c.learn(7)
		c.history(5, 0)
		c.alike()
		require.Zero(t, c.count(id, observe.ResetRecord, ""))
		for _, g := range []op.Generation{8, 9} {
			c.learn(g)
			c.history(2, 0)
			c.crash(id, false)
			require.NoError(t, c.boot(id))
			c.reach("everything is everywhere", c.whole)
			c.alike()
		}
	}
}

// newResetBehind returns a reset-record cluster with a restarted replica that needs a state
// transfer.
func newResetBehind(t *testing.T) (c *cluster, id int) {
	c = newMoving(t, Policy{}, 0)
	c.history(5, 0)
	id = c.leader()%3 + 1
	c.crash(id, false)
	c.history(30, 0)
	require.NoError(t, c.boot(id))
	return c, id
}

// The leader's second purge does not wait for an op that its first has overtaken, if only a follower with a snapshot could
// commit that op. That follower has purged twice, and refuses a snapshot until the leader has too.
func TestResetRecordGoesOnForAFollowerThatHasPurgedFurther(t *testing.T) {
	c, behind := newResetBehind(t)
	lead := c.leader()
	c.crash(6-lead-behind, false)
	c.ask(&op.Request{Kind: op.Append, Payloads: []op.Payload{"uncommitted"}})
	for _, id := range []int{behind, lead} {
		for g := op.Generation(1); g <= 2; g++ {
			for work := true; work; {
				work = c.step(id, Input{Work: true})
			}
			c.step(id, Input{Intents: []Intent{{Generation: g}}})
		}
		for work := true; work; {
			work = c.step(id, Input{Work: true})
		}
	}
	require.EqualValues(t, 2, c.replicas[behind-1].View().Facts.Generation)
	require.EqualValues(t, 1, c.replicas[lead-1].View().Facts.Generation)
	c.reach("the leader's second purge", func() bool { return c.replicas[lead-1].View().Facts.Generation == 2 })
}

// A replica that has already purged refuses a snapshot of the previous generation. It accepts one
// after the others have purged too.
func TestResetRecordTakesNoOlderGeneration(t *testing.T) {
	c, id := newResetBehind(t)
	c.step(id, Input{Intents: []Intent{{Generation: 4}}})
	for c.step(id, Input{Work: true}) {
	}
	require.EqualValues(t, 4, c.replicas[id-1].member().eng.Facts().Settled)
	for range 60 {
		c.now += 10
		for k := range c.replicas {
			c.step(k+1, Input{Tick: true})
		}
		c.settle()
	}
	require.Zero(t, c.count(id, observe.CommitInstall, ""))
	require.Positive(t, c.count(id, observe.RefuseTransfer, "rewinds"))
	c.learn(4)
	c.history(10, 0)
	c.reach("everything is everywhere", c.whole)
	require.Equal(t, 1, c.count(id, observe.CommitInstall, ""))
	c.alike()
}

// In the reset-record design, each replica treats all ops up to some op number, its floor, as
// purged. Installing a snapshot must replace the receiver's floor with the sender's. The receiver's
// floor may include ops that never committed, and would hide new ops that reuse their numbers.
func TestResetRecordDropsItsFloorWithAnInstall(t *testing.T) {
	for _, d := range []defect.Set{0, defect.BoundaryNotRebased} {
		c := newMoving(t, Policy{}, d)
		c.history(5, 0)
		id := c.leader()
		for range 60 { // nobody hears of them
			c.ask(&op.Request{Kind: op.Append, Payloads: []op.Payload{"never committed"}})
			for c.step(id, Input{Work: true}) {
			}
			c.inbox = nil
		}
		c.step(id, Input{Intents: []Intent{{Generation: 4}}})
		for c.step(id, Input{Work: true}) {
		}
		c.inbox = nil
		floor := c.replicas[id-1].member().eng.Facts().Boundary
		require.Greater(t, floor, op.Number(60))
		c.crash(id, false)
		c.elect()
		c.learn(4)
		c.history(15, 0)
		require.NoError(t, c.boot(id))
		c.reach("everything is everywhere", c.whole)
		require.Equal(t, 1, c.count(id, observe.CommitInstall, ""))
		require.Less(t, c.replicas[id-1].member().ops.applied, floor)
		c.history(30, 0)
		c.reach("everything is everywhere", c.whole)
		ends := map[op.Offset]bool{}
		for _, r := range c.replicas {
			ends[r.member().eng.Facts().End] = true
		}
		require.Equal(t, d == 0, len(ends) == 1, "%v", ends)
	}
}

// After all machines lose power under the "replicated" policy, op numbers restart and the floor (the
// last op that a purge covers) is cleared, also in a data directory that a snapshot transfer created.
func TestResetRecordBeginsAnewAfterATransfer(t *testing.T) {
	c := newMoving(t, Policy{Messages: Replicated, Bookmarks: Replicated}, 0)
	c.history(5, 0)
	id := c.leader()%3 + 1
	c.crash(id, false)
	c.history(20, 0)
	c.learn(7)
	c.history(30, 0)
	require.NoError(t, c.boot(id))
	c.reach("everything is everywhere", c.whole)
	require.Equal(t, 1, c.count(id, observe.CommitInstall, ""))
	c.loseAll()
	for k := range c.replicas {
		require.NoError(t, c.boot(k+1))
	}
	c.elect()
	require.Equal(t, "ok i1:g7:0", c.first())
	c.history(12, 0)
	c.reach("everything is everywhere", c.whole)
	c.alike()
	for _, r := range c.replicas {
		require.Zero(t, r.member().eng.Facts().Boundary)
		require.EqualValues(t, 24, r.member().eng.Facts().End)
	}
	cfg := c.cfg
	cfg.ID, cfg.FS = id, c.disks[id-1].FS()
	g, err := PurgedTo(&cfg)
	require.NoError(t, err)
	require.EqualValues(t, 7, g)
}

// In the reset-record design, the receiver of a snapshot learns of a purge during the transfer, and
// crashes or loses power. It must restart with the state from before or after the install, together
// with that state's purge records.
func TestResetRecordCrashesInATransfer(t *testing.T) {
	cases, installed := 0, 0
	for _, power := range []bool{false, true} {
		for nth := 1; ; nth += 3 {
			c := newMoving(t, Policy{}, 0)
			c.history(4, 0)
			c.learn(2)
			id := c.leader()%3 + 1
			c.crash(id, false)
			c.history(25, 0)
			hit := c.crashesAt(id, nth)
			if err := c.boot(id); err == nil {
				c.pulls()
				c.learn(9)
				c.history(4, 0)
				c.reach("there or down", func() bool {
					return c.replicas[id-1] == nil || c.whole() && !c.replicas[id-1].member().download.oldDirs
				})
			}
			c.disks[id-1].Arm(nil)
			installed += c.count(id, observe.CommitInstall, "")
			if *hit == "" {
				break
			}
			cases++
			c.crash(id, power)
			require.NoError(t, c.boot(id), *hit)
			c.learn(9)
			c.history(3, 0)
			c.reach("everything is everywhere after "+string(*hit), c.whole)
			c.reach("purged after "+string(*hit), func() bool {
				f := c.replicas[id-1].member().eng.Facts()
				return f.Settled == 9 && f.Applied == c.replicas[c.leader()-1].member().ops.applied
			})
			require.False(t, c.replicas[id-1].member().purger.Cleaning(), *hit)
			c.reach("reclaimed", func() bool { return !c.replicas[id-1].member().download.oldDirs })
		}
	}
	t.Logf("%d cases, %d installs", cases, installed)
	require.Greater(t, cases, 60)
	require.Positive(t, installed)
}

// A partly staged snapshot of an older generation is removed once the replica has purged, whether
// the purge comes before or after a restart.
func TestResetRecordForgetsAnOlderGenerationStaged(t *testing.T) {
	for _, boots := range []bool{false, true} {
		c, id := newResetBehind(t)
		c.reach("a pull", func() bool { f := c.replicas[id-1].member().download.fetch; return f != nil && f.pull != nil })
		c.crash(id, false)
		require.NoError(t, c.boot(id))
		c.inbox = nil
		r := c.replicas[id-1]
		staged := r.member().download.staged
		require.Equal(t, "h1", r.directory().Staging)
		c.step(id, Input{Intents: []Intent{{Generation: 4}}})
		for c.step(id, Input{Work: true, Job: PurgeOn}); r.member().purger.Running(); {
			c.step(id, Input{Work: true, Job: PurgeOn})
		}
		require.Less(t, r.member().ops.committed, staged.op)
		require.Equal(t, "h1", r.directory().Staging)
		if boots {
			c.crash(id, false)
			require.NoError(t, c.boot(id))
			r = c.replicas[id-1]
		} else {
			c.step(id, Input{Tick: true})
		}
		require.Empty(t, r.member().download.staged)
		for r.member().download.oldDirs {
			c.step(id, Input{Work: true, Job: Clear})
		}
		names, err := c.disks[id-1].FS().List("p0")
		require.NoError(t, err)
		require.NotContains(t, names, "h1/")
	}
}
