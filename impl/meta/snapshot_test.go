package meta

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/codec"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// compactingPlane returns a plane that compacts after every few ops.
func compactingPlane(t testing.TB, n int, seed uint64) *plane {
	p := newPlane(t, n, seed)
	p.cfg.CompactOps = 8
	for id := 1; id <= n; id++ {
		p.boot(id)
	}
	return p
}

func (c *caller) purge(times int) (last op.Generation) {
	for range times {
		last = one(c.p.t, c.do(Request{Kind: PurgePartition})).Generation
	}
	return last
}

// converge waits until every replica has applied the whole log, and requires each to know the given intent as its last.
func (p *plane) converge(intent op.Generation) {
	for i := 0; i < 1000 && !p.same(); i++ {
		p.rounds(1)
	}
	for id, m := range p.members {
		require.Equal(p.t, intent, m.State().Partition(0).Highest(), "replica %d", id+1)
		require.Equal(p.t, p.members[0].State().sessions, m.State().sessions, "replica %d", id+1)
	}
}

func diskBytes(d *crashfs.Disk) (n int) {
	d.Walk(func(_ string, _ uint64, _ bool, data []byte) { n += len(data) })
	return n
}

func TestSnapshotHoldsTheWholeState(t *testing.T) {
	s := newState([]Placement{{0, 0}}, []int{1, 2, 3}, 8, 0)
	s.execute(2, &Request{Kind: Register})
	s.execute(3, &Request{Kind: Register})
	for i, r := range []Request{
		{Kind: CreateTopic, Name: "a", Spec: &TopicSpec{Partitions: 1}},
		{Kind: DeleteTopic, Name: "a"},
		{Kind: CreateTopic, Name: "a", Spec: &TopicSpec{Partitions: 2, Design: 1, Messages: 1, Internal: true}, version2: true},
		{Kind: PurgePartition},
		{Kind: PurgePartition, Expected: &op.Position{}},
		{Kind: SealPartition, Incarnation: 1},
		{Kind: ReportStanding, Incarnation: 1, Standing: &Standing{Machine: 2, Sealed: true, Evidence: shows(3, 9)}},
		{Kind: ForceIncarnation},
		{Kind: SealPartition, Incarnation: 2},
		{Kind: ReportStanding, Incarnation: 2, Standing: &Standing{Machine: 1, Sealed: true, Suspect: true}},
		{Kind: Restore, Restoration: &Restoration{Incarnation: 9, SessionShift: 7, Unsealable: 1}},
		{Kind: ForceIncarnation},
	} {
		r.Session, r.Sequence = 2, op.Sequence(i+1)
		reply, _ := s.execute(op.Number(4+i), &r)
		require.Equal(t, op.OK, reply.Code, r.Kind)
	}
	var saved, read snapshot
	s.save(&saved)
	require.NoError(t, codec.Decode(codec.Encode(&saved), &read))
	restored := newState([]Placement{{0, 0}}, []int{1, 2, 3}, 8, 0)
	restored.restore(&read)
	require.Equal(t, s, restored)
	require.Equal(t, 11, reflect.TypeFor[State]().NumField(), "a new field of State needs a place in the snapshot")
}

func TestOnlySupersededIntentsAreDropped(t *testing.T) {
	for intents, want := range map[string]string{"uuuu": "uu", "cucc": "ucc", "cccc": "cccc", "cccu": "cccu", "ucuc": "uc", "u": "u"} {
		var p Partition
		for i, kind := range intents {
			p.Intents = append(p.Intents, Intent{Generation: op.Generation(i + 1)})
			if kind == 'c' {
				p.Intents[i].Expected = &op.Position{}
			}
		}
		all := p.Intents
		p.dropSuperseded(2)
		require.Equal(t, all[len(all)-len(want):], p.Intents, intents)
	}
}

func TestDiskDoesNotGrowWithPurges(t *testing.T) {
	p := compactingPlane(t, 1, 1)
	c := p.caller()
	c.purge(100)
	early := diskBytes(p.disks[0])
	last := c.purge(2000)
	require.Less(t, diskBytes(p.disks[0]), 2*early)
	p.crash(1, true)
	p.boot(1)
	p.converge(last)
}

// A replica that lags, or has lost its disk, catches up from a snapshot of several chunks. It may crash at any disk call.
func TestReplicasCatchUpFromASnapshot(t *testing.T) {
	for call := 1; call <= 90; call++ {
		p := compactingPlane(t, 3, uint64(call))
		c := p.caller()
		c.do(Request{Kind: CreateTopic, Name: strings.Repeat("n", 2*chunkBytes), Spec: &TopicSpec{Partitions: 1}})
		behind := p.leader()%3 + 1
		p.crash(behind, false)
		last := c.purge(30)
		if call%2 == 0 {
			p.emptied(behind)
		}
		p.boot(behind)
		calls := 0
		p.disks[behind-1].Arm(func(vfs.Label, string) crashfs.Action {
			calls++
			if calls == (call+1)/2 {
				return crashfs.CrashAfter
			}
			return crashfs.Continue
		})
		p.rounds(60)
		p.disks[behind-1].Arm(nil)
		p.crash(behind, call%3 > 0)
		p.boot(behind)
		p.joins()
		p.converge(last)
		require.Contains(t, p.members[behind-1].cfg.member.DataDir, "-", "call %d: it has installed no snapshot", call)

		p.crash(behind%3+1, false)
		require.Greater(t, c.purge(1), last, "it counts towards the majority")
	}
}

func TestCrashDuringCompactionLosesNothing(t *testing.T) {
	for call := 1; call <= 100; call++ {
		p := compactingPlane(t, 1, uint64(call))
		c, calls, acknowledged := p.caller(), 0, op.Generation(0)
		p.disks[0].Arm(func(vfs.Label, string) crashfs.Action {
			calls++
			if calls == call {
				return crashfs.CrashAfter
			}
			return crashfs.Continue
		})
		for p.members[0] != nil {
			r := c.next(Request{Kind: PurgePartition})
			token := p.send(&r)
			p.rounds(3)
			if reply, ok := p.answers[token]; ok {
				acknowledged = one(t, reply).Generation
			}
		}
		p.disks[0].Arm(nil)
		p.crash(1, call%2 == 0)
		p.boot(1)
		p.rounds(40)
		require.GreaterOrEqual(t, p.members[0].State().Partition(0).Highest(), acknowledged, "call %d", call)
	}
}

// After a clean stop, damage to any byte is either refused or harmless.
func TestDamageAtRestLosesNothingSilently(t *testing.T) {
	p := compactingPlane(t, 1, 1)
	last := p.caller().purge(9)
	require.NoError(t, p.members[0].Close())
	intact, cfg := p.disks[0], p.members[0].cfg
	refused := map[string]bool{}
	intact.Walk(func(file string, _ uint64, _ bool, data []byte) {
		for at := range data {
			p.disks[0] = intact.Clone()
			require.NoError(t, p.disks[0].Rot(file, int64(at), 1<<(at%8)))
			cfg.FS = p.disks[0].FS()
			m, err := Open(cfg)
			if err != nil {
				require.ErrorIs(t, err, corrupt.ErrCorrupt)
				require.ErrorContains(t, err, file)
				refused[file] = true
				continue
			}
			p.members[0] = m
			p.converge(last)
		}
	})
	require.True(t, refused["meta/snapshot"])
}

// A release without snapshots would take a compacted journal for a damaged one, and discard it.
func TestEarlierReleasesRefuseACompactedJournal(t *testing.T) {
	p := compactingPlane(t, 1, 1)
	readAsVersion1 := func() error {
		b, _, err := record.Read(p.disks[0].FS(), "meta/member", p.members[0].cfg.identity())
		require.NoError(t, err)
		return codec.Decode(b, new(memberRecord))
	}
	require.NoError(t, readAsVersion1())
	p.caller().purge(8)
	require.ErrorIs(t, readAsVersion1(), framed.ErrVersion)
}

// BenchmarkOpen measures a start after different numbers of purges, each under a session of its own.
func BenchmarkOpen(b *testing.B) {
	for _, purges := range []int{1000, 10_000, 100_000} {
		p := newPlane(b, 1, 1)
		p.cfg.JournalBytes, p.cfg.Sessions = 0, 4096
		p.boot(1)
		for range purges {
			p.caller().purge(1)
		}
		require.NoError(b, p.members[0].Close())
		b.Run(fmt.Sprint(purges), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				p.boot(1)
			}
		})
	}
}
