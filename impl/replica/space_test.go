package replica

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/op"
)

// limitDisk gives a replica a disk with that many bytes beyond a reserve of 20 kB.
func (c *cluster) limitDisk(id int, bytes int64) {
	c.replicas[id-1].cfg.Space = func() Space { return Space{Spare: bytes - c.diskBytes(id), Reserve: 20_000} }
}

// fill appends until an append is refused, at most n times, and returns the number of appends.
func (c *cluster) fill(n int) int {
	for i := range n {
		if code := c.append(kilobyte).Code; code != op.OK {
			require.Equal(c.t, op.StorageError, code)
			return i
		}
		c.passTicks(1)
	}
	return n
}

func TestFullDiskRefusesOnlyAppends(t *testing.T) {
	const size = 50_000
	for name, full := range map[string][]int{"leader": {0}, "both followers": {1, 2}, "all": {0, 1, 2}} {
		for _, design := range []Design{Ordered, Advance} {
			t.Run(name+"/"+design.String(), func(t *testing.T) {
				c := newClusterOf(t, 3, promptly(design))
				c.elect()
				leader := c.leader()
				for _, i := range full {
					c.limitDisk((leader-1+i)%3+1, size)
				}
				stored := c.fill(100)
				require.InDelta(t, size/2000, stored, 3)
				c.passTicks(100)
				require.Equal(t, op.StorageError, c.append(kilobyte).Code)
				require.Len(t, c.do(&op.Request{Kind: op.Poll, Strategy: op.First, Max: 100}).Records, stored)
				require.Equal(t, op.OK, c.do(&op.Request{Kind: op.Register}).Code)
				require.Equal(t, op.OK, c.do(&op.Request{Kind: op.StoreBookmark, Key: op.Key{Kind: op.Group, ID: 1}, Bare: true}).Code)

				require.Equal(t, op.OK, c.do(&op.Request{Kind: op.DeleteRecords, At: op.Position{Offset: 20}, Bare: true}).Code)
				c.passTicks(2 * removalTicks)
				require.Greater(t, c.fill(100), 10)

				c.purgeFirst()
				c.passTicks(2 * removalTicks)
				require.InDelta(t, stored, c.fill(100), 2)
				require.Equal(t, leader, c.leader())
			})
		}
	}
}

func TestFollowerWithAFullDiskLagsUntilAPurge(t *testing.T) {
	const size = 30_000
	for _, behind := range []int{1, 80} { // it catches up from the log, or from a snapshot
		c := newClusterOf(t, 3, promptly(Advance))
		c.elect()
		leader := c.leader()
		small := leader%3 + 1
		c.limitDisk(small, size)
		for !c.replicas[small-1].View().DiskFull {
			require.Equal(t, 1, c.fill(1))
		}
		require.Equal(t, behind+1, c.fill(behind+1))
		c.passTicks(100)
		require.Less(t, c.diskBytes(small), int64(size+5000))
		require.Less(t, c.replicas[small-1].member().ops.applied, c.replicas[leader-1].member().ops.applied)
		require.False(t, c.replicas[leader-1].View().DiskFull)

		c.purgeFirst()
		c.passTicks(100)
		require.Less(t, c.diskBytes(small), int64(1000))
		require.Equal(t, c.replicas[leader-1].member().ops.applied, c.replicas[small-1].member().ops.applied)
	}
}

func TestPurgeCommitsWithAFullFollowerWhenTheOtherIsDown(t *testing.T) {
	// The follower takes the missing messages into its reserve. If there are more, it first frees its journal, and is no longer full.
	for messages, staysFull := range map[int]bool{18: true, 20: false} {
		c := newClusterOf(t, 3, promptly(Ordered))
		c.elect()
		leader := c.leader()
		small, other := leader%3+1, (leader+1)%3+1
		c.limitDisk(small, 30_000)
		require.Equal(t, messages, c.fill(messages))
		require.Less(t, c.replicas[small-1].member().ops.applied, c.replicas[leader-1].member().ops.applied)
		c.crash(other, false)
		c.passTicks(100)
		require.Equal(t, leader, c.leader())
		require.Equal(t, staysFull, c.replicas[leader-1].View().DiskFull)
		require.Equal(t, staysFull, c.fill(1) == 0)
		c.purgeFirst()
		c.passTicks(2 * removalTicks)
		require.Equal(t, 5, c.fill(5))
	}
}

func TestSnapshotThatDoesNotFitIsNotFetched(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { promptly(Advance)(cfg); compacting(cfg) })
	c.elect()
	small := c.leader()%3 + 1
	c.crash(small, false)
	c.appendKilobytes(60)
	require.NoError(t, c.boot(small))
	c.limitDisk(small, 30_000)
	c.passTicks(200)
	require.NotContains(t, c.actions(small), "StageManifest")

	require.Equal(t, op.OK, c.do(&op.Request{Kind: op.DeleteRecords, At: op.Position{Offset: 40}, Bare: true}).Code)
	c.passTicks(2 * idleTicks)
	require.EqualValues(t, 60, c.replicas[small-1].View().Facts.End)
}

// Another program keeps the follower's disk full, so the leader withholds an append that a later snapshot includes.
func TestLeaderLearnsOfASnapshotThatAFullFollowerAskedFor(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { promptly(Advance)(cfg); cfg.CheckpointOps = 4 })
	c.elect()
	leader := c.replicas[c.leader()-1]
	small := c.leader()%3 + 1
	c.replicas[small-1].cfg.Space = func() Space { return Space{Spare: -1, Reserve: 20_000} }
	c.passTicks(5)
	require.Equal(t, op.OK, c.append("a").Code)
	for range 8 {
		require.Equal(t, op.OK, c.do(&op.Request{Kind: op.Register}).Code)
	}
	c.passTicks(2 * longTicks)
	require.Contains(t, c.actions(small), "CommitInstall")

	require.Equal(t, op.OK, c.do(&op.Request{Kind: op.Register}).Code)
	c.passTicks(100)
	require.Equal(t, leader.member().ops.applied, c.replicas[small-1].member().ops.applied)
}

// The partition stays empty, so no removal deletes anything. The follower takes a short append into its reserve, and
// gets a snapshot in place of a long one.
func TestFullFollowerPassesAnAppendWithoutEffect(t *testing.T) {
	for _, bytes := range []int{1, 30_000} {
		c := newClusterOf(t, 3, promptly(Advance))
		c.elect()
		leader := c.replicas[c.leader()-1]
		small := c.replicas[c.leader()%3]
		small.cfg.Space = func() Space { return Space{Spare: -1, Reserve: 20_000} }
		c.passTicks(5)
		stale := &op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(strings.Repeat("a", bytes))}, Session: 99, Sequence: 1}
		require.Equal(t, op.SessionExpired, c.do(stale).Code)
		c.purgeFirst()
		c.passTicks(2 * longTicks)
		require.Equal(t, leader.member().ops.applied, small.member().ops.applied, bytes)
	}
}
