package meta

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/framed"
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
	_, err := decode(3, []byte{0xd9, 0x50, 4, 0x80})
	require.ErrorIs(t, err, framed.ErrVersion)
	require.NotErrorIs(t, err, corrupt.ErrCorrupt)
	require.False(t, suspicious(err))
}

func TestSuccessorStartsBeyondItsPredecessors(t *testing.T) {
	p := newPlane(t, 3, 1)
	old := p.caller()
	create := Request{Kind: CreateTopic, Name: "a", Spec: &TopicSpec{Partitions: 2}}
	second := old.do(create).Results[1].Partition
	require.EqualValues(t, 2, one(t, old.do(Request{Kind: RecreatePartition, Partition: second})).Incarnation)
	old.do(Request{Kind: DeleteTopic, Name: "a"})
	created := old.do(create).Results
	require.Equal(t, []op.Incarnation{3, 3}, []op.Incarnation{created[0].Incarnation, created[1].Incarnation})

	successor := p.agree().Partition(created[0].Partition)
	require.Equal(t, successor.Incarnation, successor.First, "it inherits no log")
	for _, r := range []Request{{Kind: PurgePartition, Partition: successor.ID}, {Kind: PurgeTopic, Topic: successor.Topic}, {Kind: DeleteTopic, Name: "a"}} {
		require.Equal(t, op.SessionExpired, old.do(r).Code, r.Kind)
	}
	require.Equal(t, op.OK, old.do(Request{Kind: PurgePartition, Partition: 0}).Code, "the session still serves other topics")
	require.Equal(t, op.OK, p.caller().do(Request{Kind: DeleteTopic, Name: "a"}).Code)
}

// A topic that an earlier release deleted and recreated still gets incarnation 1 when those
// commands are replayed, so the positions that its clients hold stay valid.
func TestCommandsOfVersion1KeepTheirEffect(t *testing.T) {
	s := newState(nil, []int{1}, 0, 0)
	s.execute(2, &Request{Kind: Register})
	n := op.Number(2)
	do := func(kind Kind, version2 bool) op.Incarnation {
		n++
		r := Request{Kind: kind, Name: "a", Spec: &TopicSpec{Partitions: 1}, Session: 2, Sequence: op.Sequence(n), version2: version2}
		c, err := decode(n, encode(&command{Request: r}))
		require.NoError(t, err)
		reply, _ := s.execute(n, &c.Request)
		return one(t, reply).Incarnation
	}
	for range 2 {
		require.EqualValues(t, 1, do(CreateTopic, false))
		do(DeleteTopic, false)
	}
	require.EqualValues(t, 2, do(CreateTopic, true))
}

func TestCreationBehindAnUncommittedDeletionIsASuccessor(t *testing.T) {
	p := newPlane(t, 3, 1)
	a, b := p.caller(), p.caller()
	create := Request{Kind: CreateTopic, Name: "a", Spec: &TopicSpec{Partitions: 1}}
	a.do(create)
	for token, r := range []Request{a.next(Request{Kind: DeleteTopic, Name: "a"}), b.next(create)} {
		p.step(p.leader(), Input{Call: &Call{Token: uint64(900 + token), Request: &r}})
	}
	p.rounds(20)
	require.EqualValues(t, 2, p.agree().Partition(4).Incarnation)
}

func TestInternalTopicsNeedNoRoom(t *testing.T) {
	p := newPlane(t, 1, 1)
	c := p.caller()
	create := func(name string, spec TopicSpec) op.Code {
		return c.do(Request{Kind: CreateTopic, Name: name, Spec: &spec}).Code
	}
	require.Equal(t, op.OK, create("early", TopicSpec{Partitions: 1, Internal: true}))
	require.Equal(t, op.OK, create("a", TopicSpec{Partitions: MaxPartitions - 3}))
	require.Equal(t, op.OK, create("late", TopicSpec{Partitions: 1, Internal: true}))
	require.Equal(t, op.PolicyViolation, create("b", TopicSpec{Partitions: 1}))
}

// The simulator recreates single partitions, while the server recreates whole topics. Both kinds of
// command must produce the same new partition.
func TestTopicAndPartitionCommandsMakeTheSameSuccessor(t *testing.T) {
	create := Request{Kind: CreateTopic, Name: "a", Spec: &TopicSpec{Partitions: 1}}
	successor := func(commands func(*Partition) []Request) Partition {
		p := newPlane(t, 1, 1)
		c := p.caller()
		id := one(t, c.do(create)).Partition
		one(t, c.do(Request{Kind: PurgePartition, Partition: id}))
		one(t, p.do(Request{Kind: SealPartition, Partition: id, Incarnation: 1}))
		one(t, p.do(Request{Kind: ReportStanding, Partition: id, Incarnation: 1, Standing: &Standing{Machine: 1, Sealed: true}}))
		require.EqualValues(t, 2, one(t, c.do(Request{Kind: ForceIncarnation, Partition: id})).Incarnation)
		for _, r := range commands(p.agree().Partition(id)) {
			id = one(t, c.do(r)).Partition
		}
		got := *p.agree().Partition(id)
		got.Topic, got.ID = 0, 0 // a named topic never reuses them
		return got
	}
	want := successor(func(*Partition) []Request { return []Request{{Kind: DeleteTopic, Name: "a"}, create} })
	require.Equal(t, Partition{Incarnation: 3, First: 3, Serial: 4}, want)
	require.Equal(t, want, successor(func(p *Partition) []Request { return []Request{{Kind: RecreatePartition, Partition: p.ID}} }))
	require.Equal(t, want, successor(func(p *Partition) []Request {
		return []Request{{Kind: DeletePartition, Partition: p.ID}, {Kind: CreatePartition, Topic: p.Topic, Partition: p.ID}}
	}))
}
