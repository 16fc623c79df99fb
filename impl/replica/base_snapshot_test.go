package replica

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// copied reports whether all replicas have copied the log inherited from the previous incarnation.
func (c *cluster) copied() bool {
	return !slices.ContainsFunc(c.replicas, func(r *Replica) bool { return r == nil || r.View().Copying })
}

// A new incarnation can start from a compacted log, which every machine copies as a snapshot and
// the ops after it. Sessions, bookmarks and committed positions stay valid across several such
// incarnations.
func TestNewIncarnationGoesOnFromAState(t *testing.T) {
	for _, p := range policies[1:] {
		for _, n := range []int{1, 3, 5} {
			c := newClusterOf(t, n, func(cfg *Config) { moving(cfg); cfg.Policy = p })
			c.elect()
			key := op.Key{Kind: op.Group, ID: 1}
			var acked []string
			for i := range op.Incarnation(4) {
				for k := range 25 {
					s := fmt.Sprintf("%d-%d", i, k)
					require.Equal(t, i+1, c.append(s).Position.Incarnation)
					acked = append(acked, s)
					if k == 3 {
						at := op.Position{Incarnation: i + 1, Offset: op.Offset(len(acked) - 1)}
						require.Equal(t, op.OK, c.do(&op.Request{Kind: op.StoreBookmark, Key: key, At: at}).Code)
					}
				}
				marked := op.Offset(len(acked) - 22)
				c.powerLoss()
				require.NotZero(t, c.begin())
				c.reach("a base everywhere", c.copied)
				c.elect()
				c.reach("everything is everywhere", c.rejoined)
				got := c.records()
				require.Equal(t, acked[:len(got)], got, "a prefix")
				require.GreaterOrEqual(t, len(got), len(acked)-8, "a checkpoint is durable, and the log that ends in it")
				for _, r := range c.replicas {
					require.Greater(t, r.member().ops.base.First(), op.Number(15))
				}
				c.same()
				require.Equal(t, op.Position{Incarnation: i + 2, Offset: marked}, c.do(&op.Request{Kind: op.GetBookmark, Key: key}).Position)
				old := op.Position{Incarnation: i + 1, Offset: 2}
				require.Equal(t, op.OK, c.do(&op.Request{Kind: op.Poll, Strategy: op.AtOffset, At: old, Max: 1}).Code)
				acked = got
			}
			for id := range c.disks { // nothing of it is lost by a restart
				c.crash(id+1, false)
				require.NoError(t, c.boot(id+1))
			}
			c.elect()
			require.Equal(t, acked, c.records())
		}
	}
}

// A replica must tolerate a request for disk work (Input.Work) when the work that it had
// announced is no longer needed.
func TestWorkWhileChunksAreMissing(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { moving(cfg); cfg.Policy = allReplicated })
	c.elect()
	c.history(20, 3)
	c.history(12, 0)
	c.powerLoss()
	id := c.begin()%3 + 1
	waits := func() bool {
		x := c.replicas[id-1].copier()
		return x != nil && x.pull != nil && x.pull.Left() > 0
	}
	c.reach("a partial snapshot", waits)
	require.False(t, c.step(id, Input{Work: true}))
	c.reach("a base everywhere", c.copied)
}

// Copying a compacted log for a new incarnation survives a crash or power loss at every disk call:
// on the machine that has the log, on another, and on one that may have lost acknowledged writes.
func TestCrashAtEveryCallOfAStateCopied(t *testing.T) {
	cases := 0
	for _, power := range []bool{false, true} {
		for _, has := range []bool{true, false} {
			for nth := 1; ; nth += callStride() {
				c := newClusterOf(t, 3, func(cfg *Config) { moving(cfg); cfg.Policy = allReplicated })
				c.elect()
				c.history(20, 3)
				c.powerLoss()
				who := c.begin()
				id := who
				if !has {
					id = who%3 + 1
				}
				left, hit := nth, false
				var label vfs.Label
				c.crash(id, false)
				c.disks[id-1].Arm(func(l vfs.Label, _ string) crashfs.Action {
					left--
					if left == 0 {
						label, hit = l, true
						return crashfs.CrashBefore
					}
					return crashfs.Continue
				})
				if err := c.boot(id); err == nil {
					c.reach("copied or down", func() bool { return c.replicas[id-1] == nil || c.copied() })
				}
				c.disks[id-1].Arm(nil)
				if !hit {
					require.Greater(t, nth, 20)
					break
				}
				cases++
				c.crash(id, power)
				require.NoError(t, c.boot(id), label)
				c.reach("a base everywhere, after "+string(label), c.copied)
				c.reach("whole, after "+string(label), c.whole)
				c.history(4, 0)
				c.reach("whole again, after "+string(label), c.whole)
				c.same()
			}
		}
	}
	t.Logf("%d cases", cases)
}

// One machine has compacted the inherited log, and another has not. A replica that has downloaded any part of the
// first one's snapshot can start from the second one's log instead.
func TestWholeBaseAfterAPartialSnapshot(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"ordered":  func(*Config) {},
		"in-place": func(cfg *Config) { cfg.Variants.InPlace = true },
		"advance":  func(cfg *Config) { cfg.Design = Advance },
	} {
		t.Run(name, func(t *testing.T) {
			switched := 0
			for nth := 1; ; nth++ {
				c, whole, compacted, late := compactOneBase(t, change)
				left := nth
				require.NoError(t, c.boot(late))
				c.disks[late-1].Arm(func(vfs.Label, string) crashfs.Action {
					left--
					if left == 0 {
						return crashfs.CrashBefore
					}
					return crashfs.Continue
				})
				c.copyBaseWithout(late, whole)
				c.disks[late-1].Arm(nil)
				if left > 0 {
					break
				}
				c.crash(late, nth%2 == 0)
				require.NoError(t, c.boot(late))
				c.copyBaseWithout(late, compacted)
				require.NotNil(t, c.replicas[late-1], "call %d: %v", nth, c.stopped)
				require.NoError(t, c.replicas[late-1].Report().Suspect, "call %d", nth)
				if c.count(late, observe.StageManifest, "") > 0 && c.replicas[late-1].member().ops.base.First() == 2 {
					switched++
				}
				c.reach(fmt.Sprintf("whole after call %d", nth), c.whole)
				require.Empty(t, c.stopped)
				c.same()
			}
			require.Greater(t, switched, 3)
		})
	}
}

// compactOneBase returns a cluster in its second incarnation. One machine has the whole inherited log, one has
// compacted it, and the third is down and has copied nothing.
func compactOneBase(t *testing.T, change func(*Config)) (c *cluster, whole, compacted, late int) {
	c = newClusterOf(t, 3, change)
	c.elect()
	c.history(8, 3)
	whole = c.begin()
	compacted, late = whole%3+1, (whole+1)%3+1
	c.crash(late, false)
	c.crash(compacted, false)
	plain := c.cfg
	moving(&c.cfg)
	require.NoError(t, c.boot(compacted))
	c.cfg = plain
	c.elect()
	for appends := 0; c.replicas[compacted-1].member().ops.base.First() == 2; appends++ {
		require.Less(t, appends, 100)
		c.append("in the second incarnation")
	}
	return c, whole, compacted, late
}

// copyBaseWithout runs the cluster until machine id has copied its base or is down. It cannot reach the given peer.
func (c *cluster) copyBaseWithout(id, peer int) {
	done := func() bool { return c.replicas[id-1] == nil || !c.replicas[id-1].View().Copying }
	for ticks := 0; !done(); ticks++ {
		require.Less(c.t, ticks, 3000, "no base")
		c.turn(done, func(m *Message) bool { return m.From == id && m.To == peer || m.From == peer && m.To == id })
	}
}

// A replica normally emits the NewIncarnation trace event when the incarnation commits its first
// op. This test ends an incarnation before it commits any. The event must still be emitted, even if
// the replicas later start from a snapshot taken exactly where that incarnation began.
func TestIncarnationWithoutAnOpOfItsOwnIsTraced(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { moving(cfg); cfg.Policy = allReplicated })
	c.elect()
	c.history(12, 0)
	c.powerLoss()
	c.cfg.CheckpointOps = 1 // there will be a state of the very end of the base
	c.begin()
	c.reach("a base everywhere", c.copied)
	wrote := func() bool {
		return slices.ContainsFunc(c.replicas, func(r *Replica) bool { return r.member().ops.last() > r.member().ops.baseLast() })
	}
	for ticks := 0; !wrote(); ticks++ {
		require.Less(t, ticks, 3000, "nobody leads")
		c.turn(wrote, none)
	}
	for _, r := range c.replicas {
		require.NoError(t, r.member().ops.jr.Sync())
	}
	c.events, c.inbox = nil, nil
	c.powerLoss()
	c.begin()
	c.reach("a base everywhere", c.copied)
	c.elect()
	c.append("a")
	var reported []int
	for _, e := range c.events {
		if e.Action == observe.NewIncarnation && !slices.Contains(reported, e.Count) {
			reported = append(reported, e.Count)
		}
	}
	require.Equal(t, []int{2, 3}, reported)
}
