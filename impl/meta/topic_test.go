package meta

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/corrupt"
	"purgelab/impl/framed"
	"purgelab/model/op"
)

func TestNamedTopics(t *testing.T) {
	p := newPlane(t, 3, 1)
	c := p.caller()
	create := func(name string, n int) Request {
		return c.next(Request{Kind: CreateTopic, Name: name, Spec: &TopicSpec{Partitions: n, Design: 2}})
	}
	first := create("a", 2)
	created := p.do(first)
	require.Equal(t, []Result{{Partition: 3, Incarnation: 1, Serial: 3}, {Partition: 4, Incarnation: 1, Serial: 4}}, created.Results)
	require.Equal(t, created, p.do(first), "a retry gets the first answer")
	require.Equal(t, op.Mismatch, p.do(create("a", 1)).Code)
	require.Equal(t, op.PolicyViolation, p.do(create("b", MaxPartitions-4)).Code)
	require.Equal(t, op.BadRequest, p.do(create("", 1)).Code)
	require.Equal(t, op.BadRequest, p.do(create("b", 0)).Code)

	require.Len(t, c.do(Request{Kind: DeleteTopic, Name: "a"}).Results, 2)
	require.Equal(t, op.NotFound, c.do(Request{Kind: DeleteTopic, Name: "a"}).Code)
	require.Equal(t, op.UnknownPartition, one(t, c.do(Request{Kind: PurgePartition, Partition: 3})).Code)
	require.EqualValues(t, 5, one(t, p.do(create("a", 1))).Partition, "numbers are not reused")

	for id := 1; id <= 3; id++ {
		p.crash(id, true)
		p.boot(id)
	}
	p.rounds(100)
	for _, m := range p.members {
		s := m.State()
		last := s.Topics()[len(s.Topics())-1]
		require.Equal(t, []any{Topic(9), "a", TopicSpec{Partitions: 1, Design: 2}}, []any{last.Topic, last.Name, last.Spec})
		require.Equal(t, []bool{false, true, true, false, false}, []bool{s.Retired(2), s.Retired(3), s.Retired(4), s.Retired(5), s.Retired(6)})
	}
}

func TestBarrier(t *testing.T) {
	p := newPlane(t, 3, 2)
	p.caller()
	leader := p.leader()
	last := p.members[leader-1].View().Last
	require.Equal(t, op.OK, p.do(Request{Kind: Barrier}).Code)
	require.Equal(t, last, p.members[leader-1].View().Last, "a barrier is not logged")

	p.cut[leader-1] = true
	p.step(leader, Input{Call: &Call{Token: 999, Request: &Request{Kind: Barrier}}})
	p.rounds(100)
	require.NotContains(t, p.answers, uint64(999), "an isolated leader does not answer")
}

func TestLaterVersionIsNotCorruption(t *testing.T) {
	_, err := decode(3, []byte{0xd9, 0x50, 2, 0x80})
	require.ErrorIs(t, err, framed.ErrVersion)
	require.NotErrorIs(t, err, corrupt.ErrCorrupt)
	require.False(t, suspicious(err))
}
