package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/consensus"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store/memstore"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// shift_test.go finds a missing conversion between op numbers and Raft indexes. It cannot find one that is off
// by one after every base, so these tests check each decision at its boundary.

// testShift is the op number minus the Raft index in these tests.
const testShift = 50

// laterLeader returns the leader of a later incarnation. Its journal has the indexes 2 to 12, one per file,
// and no checkpoint covers them.
func laterLeader(t *testing.T, change func(*Config)) (*cluster, *Replica) {
	c := newClusterOf(t, 3, func(cfg *Config) {
		cfg.JournalBytes, cfg.Compact, cfg.PromptRemoval = 64, Compaction{Ops: 4, Keep: 2}, true
		change(cfg)
	})
	c.inherit(testShift)
	c.elect()
	for range 10 {
		c.append("a message")
	}
	r := c.replicas[c.leader()-1]
	require.Equal(t, []op.Number{2, 12}, []op.Number{r.member().ops.jr.First(), r.member().ops.jr.Last()})
	return c, r
}

func TestCompactionStopsAtTheRightIndex(t *testing.T) {
	c, r := laterLeader(t, func(*Config) {})
	point := func() op.Number {
		n, due := r.member().upkeep.compactionPoint(r.member().offers.compactable())
		require.Equal(t, n >= 2, due)
		return n
	}
	r.member().upkeep.durable = testShift + 8
	require.Equal(t, op.Number(8-2), r.member().upkeep.excess())
	for n := op.Number(1); n <= 10; n++ {
		r.member().upkeep.removal.obsolete = testShift + n
		require.Equal(t, min(n, 8), point(), "up to the obsolete ops and the checkpoint")
	}

	r.member().upkeep.removal.obsolete, r.cfg.Compact.Ops = 0, 100
	c.step(r.cfg.ID, Input{Work: true, Job: Save})
	c.settle()
	follower := uint64(r.cfg.ID%3 + 1)
	_, err := r.offerTo(follower)
	require.NoError(t, err)
	c.inbox = nil
	c.append("beyond the snapshot")
	r.member().upkeep.durable, r.member().upkeep.lastExcess = testShift+14, 99
	require.Equal(t, op.Number(12), point(), "up to the snapshot on offer")
	r.member().offers.installed(follower, true)
	require.Equal(t, op.Number(12), point(), "up to the snapshot that the follower has")
	r.member().offers.tickCatchUp(r.member().upkeep.durable)
	require.Equal(t, op.Number(13), point(), "up to the follower's log")
	r.member().upkeep.durable = testShift + 13
	r.member().offers.tickCatchUp(r.member().upkeep.durable)
	require.Empty(t, r.member().offers.catchingUp, "the follower has reached the checkpoint")

	r.member().upkeep.removal.obsolete, r.member().upkeep.compact = testShift+5, true
	require.NoError(t, r.member().upkeep.compactStep(r.member().offers.compactable()))
	e := c.events[len(c.events)-1]
	require.Equal(t, []any{"Compact", testShift + r.member().ops.jr.First() - 1}, []any{string(e.Action), e.Op})
}

func TestRemovalStopsAtTheRightIndex(t *testing.T) {
	c, r := laterLeader(t, func(*Config) {})
	m := &r.member().upkeep.removal
	for n := op.Number(2); n <= 12; n++ {
		m.obsolete, r.member().upkeep.reclaim = testShift+n, true
		r.member().upkeep.tick()
		require.Equal(t, r.member().ops.jr.BytesUpTo(n), m.status.Bytes)
		require.Equal(t, n == 12, r.member().upkeep.rollDue())
	}

	m.marks = []endMark{{op: testShift + 1}, {op: testShift + 2}}
	r.member().upkeep.noteApplied(r.cfg.journalFileBytes())
	require.Equal(t, op.Number(testShift+2), m.marks[0].op, "a mark below the journal is dropped")

	entries, err := r.member().ops.jr.Entries(5, 6, applyBytes)
	require.NoError(t, err)
	to := uint64(r.cfg.ID%3 + 1)
	r.member().followers.find(to).full = true
	for m.released = testShift + 4; m.released <= testShift+5; m.released++ {
		message := &raftpb.Message{To: &to, Entries: []*raftpb.Entry{{Index: new(uint64(5)), Data: entries[0].Data}}}
		require.Equal(t, m.released < testShift+5, r.member().followers.withhold(message, r.member().upkeep.releasedUpTo))
	}

	require.NoError(t, r.member().eng.Apply(r.member().ops.applied+1, engine.Effect{Kind: engine.Advance, Start: r.member().eng.Facts().End}))
	r.member().ops.base = nil
	for m.deletion = testShift + 1; m.deletion <= testShift+2; m.deletion++ {
		require.Equal(t, m.deletion == testShift+2, r.member().upkeep.keepsDeleted())
	}
	require.Empty(t, c.stopped)
}

func TestBaseIsDroppedWithItsLastOp(t *testing.T) {
	r := thirdIncarnation(t, false).replicas[0]
	for _, r.cfg.Compact = range []Compaction{{}, {Ops: 1}} {
		for _, r.member().upkeep.durable = range []op.Number{r.member().ops.baseLast() - 1, r.member().ops.baseLast()} {
			require.Equal(t, r.cfg.Compact.On() && r.member().upkeep.durable == r.member().ops.baseLast(), r.member().upkeep.baseCovered())
		}
	}
}

func TestRaftReportsOpNumbers(t *testing.T) {
	c, r := laterLeader(t, func(cfg *Config) { cfg.Policy = allReplicated })
	v := r.View()
	require.Equal(t, []op.Number{testShift + 12, testShift + 12}, []op.Number{v.Committed, v.LeaderCommitted})

	require.NoError(t, r.member().ops.jr.Sync())
	r.out.Synced = false
	require.NoError(t, r.member().upkeep.syncBeforeCheckpoint(testShift+12))
	require.False(t, r.out.Synced, "the op is durable already")

	// A read waits for an op that is committed, but not applied.
	c.step(r.cfg.ID, Input{Request: &Request{Op: &op.Request{Kind: op.Append, Payloads: []op.Payload{"late"}}}})
	r.member().sched.apply.ticks = 1
	c.settle()
	read := c.ask(&op.Request{Kind: op.ListOffsets, Which: op.LatestOffset})
	c.settle()
	require.NotContains(t, c.answers, read)

	r.member().raft.batch.Committed = []raftlog.Entry{{Op: 20}}
	r.member().commitEarlier()
	require.Equal(t, op.Number(testShift+20), r.member().ops.committed)
	_, err := r.member().group.change([]consensus.Changed{{Op: 21}}, &r.member().ops.lineage)
	require.NoError(t, err)
	require.Equal(t, op.Number(testShift+21), r.member().group.ahead[0].Op)
	r.directory().Member.Joining, r.directory().Member.KeptLog = true, foundLog(1, 7)
	require.Equal(t, op.Number(testShift+7), r.View().Kept)
}

// recoveredEngine is an engine with the given facts and replica state.
type recoveredEngine struct {
	engine.Engine
	applied, front op.Number
	extra          []byte
}

func (e recoveredEngine) Extra() []byte { return e.extra }

func (e recoveredEngine) Facts() engine.Facts {
	f := e.Engine.Facts()
	f.Applied, f.Front = e.applied, e.front
	return f
}

// Raft must resume after the checkpoint, and know that every op with an effect on the disk is committed.
func TestStartupOfALaterIncarnation(t *testing.T) {
	_, r := laterLeader(t, func(*Config) {})
	state, eng := r.member().ops.jr.State(), r.member().eng
	state.Commit = 2
	require.NoError(t, r.member().ops.jr.Append(&state, nil))
	for _, applied := range []op.Number{1, 2} {
		r.member().eng, r.member().ops.announced = recoveredEngine{Engine: eng, applied: testShift + applied, front: testShift + 9}, applied == 1
		require.NoError(t, r.member().startConsensus())
		require.Equal(t, applied > 1, r.member().ops.announced)
		require.Equal(t, []op.Number{testShift + applied, testShift + 9}, []op.Number{r.member().ops.committed, r.View().Committed})
		batch, _ := r.member().raft.Ready()
		require.Equal(t, applied+1, batch.Committed[0].Op)
	}
}

func TestStorageOfALaterIncarnationIsValidated(t *testing.T) {
	c, r := laterLeader(t, func(*Config) {})
	eng := r.member().eng
	validate := func(applied, front op.Number, extra ...byte) error {
		r.member().eng = recoveredEngine{eng, applied, front, extra}
		return r.member().validateStorage()
	}
	require.NoError(t, validate(testShift+1, testShift+12))
	require.Equal(t, &ForgottenError{Front: testShift + 13, Last: testShift + 12}, validate(testShift+1, testShift+13))
	require.ErrorContains(t, validate(testShift+1, 0, 0xff), "decode the sessions")
	for r.member().report.Journal.Frames = range 2 {
		require.Equal(t, &StatelessError{Used: r.member().report.Journal.Frames == 1, Applied: testShift, Base: testShift + 1}, validate(testShift, 0))
	}

	require.NoError(t, r.directory().FS.Remove("test", r.cfg.Dir+"/base"))
	require.ErrorContains(t, r.member().ops.open(&r.member().dir), "the base record is missing")

	r.directory().Member.Joining, r.directory().FS = true, faultfs.NewSet(faultfs.New(faultfs.FailBefore)).Wrap(c.disks[r.cfg.ID-1].FS())
	require.ErrorIs(t, validate(testShift+1, 0), faultfs.ErrInjected, "it cannot record that it is a voter")
}

// A leader that has yet to replay its base is still recovering, even if its store is ready.
func TestLeaderBehindItsBaseIsRecovering(t *testing.T) {
	d := newDonor(t, catchUpLater, &memstore.Store{})
	r := d.replicas[d.from-1]
	r.member().serving = false
	for _, r.member().ops.applied = range []op.Number{r.member().ops.baseLast() - 1, r.member().ops.baseLast()} {
		require.Equal(t, r.member().ops.applied == r.member().ops.baseLast(), r.member().supplier().standing.Serving)
	}
}

// A replica that starts from a snapshot traces an incarnation only if it would have done so at that very op.
func TestIncarnationsAtASnapshot(t *testing.T) {
	c := thirdIncarnation(t, false)
	r := c.replicas[c.leader()-1]
	for r.member().ops.applied = 2; r.member().ops.applied <= r.member().ops.baseLast(); r.member().ops.applied++ {
		c.events = nil
		r.member().ops.traceStartsAtSnapshot(&r.member().trace)
		require.Equal(t, r.member().ops.applied == r.member().ops.spans[0].Last, len(c.events) > 0)
	}
}
