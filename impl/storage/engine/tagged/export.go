package tagged

import (
	"fmt"
	"slices"

	"purgelab/impl/storage/bookmark"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/segment"
	"purgelab/model/op"
)

// export is a checkpoint that is being read as a snapshot for another replica.
type export struct {
	e       *Engine
	point   engine.Point
	read    func(piece int, start op.Offset, at int64, max int) ([]byte, error)
	release func()
}

// Export implements engine.Engine. It returns the last durable checkpoint as a snapshot.
func (e *Engine) Export() (engine.Export, error) {
	cp := &e.cp
	if cp.Applied <= engine.Bootstrap {
		return nil, fmt.Errorf("%w: no checkpoint after op %d", engine.ErrNoPoint, cp.Applied)
	}
	x := &export{e: e}
	find := x.findSegments
	if e.msgs.log != nil {
		find = x.findStored
	}
	pieces, err := find()
	switch {
	case err != nil:
		return nil, err
	case cp.Start < cp.End && cp.Start < e.facts.Start:
		return nil, x.deletedSince()
	}
	marks, err := bookmark.Table(bookmarkOptions(e.o, cp))
	if err == nil {
		marks, err = e.defectAddOldBookmarks(marks)
	}
	if err != nil {
		return nil, fmt.Errorf("engine: export: %w", err)
	}
	x.point = engine.Point{
		Incarnation: e.o.Identity.Incarnation, Generation: cp.Generation, Settled: cp.Settled, Boundary: cp.Boundary,
		Applied: cp.Applied, Start: cp.Start, End: cp.End, Timestamp: cp.Timestamp,
		Extra: slices.Clone(cp.Extra), Bookmarks: marks, Pieces: pieces,
	}
	return x, nil
}

func (x *export) deletedSince() error {
	cp := &x.e.cp
	return fmt.Errorf("%w: records were deleted since the checkpoint of op %d (start offset %d, now %d)", engine.ErrNoPoint, cp.Applied, cp.Start, x.e.facts.Start)
}

// findSegments returns the segment files, or parts of them, that hold the exported checkpoint's
// messages, and prepares to read them.
func (x *export) findSegments() ([]segment.Piece, error) {
	e, cp := x.e, &x.e.cp
	sources, known, err := e.msgs.segs.Pieces(cp.Start, e.mark.segs)
	switch {
	case err != nil:
		return nil, fmt.Errorf("engine: export: %w", err)
	case !known && cp.Start < cp.End:
		return nil, fmt.Errorf("%w: the checkpoint of op %d is older than op %d, which is already on disk", engine.ErrNoPoint, cp.Applied, e.facts.Front)
	}
	files := segment.NewReader(segmentOptions(e.o, cp))
	x.release = files.Close
	x.read = func(piece int, start op.Offset, at int64, max int) ([]byte, error) {
		return files.Read(sources[piece], start, at, max)
	}
	return segment.Travelling(sources), nil
}

// findStored is like findSegments, for messages that are kept in a database instead of segment files.
func (x *export) findStored() (pieces []segment.Piece, err error) {
	e, cp := x.e, &x.e.cp
	if cp.Start < cp.End {
		// Call Pieces even if the checkpoint is outdated, so that the pieces are measured while a
		// new checkpoint is written.
		if pieces, err = e.msgs.log.Pieces(e.mark.log); cp.Start < e.facts.Start {
			return nil, x.deletedSince()
		}
	}
	reader := e.msgs.log.NewReader()
	x.release = func() {}
	x.read = func(piece int, start op.Offset, at int64, max int) ([]byte, error) {
		return reader.Read(pieces[piece], start, at, max)
	}
	return pieces, err
}

// Point implements engine.Export. It returns the description of the snapshot.
func (x *export) Point() *engine.Point { return &x.point }

// Read implements engine.Export. It returns whole batches from one piece (a range of batches) of the
// snapshot.
func (x *export) Read(piece int, at int64, max int) ([]byte, error) {
	if piece < 0 || piece >= len(x.point.Pieces) {
		return nil, fmt.Errorf("engine: export: piece %d does not exist; the snapshot has %d pieces", piece, len(x.point.Pieces))
	}
	start := x.e.facts.Start
	if g := x.e.facts.Generation; g != x.point.Generation {
		return nil, fmt.Errorf("%w: generation %d (snapshot of op %d) was purged; the current generation is %d", engine.ErrGone, x.point.Generation, x.point.Applied, g)
	}
	x.defectSendDeleted(&start)
	return x.read(piece, start, at, max)
}

// Release implements engine.Export. It frees what was held for reading the snapshot.
func (x *export) Release() { x.release() }
