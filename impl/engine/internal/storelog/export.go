package storelog

import (
	"context"
	"fmt"
	"slices"

	"purgelab/impl/corrupt"
	"purgelab/impl/engine"
	"purgelab/impl/segment"
	"purgelab/model/op"
)

// measureTicks is how long after a snapshot request the log keeps reading batches to compute the
// sizes and checksums that the snapshot needs.
const measureTicks = 500

// table divides the log into pieces, which are the ranges of batches in which a snapshot is sent. A
// snapshot's manifest needs the size and checksum of each piece, and appends update both in memory.
// They are unknown for batches written before Open and for a piece that a deletion has shortened;
// those are read back from the store when a snapshot is requested.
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

// unmeasured returns the index of the first snapshot piece (a range of batches) whose size and
// checksum are not known yet, or -1.
func (t *table) unmeasured() int {
	return slices.IndexFunc(t.pieces, func(p segment.Piece) bool { return p.Size == 0 })
}

// measured records the size and checksum of a range of batches that a snapshot will send. The range
// "of" lacked them, and p describes its first batches, just read from the database; p becomes a
// range of its own. measured returns false if a deletion has shortened "of" meanwhile.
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

// measure reads the first batches of the offset range "of", and returns them as one snapshot piece
// with its size and checksum.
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

// Mark identifies the point that a log had reached when a checkpoint began. Sync waits for the
// database to commit up to that point, and a snapshot of the checkpoint ends there.
type Mark struct {
	applied op.Number
	last    segment.Piece // the last piece, which later appends may extend
}

// Mark returns the log's current state, for a checkpoint that begins now.
func (l *Log) Mark() Mark {
	m := Mark{applied: l.applied.Applied}
	if k := len(l.table.pieces); k > 0 {
		m.last = l.table.pieces[k-1]
	}
	return m
}

// Sync returns engine.ErrPending until the store has committed every change made before Mark returned
// m.
func (l *Log) Sync(m Mark) error {
	if s := l.Status(); !s.Fenced || s.Stored < m.applied {
		return engine.ErrPending
	}
	return nil
}

// Pieces divides the records from the start offset up to mark m into the pieces in which a snapshot
// is sent. It returns engine.ErrPending while it computes their sizes and checksums.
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

// Read returns whole batches of the snapshot piece p, from byte offset at: as many as fit in max
// bytes, but at least one. It returns engine.ErrGone if p begins below the offset start.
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
		return nil, fmt.Errorf("%w: no batch of piece %d begins at byte %d", engine.ErrGone, p.Base, at)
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
