package storelog

import (
	"context"

	"purgelab/impl/defect"
	"purgelab/impl/storage/segment"
	"purgelab/model/op"
)

// This file holds the defects of this package; see package defect.

// defects is the extra state that injected bugs keep in a database-backed message log (Log).
type defects struct{ base, end op.Offset } // the last result of BatchAt

// defectReverseRange makes a deletion remove the batches above the start offset instead of those
// below it.
func (l *Log) defectReverseRange(after, upTo op.Offset) (op.Offset, op.Offset) {
	if l.o.Defects.Has(defect.ReversedRange) {
		return upTo, l.stored.End
	}
	return after, upTo
}

// BatchAt returns the first and the end offset of the batch that holds offset o. It may block on a
// read of the message database. Only injected bugs use it, to derive the log's start offset from the
// stored batches.
func (l *Log) BatchAt(o op.Offset) (base, end op.Offset, ok bool) {
	d := &l.defects
	holds := func() bool { return d.base <= o && o < d.end }
	for i := 0; i < len(l.buffer) && !holds(); i++ {
		if b := l.buffer[i].batch; b != nil && b.Base() <= o {
			d.base, d.end = b.Base(), b.End()
		}
	}
	if !holds() && o < l.applied.End {
		_ = l.wait(func(ctx context.Context) error { // after an error no batch is found
			return l.scan(ctx, o, o+1, func(b *segment.Batch) bool {
				d.base, d.end = b.Base(), b.End()
				return false
			})
		})
	}
	return d.base, d.end, holds()
}
