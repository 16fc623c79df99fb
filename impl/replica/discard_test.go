package replica

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/evidence"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

const smallReserve = 16_000

// setFree gives a machine's disk the capacity at which that many bytes are free.
func (c *cluster) setFree(id int, bytes int64) {
	d := c.disks[id-1]
	d.SetCapacity(crashfs.Capacity{Bytes: d.Used(1) + bytes, BlockBytes: 1})
	if r := c.replicas[id-1]; r != nil {
		r.cfg.Space = func() Space { return Space{Spare: d.Free() - smallReserve, Reserve: smallReserve} }
	}
}

// bootSmall boots a machine whose disk has a capacity.
func (c *cluster) bootSmall(id int) {
	require.NoError(c.t, c.boot(id))
	c.setFree(id, c.disks[id-1].Free())
}

// numbered returns the message for an offset.
func numbered(offset op.Offset) string { return fmt.Sprint(offset, strings.Repeat(".", 1000)) }

// appendNumbered appends n messages, each with a timestamp of its own.
func (c *cluster) appendNumbered(n int) {
	for range n {
		end := c.replicas[c.leader()-1].View().Facts.End
		require.Equal(c.t, op.OK, c.append(numbered(end)).Code)
		c.passTicks(1)
	}
}

// requireHolds requires a replica to serve exactly the messages with the offsets [start, end).
func (c *cluster) requireHolds(id int, start, end op.Offset) {
	r := c.replicas[id-1]
	v := r.View()
	require.True(c.t, v.Serving && !v.Discarded && !v.DiskFull, "replica %d waits for %v", id, r.WaitsFor())
	require.NoError(c.t, v.NoRoom)
	require.Equal(c.t, []op.Offset{start, end}, []op.Offset{v.Facts.Start, v.Facts.End})
	records, err := r.Records(start, 1000)
	require.NoError(c.t, err)
	require.Len(c.t, records, int(end-start))
	for i, record := range records {
		require.EqualValues(c.t, numbered(start+op.Offset(i)), record.Payload)
	}
}

func (c *cluster) lastWord(id int) Standing {
	cfg := c.cfg
	d := c.disks[id-1].Clone()
	d.SetCapacity(crashfs.Capacity{})
	cfg.ID, cfg.FS, cfg.Rand = id, d.FS(), c.replicas[id-1].cfg.Rand
	standing, err := LastWord(cfg)
	require.NoError(c.t, err)
	return standing
}

// smallFiles is the server's configuration with files of a few messages.
func smallFiles(d Design) func(*Config) {
	return func(cfg *Config) {
		promptly(d)(cfg)
		cfg.SegmentBytes, cfg.JournalBytes = 4<<10, 4<<10
	}
}

func deleteBelow(offset op.Offset) *op.Request {
	return &op.Request{Kind: op.DeleteRecords, At: op.Position{Offset: offset}, Bare: true}
}

func pollByTime(group uint32, ts op.Timestamp) *op.Request {
	req := &op.Request{Kind: op.Poll, Strategy: op.AtTimestamp, Timestamp: ts, Max: 1, AutoCommit: true}
	req.Key.Kind, req.Key.ID = op.Group, group
	return req
}

// stalledCluster returns a cluster whose journals hold 30 messages. After a power loss the segments hold only the
// first 10, and another program has taken the room of the others. Groups 1 and 2 have polled offsets 3 and 14 by time.
func stalledCluster(t *testing.T, n int, change func(*Config)) *cluster {
	c := newClusterOf(t, n, change)
	c.elect()
	first := op.Timestamp(c.now)
	c.appendNumbered(10)
	for id := 1; id <= n; id++ {
		c.step(id, Input{Work: true, Job: Save})
	}
	c.settle()
	c.appendNumbered(10)
	require.EqualValues(t, 3, c.do(pollByTime(1, first+30)).Position.Offset)
	require.EqualValues(t, 14, c.do(pollByTime(2, first+140)).Position.Offset)
	c.appendNumbered(10)
	for id := 1; id <= n; id++ {
		c.replicas[id-1] = nil
		c.disks[id-1].PowerLossAs(nil)
		c.setFree(id, smallReserve/8)
		c.bootSmall(id)
	}
	c.passTicks(100)
	return c
}

// askAll sends a request to every replica, because a leader that cannot apply its ops is not ready to lead.
func (c *cluster) askAll(req *op.Request) (token uint64) {
	c.token++
	for id := range c.replicas {
		if r := c.replicas[id]; r != nil && r.member().raft.leading {
			c.step(id+1, Input{Request: &Request{Token: c.token, Op: req}})
		}
	}
	return c.token
}

// crashAtEveryCall runs a scenario once for each disk call of a machine that the scenario makes after arm, with a
// process crash or a power loss at that call. pass lets time pass, and restarts the machine.
func crashAtEveryCall(t *testing.T, scenario func(arm func(c *cluster, id int) (pass func(ticks int)))) {
	for _, power := range []bool{false, true} {
		for at, crashed := 1, true; crashed; at += callStride() {
			crashed = false
			scenario(func(c *cluster, id int) func(int) {
				calls := 0
				c.disks[id-1].Arm(func(vfs.Label, string) crashfs.Action {
					calls++
					if calls == at {
						return crashfs.CrashAfter
					}
					return crashfs.Continue
				})
				return func(ticks int) {
					for range ticks {
						c.passTicks(1)
						if c.disks[id-1].Crashed() {
							crashed = true
							c.crash(id, power)
							c.bootSmall(id)
						}
						r := c.replicas[id-1]
						require.False(t, r.member().serving && r.member().discards.Record() != nil)
					}
				}
			})
			require.True(t, crashed || at > 20, "the scenario makes only %d calls", at)
		}
	}
}

func TestRemovalPassesAppendsThatDoNotFit(t *testing.T) {
	for name, x := range map[string]struct {
		design     Design
		removal    *op.Request
		start, end op.Offset
		bookmarks  []op.Offset
	}{
		"purge":          {Ordered, &op.Request{Kind: op.Purge, Intent: 1}, 0, 0, nil},
		"delete all":     {Advance, &op.Request{Kind: op.Purge}, 30, 30, []op.Offset{3, 14}},
		"delete records": {Advance, deleteBelow(25), 25, 30, []op.Offset{3, 14}},
	} {
		t.Run(name, func(t *testing.T) {
			crashAtEveryCall(t, func(arm func(*cluster, int) func(int)) {
				c := stalledCluster(t, 1, smallFiles(x.design))
				require.ErrorContains(t, c.replicas[0].View().NoRoom, "no room for a committed append")
				pass := arm(c, 1)
				for range 3 { // a crash may lose the request
					if x.design == Ordered {
						c.step(1, Input{Intents: []Intent{{Generation: 1}}})
					}
					c.askAll(x.removal)
					pass(70)
				}
				c.requireHolds(1, x.start, x.end)
				var bookmarks []op.Offset
				for _, b := range c.replicas[0].Bookmarks() {
					bookmarks = append(bookmarks, b.Position.Offset)
				}
				require.Equal(t, x.bookmarks, bookmarks)
			})
		})
	}
}

func TestLeaderWithoutRoomForItsOpsNamesTheDisk(t *testing.T) {
	c := stalledCluster(t, 1, smallFiles(Advance))
	c.passTicks(stuckTimeouts * c.cfg.ElectionTicks)
	token := c.askAll(&op.Request{Kind: op.Poll, Strategy: op.First, Max: 1})
	c.settle()
	require.Equal(t, op.StorageError, c.answers[token].Code)
}

// passCrowded lets time pass, while another program takes all the room that machine id frees.
func (c *cluster) passCrowded(id, ticks int) {
	c.replicas[id-1].cfg.Space = func() Space { return Space{Spare: smallReserve/8 - smallReserve, Reserve: smallReserve} }
	c.passTicks(ticks)
	c.setFree(id, smallReserve/8)
}

// The first discard frees the room of ten messages in the journal, but the replica has to apply twenty.
func TestDiscardGoesOnFreeingTheJournal(t *testing.T) {
	c := stalledCluster(t, 1, smallFiles(Advance))
	c.askAll(deleteBelow(2))
	c.passTicks(100)
	require.True(t, c.replicas[0].View().Serving)
	require.EqualValues(t, 2, c.replicas[0].View().Facts.Start)
}

func TestSecondRemovalFollowsOneThatFreedTooLittle(t *testing.T) {
	c := stalledCluster(t, 1, smallFiles(Advance))
	c.askAll(deleteBelow(2))
	c.passCrowded(1, 100)
	v := c.replicas[0].View()
	require.True(t, v.Discarded && !v.Serving)
	require.ErrorContains(t, v.NoRoom, "delete records")
	require.True(t, c.lastWord(1).Evidence.Intact, "its journal has the removal")
	read := c.askAll(&op.Request{Kind: op.Poll, Strategy: op.First, Max: 1})
	require.Contains(t, []op.Code{op.NotReady, op.StorageError}, c.answers[read].Code)

	removal := c.askAll(deleteBelow(28))
	c.passTicks(100)
	require.Equal(t, op.OK, c.answers[removal].Code)
	c.requireHolds(1, 28, 30)
}

// Only a removal that takes effect allows a discard.
func TestRefusedRemovalDiscardsNothing(t *testing.T) {
	expected, expired := deleteBelow(25), deleteBelow(25)
	expected.Expected = &op.Position{Incarnation: 1, Offset: 29}
	expired.Session, expired.Sequence = 77, 1
	c := stalledCluster(t, 1, smallFiles(Ordered))
	for _, req := range []*op.Request{deleteBelow(31), expected, expired} {
		c.askAll(req)
	}
	c.step(1, Input{Intents: []Intent{{Generation: 1, Expected: expected.Expected}}})
	c.passTicks(100)
	require.NotContains(t, c.actions(1), "Discard")
	c.setFree(1, 1<<20)
	c.passTicks(100)
	c.requireHolds(1, 0, 30)
}

func TestUncommittedRemovalDiscardsNothing(t *testing.T) {
	c := stalledCluster(t, 3, smallFiles(Advance))
	leader := 0
	for id, r := range c.replicas {
		if r.member().raft.leading {
			leader = id + 1
		} else {
			c.crash(id+1, false)
		}
	}
	r := c.replicas[leader-1]
	c.askAll(deleteBelow(25))
	r.member().disk.discarding.previewed = 0
	c.passTicks(20)
	require.Greater(t, r.member().ops.last(), r.member().ops.committed)
	require.Equal(t, r.member().ops.committed, r.member().disk.discarding.previewed)
	require.NotContains(t, c.actions(leader), "Discard")
}

func TestRemovalCommitsAlthoughNoReplicaCanApply(t *testing.T) {
	c := stalledCluster(t, 3, smallFiles(Advance))
	c.passTicks(1000)
	for range 20 {
		c.askAll(deleteBelow(27))
		c.passTicks(50)
	}
	for id := 1; id <= 3; id++ {
		c.requireHolds(id, 27, 30)
	}
}

// laggingFollower returns a cluster with 100 messages, of which one follower has room for about 30.
func laggingFollower(t *testing.T, change func(*Config)) (c *cluster, small int) {
	c = newClusterOf(t, 3, change)
	c.elect()
	small = c.leader()%3 + 1
	c.setFree(small, 64_000+smallReserve)
	c.appendNumbered(100)
	require.InDelta(t, 30, int(c.replicas[small-1].View().Facts.End), 2)
	return c, small
}

func TestFollowerDiscardsBeforeItFetchesASnapshot(t *testing.T) {
	crashAtEveryCall(t, func(arm func(*cluster, int) func(int)) {
		c, small := laggingFollower(t, smallFiles(Advance))
		pass := arm(c, small)
		require.Equal(t, op.OK, c.do(deleteBelow(80)).Code)
		for ticks := 0; c.replicas[small-1] == nil || c.replicas[small-1].member().ops.applied < c.replicas[c.leader()-1].member().ops.applied; ticks++ {
			require.Less(t, ticks, 2*idleTicks)
			pass(1)
		}
		pass(2 * removalTicks)
		c.requireHolds(small, 80, 100)
	})
}

func TestRetainedMessagesThatDoNotFitAreReported(t *testing.T) {
	c, small := laggingFollower(t, smallFiles(Advance))
	r := c.replicas[small-1]
	c.appendNumbered(30)
	require.Equal(t, op.OK, c.do(deleteBelow(40)).Code)
	c.passTicks(300)
	v := r.View()
	require.ErrorContains(t, v.NoRoom, "no room for the leader's snapshot")
	require.ErrorContains(t, v.NoRoom, "give the node more disk space")
	require.True(t, v.Discarded && !v.Serving)
	require.False(t, r.Standing().Evidence.Intact || c.lastWord(small).Evidence.Intact)

	require.Equal(t, op.OK, c.do(deleteBelow(120)).Code)
	c.passTicks(2 * idleTicks)
	c.requireHolds(small, 120, 130)
	require.True(t, c.lastWord(small).Evidence.Intact)
}

// The leader still has every op that the follower lacks, so Raft offers no snapshot.
func TestFollowerLearnsOfARemovalBehindAppends(t *testing.T) {
	for _, leaderRestarts := range []bool{false, true} {
		c := newClusterOf(t, 3, smallFiles(Advance))
		c.elect()
		small := c.leader()%3 + 1
		c.setFree(small, 64_000+smallReserve)
		c.appendNumbered(44)
		require.Equal(t, op.OK, c.do(pollByTime(1, 0)).Code)
		c.appendNumbered(6)
		c.crash(small, false)
		require.Equal(t, op.OK, c.do(deleteBelow(24)).Code)
		c.passTicks(2 * removalTicks)
		for id := 1; id <= 3 && leaderRestarts; id++ {
			if id != small {
				c.crash(id, false)
				require.NoError(t, c.boot(id))
			}
		}
		c.bootSmall(small)
		c.passTicks(longTicks + idleTicks)
		c.requireHolds(small, 24, 50)
		require.Equal(t, c.replicas[c.leader()-1].Bookmarks(), c.replicas[small-1].Bookmarks())
	}
}

// A follower that the leader does not need gets no appends, even if the other follower's disk is full too.
func TestLeaderSparesTheFullFollowerThatLags(t *testing.T) {
	c, small := laggingFollower(t, smallFiles(Ordered))
	last := c.replicas[small-1].member().ops.last()
	c.setFree(6-small-c.leader(), smallReserve-1)
	c.passTicks(100)
	require.Equal(t, op.StorageError, c.append(kilobyte).Code)
	require.Equal(t, op.OK, c.do(&op.Request{Kind: op.Register}).Code)
	require.Equal(t, last, c.replicas[small-1].member().ops.last())
}

// A follower that has room, but not for its snapshot, cannot help to commit. Appends that waited for it would block a removal.
func TestLeaderDoesNotCountOnAFollowerWhoseSnapshotDoesNotFit(t *testing.T) {
	c, small := laggingFollower(t, smallFiles(Advance))
	c.appendNumbered(30)
	require.Equal(t, op.OK, c.do(deleteBelow(40)).Code)
	c.passTicks(100)
	require.Positive(t, c.replicas[small-1].cfg.Space().Spare)
	c.setFree(6-small-c.leader(), smallReserve-1)
	c.passTicks(10)
	require.Equal(t, op.StorageError, c.append(kilobyte).Code)
	require.Equal(t, op.OK, c.do(deleteBelow(130)).Code)
}

func TestJournalFromBeforeARestartIsFreedOnAFullDisk(t *testing.T) {
	c := newClusterOf(t, 1, smallFiles(Advance))
	c.elect()
	c.appendNumbered(40)
	c.step(1, Input{Work: true, Job: Save})
	c.settle()
	c.crash(1, false)
	require.NoError(t, c.boot(1))
	c.setFree(1, smallReserve/2)
	c.elect()
	require.Equal(t, op.OK, c.do(deleteBelow(6)).Code)
	c.passTicks(longTicks + 3*removalTicks)
	c.requireHolds(1, 6, 40)
}

// The leader cannot apply the purge whose condition fails, but must still propose the next one.
func TestPurgeFollowsOneWhoseConditionFails(t *testing.T) {
	c := stalledCluster(t, 1, smallFiles(Ordered))
	c.step(1, Input{Intents: []Intent{{Generation: 1, Expected: &op.Position{Incarnation: 1, Offset: 29}}, {Generation: 2, Previous: 1}}})
	c.passTicks(100)
	c.requireHolds(1, 0, 0)
}

// A replica that acknowledges before its fsync could otherwise lose the removal, and keep the checkpoint of the discard.
func TestDiscardFsyncsTheRemoval(t *testing.T) {
	c := newClusterOf(t, 1, func(cfg *Config) {
		smallFiles(Advance)(cfg)
		cfg.Policy, cfg.JournalBytes, cfg.Compact = Policy{Messages: Replicated, Bookmarks: Replicated}, 1<<20, Compaction{}
	})
	c.elect()
	c.appendNumbered(10)
	r := c.replicas[0]
	c.ask(&op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(numbered(10))}})
	for r.member().raft.hasWork() {
		c.step(1, Input{Work: true, Job: Agree})
	}
	c.setFree(1, smallReserve/8)
	c.settle()
	c.askAll(deleteBelow(8))
	c.ask(pollByTime(1, 0))
	for r.member().discards.Record() == nil {
		require.True(t, c.step(1, Input{Work: true}))
	}
	require.Equal(t, r.member().ops.jr.Last(), r.member().ops.jr.Synced())
}

func TestCheckpointOfADiscardIsNoSnapshot(t *testing.T) {
	c := stalledCluster(t, 1, smallFiles(Advance))
	c.askAll(deleteBelow(2))
	c.passCrowded(1, 100)
	r := c.replicas[0]
	c.setFree(1, 1<<20)
	for done := false; !done; done = r.member().discards.Record() == nil {
		c.step(1, Input{Work: true, Job: ApplyOne})
		_, err := r.member().eng.Export()
		require.ErrorContains(t, err, "discarded")
	}
	c.passTicks(100)
	held, err := r.member().eng.Export()
	require.NoError(t, err)
	held.Release()
}

// The log in use lacks the removal, so a replica that rejoins looks for a better one.
func TestUnfinishedInstallIsNoIntactLog(t *testing.T) {
	c, small := laggingFollower(t, func(cfg *Config) {
		smallFiles(Advance)(cfg)
		cfg.Policy.Messages = Replicated
	})
	c.appendNumbered(30)
	require.Equal(t, op.OK, c.do(deleteBelow(40)).Code)
	c.passTicks(300)
	require.True(t, c.replicas[small-1].member().disk.lacksRemoval())
	fs := c.disks[small-1].FS()
	require.NoError(t, fs.Mkdir("test", "p0/h1"))
	require.NoError(t, fs.Mkdir("test", "p0/h1/journal"))
	found, err := c.replicas[small-1].directory().BestLog()
	require.NoError(t, err)
	require.NotEqual(t, evidence.Counts, found.Log.Worth())
}
