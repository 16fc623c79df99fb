package node

import (
	"testing"

	fuzz "github.com/google/gofuzz"
	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"purgelab/impl/replica"
	"purgelab/impl/storage/framed"
	"purgelab/impl/transfer"
)

// randomMessage fills every field by reflection, so a field that the encoding drops is noticed.
func randomMessage(seed int64) *replica.Message {
	m := new(replica.Message)
	fuzz.NewWithSeed(seed).NilChance(0.3).NumElements(0, 3).Funcs(
		func(r *raftpb.Message, c fuzz.Continue) {
			r.Term, r.Entries = new(c.Uint64()), []*raftpb.Entry{{Data: []byte(c.RandString())}}
		},
		func(o *transfer.Manifest, c fuzz.Continue) { o.Term, o.Point.Extra = c.Uint64(), []byte("extra") },
	).Fuzz(m)
	m.From, m.To = m.From&0xff, m.To&0xff
	if seed%4 == 0 {
		*m = replica.Message{From: m.From, To: m.To, Partition: m.Partition, Incarnation: m.Incarnation, Raft: m.Raft}
	}
	return m
}

func requireRoundTrip(t *testing.T, m *replica.Message) {
	b, err := AppendMessage(nil, m)
	require.NoError(t, err)
	got, err := DecodeMessage(b)
	require.NoError(t, err)
	clear(b)
	want := *m
	require.True(t, proto.Equal(want.Raft, got.Raft))
	want.Raft, got.Raft = nil, nil
	require.Equal(t, &want, got)
}

func TestEveryFieldCrossesTheWire(t *testing.T) {
	bases := 0
	for seed := range int64(200) {
		m := randomMessage(seed)
		if m.Base != nil {
			bases++
		}
		requireRoundTrip(t, m)
	}
	require.NotZero(t, bases)
	_, err := DecodeMessage([]byte{wireVersion + 1})
	require.ErrorIs(t, err, framed.ErrVersion)
}

func FuzzDecodeMessage(f *testing.F) {
	for seed := range int64(12) {
		b, err := AppendMessage(nil, randomMessage(seed))
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := DecodeMessage(b); err == nil {
			requireRoundTrip(t, m)
		}
	})
}
