package flat

import (
	"fmt"
	"slices"

	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/segment"
)

// export is a snapshot of the last checkpoint, opened for sending to another replica. It becomes
// invalid when a purge removes its files.
type export struct {
	e      *Engine
	wiped  int // Engine.wiped when the export was made
	point  engine.Point
	pieces []segment.Source
	files  *segment.Reader
}

// Export implements engine.Engine. It returns a snapshot of the last checkpoint, and fails while a
// purge is in progress. The snapshot omits the bookmarks of older generations and those at or above
// the end offset.
//
// In this engine, a purge can run before all the ops that precede it are applied. If the checkpoint
// lacks some of those ops, the snapshot also carries the pre-purge state, which the receiver needs
// to apply them.
func (e *Engine) Export() (engine.Export, error) {
	cp, f := &e.cp, &e.facts
	if e.wiping { // Pieces would look for files that are gone
		return nil, fmt.Errorf("%w: a purge is removing the messages of generation %d", engine.ErrNoPoint, f.Generation)
	}
	pieces, known, err := e.segs.Pieces(cp.start, e.mark)
	switch {
	case err != nil:
		return nil, fmt.Errorf("flat: export: %w", err)
	case f.Resetting > 0 || f.Pending != nil:
		return nil, fmt.Errorf("%w: a purge is in progress (last completed generation: %d)", engine.ErrNoPoint, f.Settled)
	case cp.applied <= engine.Bootstrap:
		return nil, fmt.Errorf("%w: no checkpoint after op %d", engine.ErrNoPoint, cp.applied)
	case !known && cp.start < cp.end:
		return nil, fmt.Errorf("%w: the checkpoint of op %d is older than op %d, which is already on disk", engine.ErrNoPoint, cp.applied, f.Front)
	case len(pieces) > 0 && cp.start < f.Start:
		return nil, fmt.Errorf("%w: records were deleted since the checkpoint of op %d (start offset %d, now %d)", engine.ErrNoPoint, cp.applied, cp.start, f.Start)
	}
	x := &export{e: e, wiped: e.wiped, pieces: pieces, files: segment.NewReader(e.o.segmentOptions(*cp)), point: engine.Point{
		Incarnation: f.Incarnation, Generation: f.Generation, Settled: f.Generation, Boundary: f.Boundary,
		Applied: cp.applied, Start: cp.start, End: cp.end, Timestamp: cp.timestamp, Extra: slices.Clone(cp.extra), Pieces: segment.Travelling(pieces),
	}}
	if e.o.InPlace {
		x.point.Settled = cp.settled()
	} else if cp.applied < f.Boundary {
		x.point.Previous = cp.previous
	}
	for _, m := range e.marks.list {
		if v := latest(m.disk, cp.applied); v.set && v.op > f.Boundary && v.at.Offset < cp.end {
			x.point.Bookmarks = append(x.point.Bookmarks, engine.BookmarkEntry{Key: m.key, Position: v.at, Op: v.op})
		}
	}
	return x, nil
}

// Point implements engine.Export. It returns the description of the snapshot.
func (x *export) Point() *engine.Point { return &x.point }

// Read implements engine.Export. It returns whole batches from one piece (a segment file or part of
// one) of the snapshot.
func (x *export) Read(piece int, at int64, max int) ([]byte, error) {
	if x.e.wiped != x.wiped {
		return nil, fmt.Errorf("%w: generation %d (snapshot of op %d) was purged", engine.ErrGone, x.point.Generation, x.point.Applied)
	}
	if piece < 0 || piece >= len(x.pieces) {
		return nil, fmt.Errorf("flat: export: piece %d does not exist; the snapshot has %d pieces", piece, len(x.pieces))
	}
	return x.files.Read(x.pieces[piece], x.e.facts.Start, at, max)
}

// Release implements engine.Export. It closes the snapshot's files.
func (x *export) Release() { x.files.Close() }
