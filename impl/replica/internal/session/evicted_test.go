package session

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/codec"
	"purgelab/impl/storage/framed"
	"purgelab/model/op"
)

func TestRecordsAreBounded(t *testing.T) {
	table := NewTable(2)
	require.NoError(t, table.RestoreEvicted(nil, Retention{Producers: 3, MinAge: 10, MaxAge: 100}))
	for id := range int64(20) { // as from a leader that refuses no producer
		table.SetTime(op.Timestamp(id))
		table.Record(op.Number(id+2), &op.Request{Kind: op.Append, Batch: &op.Batch{Producer: id}}, op.Reply{})
	}
	require.Len(t, table.evicted.byID, 5)
	table.SetTime(118)
	require.Len(t, table.evicted.byID, 1)
	require.True(t, table.HasRecord(17))
	table.SetTime(119)
	require.Empty(t, table.AppendEvicted(nil), "without records, a checkpoint has its earlier format")
}

func TestEncodingOfRecords(t *testing.T) {
	table := NewTable(1)
	largest := Batch{Sequence: math.MaxInt32, Count: 1 << 20, Position: op.Position{Incarnation: 1 << 15, Offset: math.MaxInt64}, Timestamp: math.MaxInt64}
	table.SetTime(math.MaxInt64)
	table.remember(producer{ID: math.MaxInt64, Epoch: math.MaxInt16, Batches: []Batch{largest, largest, largest, largest, largest}})
	b := table.AppendEvicted(nil)
	require.Less(t, len(b), 240, "the server's 17,408 records must fit half of a snapshot's manifest")
	require.ErrorIs(t, codec.Decode(b, new([]*Entry)), framed.ErrVersion, "earlier releases refuse them")

	evicted, rest, err := CutEvicted(append(b, "rest"...))
	require.NoError(t, err)
	require.Equal(t, "rest", string(rest))
	restored := NewTable(1)
	require.NoError(t, restored.RestoreEvicted(evicted, Retention{}))
	require.Equal(t, b, restored.AppendEvicted(nil))
	for n := len(codec.Version3); n < len(b); n++ {
		_, _, err := CutEvicted(b[:n])
		require.Error(t, err)
	}
	x := table.evicted.list[0]
	for _, bad := range [][]*record{{nil}, {{}}, {x, x}} {
		require.Error(t, NewTable(1).RestoreEvicted(codec.Encode(bad), Retention{}))
	}
}
