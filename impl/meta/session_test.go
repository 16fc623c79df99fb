package meta

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/op"
)

// A full session table evicts the least recently used session, on every replica alike and also
// after a restart.
func TestLeastRecentlyUsedSessionGoes(t *testing.T) {
	p := newPlane(t, 3, 1)
	var all []*caller
	for range p.cfg.Sessions {
		all = append(all, p.caller())
	}
	purge := Request{Kind: PurgePartition, Partition: 0}
	for _, i := range []int{2, 0, 1} { // the third is older than the first two
		one(t, all[i].do(purge))
	}
	for i := 3; i < len(all); i++ {
		one(t, all[i].do(purge))
	}
	for range 2 {
		p.caller()
	}
	l := p.leader()
	p.crash(l, true)
	p.boot(l)
	expired := func(i int) bool { return p.do(all[i].next(purge)).Code == op.SessionExpired }
	require.False(t, expired(1))
	require.True(t, expired(2))
	require.True(t, expired(0))
	require.False(t, expired(3))
	p.agree()
}

// Every command is sent with the sequence number of every other.
func TestRetryMustEqualItsOriginal(t *testing.T) {
	commands := []Request{
		{Kind: CreatePartition, Partition: 5}, {Kind: CreatePartition, Partition: 6}, {Kind: CreatePartition, Partition: 5, Topic: 1},
		{Kind: DeletePartition}, {Kind: DeletePartition, Partition: 1}, {Kind: DeletePartition, Incarnation: 1},
		{Kind: RecreatePartition}, {Kind: RecreatePartition, Partition: 1}, {Kind: RecreatePartition, Incarnation: 1},
		{Kind: PurgePartition}, {Kind: PurgePartition, Partition: 1},
		{Kind: PurgePartition, Expected: &op.Position{}}, {Kind: PurgePartition, Expected: &op.Position{Offset: 1}},
		{Kind: PurgeTopic}, {Kind: PurgeTopic, Topic: 1},
		{Kind: ForceIncarnation}, {Kind: ForceIncarnation, Partition: 1}, {Kind: ForceIncarnation, Incarnation: 1},
		{Kind: CreateTopic, Name: "a", Spec: &TopicSpec{Partitions: 1}}, {Kind: CreateTopic, Name: "b", Spec: &TopicSpec{Partitions: 1}},
		{Kind: CreateTopic, Name: "a", Spec: &TopicSpec{Partitions: 2}}, {Kind: CreateTopic, Name: "a", Spec: &TopicSpec{Partitions: 1, Design: 2}},
		{Kind: DeleteTopic, Name: "a"}, {Kind: DeleteTopic, Name: "b"},
		{Kind: Restore, Restoration: &Restoration{Incarnation: 8}}, {Kind: Restore, Restoration: &Restoration{Incarnation: 9}},
	}
	for i := range commands {
		commands[i].Session, commands[i].Sequence = 2, 1
	}
	for i, original := range commands {
		s := newState([]Placement{{0, 0}, {0, 1}}, []int{1}, 8, 0)
		s.register(2)
		first, _ := s.execute(3, &original)
		for _, s := range []*State{&s, throughSnapshot(t, &s, func(*snapshot) {})} {
			for j, other := range commands {
				want := Reply{Code: op.StaleSequence}
				if i == j {
					want = first
				}
				reply, changed := s.execute(4, &other)
				require.Equal(t, []any{want, false}, []any{reply, changed}, "%+v after %+v", other, original)
			}
		}
		reply, _ := throughSnapshot(t, &s, func(x *snapshot) { x.Fingerprints = nil }).execute(4, &original)
		require.Equal(t, first, reply, "after the snapshot of a release without fingerprints")
	}
}
