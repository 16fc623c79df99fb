package storelog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/segment"
	"purgelab/model/op"
)

// After a restart, the sizes and checksums that a snapshot needs are unknown and must be computed from
// the store. A snapshot of the last checkpoint must still work if an append follows that computation.
func TestAppendAfterMeasurement(t *testing.T) {
	var l Log
	l.table.reset(0, 1)
	mark := l.Mark()
	first, second := segment.NewBatch(0, 2, 0, 0, []op.Payload{"a"}), segment.NewBatch(0, 3, 1, 0, []op.Payload{"b"})
	piece := segment.EmptyPiece(0)
	piece.Add(first.Bytes())
	require.True(t, l.table.measured(mark.last, piece))
	l.table.add(&second, 1<<20)

	pieces, err := l.Pieces(mark)
	require.NoError(t, err)
	require.Equal(t, []segment.Piece{piece}, pieces)
}

// A receiver that asks for a byte inside a batch must not be told that the snapshot is gone, because it
// would resume at the same byte of the next offer.
func TestReadInsideABatch(t *testing.T) {
	batch := segment.NewBatch(0, 2, 0, 0, []op.Payload{"a"})
	piece := segment.EmptyPiece(0)
	piece.Add(batch.Bytes())
	r := Reader{held: &heldPiece{piece: piece, done: true, batches: [][]byte{batch.Bytes()}}}

	_, err := r.Read(piece, 0, segment.FirstByte+1, 1)
	require.ErrorIs(t, err, engine.ErrNoBatch)
	chunk, err := r.Read(piece, 0, segment.FirstByte, 1)
	require.NoError(t, err)
	require.Equal(t, batch.Bytes(), chunk)
}
