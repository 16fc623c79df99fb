package tagged

import (
	"fmt"
	"slices"

	"purgelab/impl/bookmark"
	"purgelab/impl/engine"
	"purgelab/impl/segment"
)

// export is a checkpoint.
type export struct {
	e      *Engine
	point  engine.Point
	pieces []segment.Source
	files  *segment.Reader
}

// Export implements engine.Engine.
func (e *Engine) Export() (engine.Export, error) {
	cp := &e.cp
	if cp.Applied <= engine.Bootstrap {
		return nil, fmt.Errorf("%w: no checkpoint after op %d", engine.ErrNoPoint, cp.Applied)
	}
	pieces, known, err := e.segs.Pieces(cp.Start, e.mark)
	switch {
	case err != nil:
		return nil, fmt.Errorf("engine: export: %w", err)
	case !known && cp.Start < cp.End:
		return nil, fmt.Errorf("%w: the checkpoint of op %d is older than op %d, which is already on disk", engine.ErrNoPoint, cp.Applied, e.facts.Front)
	case len(pieces) > 0 && cp.Start < e.facts.Start:
		return nil, fmt.Errorf("%w: records were deleted since the checkpoint of op %d (start offset %d, now %d)", engine.ErrNoPoint, cp.Applied, cp.Start, e.facts.Start)
	}
	marks, err := bookmark.Table(bookmarkOptions(e.o, cp))
	if err == nil {
		marks, err = e.defectAddOldBookmarks(marks)
	}
	if err != nil {
		return nil, fmt.Errorf("engine: export: %w", err)
	}
	x := &export{e: e, pieces: pieces, files: segment.NewReader(segmentOptions(e.o, cp)), point: engine.Point{
		Incarnation: e.o.Identity.Incarnation, Generation: cp.Generation, Settled: cp.Settled, Boundary: cp.Boundary,
		Applied: cp.Applied, Start: cp.Start, End: cp.End, Timestamp: cp.Timestamp,
		Extra: slices.Clone(cp.Extra), Bookmarks: marks, Pieces: segment.Travelling(pieces),
	}}
	return x, nil
}

// Point implements engine.Export.
func (x *export) Point() *engine.Point { return &x.point }

// Read implements engine.Export.
func (x *export) Read(piece int, at int64, max int) ([]byte, error) {
	if piece < 0 || piece >= len(x.pieces) {
		return nil, fmt.Errorf("engine: export: piece %d does not exist; the snapshot has %d pieces", piece, len(x.pieces))
	}
	start := x.e.facts.Start
	if g := x.e.facts.Generation; g != x.point.Generation {
		return nil, fmt.Errorf("%w: generation %d (snapshot of op %d) was purged; the current generation is %d", engine.ErrGone, x.point.Generation, x.point.Applied, g)
	}
	x.defectSendDeleted(&start)
	return x.files.Read(x.pieces[piece], start, at, max)
}

// Release implements engine.Export.
func (x *export) Release() { x.files.Close() }
