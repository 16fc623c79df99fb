package storelog

import (
	"context"
	"fmt"
	"slices"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/segment"
	"purgelab/model/op"
)

// measureTicks bounds the background reads that compute a snapshot's sizes and checksums. They stop
// this many ticks after the latest request for a snapshot, when it is presumably no longer wanted.
const measureTicks = 500

// table is the in-memory index from which a snapshot's manifest is built. A snapshot is sent in
// pieces, each a range of batches, and the manifest lists the size and checksum of each.
//
// Appends keep these values up to date. They are missing for batches written before Open, and for a
// piece that a deletion has shortened. Such pieces are read back from the database when a snapshot
// is requested.
type table struct {
	// pieces are contiguous from the start to the end. Size is 0 if a piece is not measured.
	pieces      []segment.Piece
	wantedUntil int64 // pieces are measured in the background until this tick
	measuring   bool
	// sealed is the highest end of a piece that was measured later. Appends must not extend
	// such a piece, because a Mark may know only its unmeasured form.
	sealed op.Offset
}

func (t *table) reset(start, end op.Offset) {
	if start < end {
		t.pieces = []segment.Piece{{Base: start, End: end}}
	}
}

func (t *table) add(b *segment.Batch, pieceBytes int) {
	if k := len(t.pieces) - 1; k < 0 || t.pieces[k].Size == 0 || t.pieces[k].End <= t.sealed || !fits(&t.pieces[k], b.Bytes(), pieceBytes) {
		t.pieces = append(t.pieces, segment.EmptyPiece(b.Base()))
	}
	t.pieces[len(t.pieces)-1].Add(b.Bytes())
}

func fits(p *segment.Piece, data []byte, pieceBytes int) bool {
	return p.Base == p.End || p.Size+int64(len(data)) <= int64(pieceBytes)
}

func (t *table) trim(start op.Offset) {
	for len(t.pieces) > 0 && t.pieces[0].End <= start {
		t.pieces = t.pieces[1:]
	}
	if len(t.pieces) > 0 && t.pieces[0].Base < start {
		t.pieces[0] = segment.Piece{Base: start, End: t.pieces[0].End}
	}
}

// unmeasured returns the index of the first range of batches that must be read back from the
// database, to compute its size and checksum for a snapshot. It returns -1 if there is none.
func (t *table) unmeasured() int {
	return slices.IndexFunc(t.pieces, func(p segment.Piece) bool { return p.Size == 0 })
}

// measured stores a newly computed size and checksum in the list of ranges that a snapshot sends.
// The first argument is the range that was being read. p is the prefix of it that was actually read,
// with its size and checksum; if p is shorter, the range is split in two. measured returns false if
// a deletion has changed the range meanwhile.
func (t *table) measured(of, p segment.Piece) bool {
	i := slices.Index(t.pieces, of)
	switch {
	case i < 0:
	case p.End == of.End:
		t.pieces[i], t.sealed = p, max(t.sealed, p.End)
	case p.End > p.Base:
		t.pieces[i].Base = p.End
		t.pieces = slices.Insert(t.pieces, i, p)
	}
	return i >= 0
}

// measure reads batches from the start of the given offset range, up to the size limit for one piece
// of a snapshot transfer. It returns the range that it read, with its size and checksum.
func (l *Log) measure(ctx context.Context, of segment.Piece) (segment.Piece, error) {
	p := segment.EmptyPiece(of.Base)
	err := l.scan(ctx, of.Base, of.End, func(b *segment.Batch) bool {
		data := b.Transferred(of.Base)
		more := fits(&p, data, l.o.PieceBytes)
		if more {
			p.Add(data)
		}
		return more
	})
	if err != nil {
		return segment.Piece{}, err
	}
	return p, nil
}

func (l *Log) pollTable() {
	t := &l.table
	if t.measuring || l.now >= t.wantedUntil {
		return
	}
	i := t.unmeasured()
	if i < 0 || t.pieces[i].End > l.stored.End {
		return
	}
	t.measuring = true
	of, p := t.pieces[i], segment.Piece{}
	l.background(func(ctx context.Context) (err error) {
		p, err = l.measure(ctx, of)
		return err
	}, func(err error) error {
		if t.measuring = false; !t.measured(of, p) || err == nil {
			return nil
		}
		if t.wantedUntil = 0; fatal(err) { // the next request for a snapshot tries again
			return err
		}
		return nil
	})
}

// Mark is a position in the message log, taken when a checkpoint begins. The checkpoint waits until the
// database has committed everything up to that position. A snapshot of the checkpoint ends there.
type Mark struct {
	applied op.Number
	last    segment.Piece // the last piece, which later appends may extend
}

// Mark returns the log's current position: its last applied op and its last range of batches. A
// checkpoint takes it when it begins.
func (l *Log) Mark() Mark {
	m := Mark{applied: l.applied.Applied}
	if k := len(l.table.pieces); k > 0 {
		m.last = l.table.pieces[k-1]
	}
	return m
}

// Sync returns nil once the database has committed every change up to the log position m. Until then
// it returns engine.ErrPending.
func (l *Log) Sync(m Mark) error {
	if s := l.Status(); !s.Fenced || s.Stored < m.applied {
		return engine.ErrPending
	}
	return nil
}

// Pieces returns the manifest of a snapshot that ends at the log position m: consecutive ranges of
// batches from the start offset on, each with its size and checksum. It returns engine.ErrPending
// while those values are still being computed.
func (l *Log) Pieces(m Mark) ([]segment.Piece, error) {
	t := &l.table
	t.wantedUntil = l.now + measureTicks
	for i := t.unmeasured(); i >= 0; i = t.unmeasured() {
		if !l.o.Inspect {
			return nil, engine.ErrPending
		}
		of, p := t.pieces[i], segment.Piece{}
		err := l.wait(func(ctx context.Context) (err error) {
			p, err = l.measure(ctx, of)
			return err
		})
		if err != nil {
			return nil, err
		}
		t.measured(of, p)
	}
	var pieces []segment.Piece
	for _, p := range t.pieces {
		if p.Base >= m.last.End {
			break
		}
		if p.End > m.last.End {
			if m.last.Base != p.Base || m.last.Size <= segment.FirstByte {
				return nil, fmt.Errorf("%w: the piece at offset %d has grown since the checkpoint, which lacks its size", engine.ErrNoPoint, p.Base)
			}
			p = m.last
		}
		pieces = append(pieces, p)
	}
	return pieces, nil
}

// Reader reads a snapshot's messages from the store. It holds one piece (a range of batches) in
// memory at a time.
type Reader struct {
	l    *Log
	held *heldPiece
}

type heldPiece struct {
	piece   segment.Piece
	done    bool
	batches [][]byte // in transfer format
	err     error
}

// NewReader returns a Reader for snapshots of this log.
func (l *Log) NewReader() *Reader { return &Reader{l: l} }

// Read returns the next chunk of p, one of the ranges of batches that make up a snapshot. The chunk
// begins at the given byte position within p. It holds as many whole batches as fit in max bytes,
// but at least one. Read returns engine.ErrGone if part of p has been deleted, that is, if p begins
// below the given start offset, and engine.ErrNoBatch if the position lies inside a batch.
func (r *Reader) Read(p segment.Piece, start op.Offset, at int64, max int) ([]byte, error) {
	if p.Base < start {
		return nil, fmt.Errorf("%w: read of piece %d: the start offset is %d", engine.ErrGone, p.Base, start)
	}
	if r.held == nil || r.held.done && r.held.piece != p {
		r.fetch(p)
	}
	h := r.held
	if !h.done {
		return nil, engine.ErrPending
	}
	if h.err != nil {
		r.held = nil
		return nil, h.err
	}
	rest, position := h.batches, int64(segment.FirstByte)
	for len(rest) > 0 && position < at {
		position, rest = position+int64(len(rest[0])), rest[1:]
	}
	if position != at || len(rest) == 0 {
		return nil, fmt.Errorf("%w: byte %d of piece %d", engine.ErrNoBatch, at, p.Base)
	}
	var chunk []byte
	for ; len(rest) > 0 && (chunk == nil || len(chunk)+len(rest[0]) <= max); rest = rest[1:] {
		chunk = append(chunk, rest[0]...)
	}
	return chunk, nil
}

func (r *Reader) fetch(p segment.Piece) {
	l, h := r.l, &heldPiece{piece: p}
	r.held = h
	do := func(ctx context.Context) error {
		got := segment.EmptyPiece(p.Base)
		err := l.scan(ctx, p.Base, p.End, func(b *segment.Batch) bool {
			data := b.Transferred(p.Base)
			got.Add(data)
			h.batches = append(h.batches, data)
			return true
		})
		if err == nil && got != p {
			err = fmt.Errorf("%w: log %s has other records at offsets %d to %d than were committed", corrupt.ErrCorrupt, l.name, p.Base, p.End)
		}
		return err
	}
	if l.o.Inspect {
		h.done, h.err = true, l.wait(do)
		return
	}
	l.background(do, func(err error) error {
		h.done, h.err = true, err
		return nil
	})
}
