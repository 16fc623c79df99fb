package discard

import (
	"encoding/binary"
	"errors"
	"fmt"

	"purgelab/impl/internal/codec"
	"purgelab/impl/storage/engine"
)

// A Record precedes the replica's other data in a checkpoint:
//
//	+0  version  3     codec.Version2, so that a release without discards refuses the checkpoint
//	+3  length   u32   of the Record, little endian
//	+7  Record         in CBOR

// Prepend returns the replica's data for a checkpoint, with the record r unless that is nil.
func Prepend(r *Record, extra []byte) []byte {
	if r == nil {
		return extra
	}
	value := codec.Encode(r)
	b := binary.LittleEndian.AppendUint32([]byte(codec.Version2), uint32(len(value)))
	return append(append(b, value...), extra...)
}

// Split is the inverse of Prepend.
func Split(b []byte) (r *Record, extra []byte, err error) {
	b, found := codec.CutVersion2(b)
	if !found {
		return nil, b, nil
	}
	if len(b) < 4 || uint64(binary.LittleEndian.Uint32(b)) > uint64(len(b)-4) {
		return nil, nil, errors.New("the record of a discard is incomplete")
	}
	end := 4 + int(binary.LittleEndian.Uint32(b))
	r = new(Record)
	if err := codec.Decode(b[4:end], r); err != nil {
		return nil, nil, fmt.Errorf("decode the record of a discard: %w", err)
	}
	return r, b[end:], nil
}

// Saved reports whether the last durable checkpoint records a discard.
func (e *Engine) Saved() bool {
	_, found := codec.CutVersion2(e.Extra())
	return found
}

// Export implements engine.Engine. A checkpoint that records a discard is no snapshot, because its receiver may
// lack the removal.
func (e *Engine) Export() (engine.Export, error) {
	if e.Record() != nil || e.Saved() {
		return nil, fmt.Errorf("%w: messages were discarded on a full disk", engine.ErrNoPoint)
	}
	return e.Engine.Export()
}
