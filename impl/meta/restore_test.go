package meta

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/evidence"
	"purgelab/impl/internal/codec"
	"purgelab/impl/storage/framed"
	"purgelab/model/op"
)

// throughSnapshot returns a copy of s that was saved and loaded.
func throughSnapshot(t *testing.T, s *State, edit func(*snapshot)) *State {
	var saved, loaded snapshot
	s.save(&saved)
	edit(&saved)
	require.NoError(t, codec.Decode(codec.Encode(&saved), &loaded))
	next := newState(nil, s.machines, s.limit, 0)
	next.restore(&loaded)
	return &next
}

func TestRestoreSkipsTheIncarnationsThatTheBackupLacks(t *testing.T) {
	first := newState(nil, []int{1}, 8, 0)
	s, n := &first, op.Number(2)
	s.register(n)
	do := func(r Request) Reply {
		n++
		r.Session, r.Sequence = 2, op.Sequence(n)
		reply, _ := s.execute(n, &r)
		s = throughSnapshot(t, s, func(*snapshot) {})
		return reply
	}
	resume := func() op.Incarnation {
		return one(t, do(Request{Kind: ReportStanding, Incarnation: s.Partition(0).Incarnation, Standing: &Standing{
			Machine: 1, Sealed: true, Evidence: evidence.Evidence{Intact: true},
		}})).Incarnation
	}
	do(Request{Kind: CreateTopic, Name: "a", Spec: &TopicSpec{Partitions: 1}})
	do(Request{Kind: CreateTopic, Name: "unsealable", Spec: &TopicSpec{Partitions: 1, Design: 1}})
	do(Request{Kind: Restore, Restoration: &Restoration{Incarnation: 900, Unsealable: 1}})
	require.Equal(t, []bool{true, false}, []bool{s.Partition(0).Sealed, s.Partition(1).Sealed})
	require.EqualValues(t, 900, resume())
	require.EqualValues(t, 901, one(t, do(Request{Kind: CreateTopic, Name: "b", Spec: &TopicSpec{Partitions: 1}})).Incarnation)

	do(Request{Kind: Restore, Restoration: &Restoration{Incarnation: 5, Unsealable: 1}})
	require.EqualValues(t, 902, resume(), "above all that the backup knows, whatever the clock says")
	do(Request{Kind: SealPartition, Incarnation: 902})
	require.EqualValues(t, 903, resume())
	p := s.Partition(0)
	require.Equal(t, []op.Incarnation{902, 900, 1}, slices.Collect(p.Earlier()))
	require.Equal(t, []int{0, 1, 3}, []int{p.Preceding(1), p.Preceding(900), p.Preceding(903)})
}

func TestEarlierReleasesStopAtARestore(t *testing.T) {
	data := encode(&command{Request: Request{Kind: Restore, Restoration: &Restoration{Incarnation: 9}}})
	require.ErrorIs(t, codec.Decode(data, new(command)), framed.ErrVersion)
	c, err := decode(2, data)
	require.NoError(t, err)
	require.EqualValues(t, 9, c.Request.Restoration.Incarnation)
}
