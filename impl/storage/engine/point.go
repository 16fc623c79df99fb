package engine

import (
	"errors"
	"fmt"

	"purgelab/impl/storage/segment"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// ErrNoPoint means that there is no checkpoint to export now. Try again after the next one.
var ErrNoPoint = errors.New("engine: no checkpoint is usable as a snapshot")

// ErrGone means that the exported messages have since been purged or deleted.
var ErrGone = segment.ErrGone

// ErrNoBatch means that no batch of an exported piece begins at the requested byte.
var ErrNoBatch = segment.ErrNoBatch

// Point describes a snapshot: the checkpointed state of a partition as of op Applied, including its
// list of segment files. Replicas may split their segments at different offsets, so the same ops do
// not always give equal Points.
type Point struct {
	_           struct{} `cbor:",toarray"`
	Incarnation op.Incarnation
	Generation  op.Generation
	Settled     op.Generation
	Boundary    op.Number // of the purge that began Generation
	Applied     op.Number
	Start, End  op.Offset
	Timestamp   op.Timestamp // of the last message ever appended
	// Extra is what the caller gave to the checkpoint.
	Extra []byte
	// Bookmarks is sorted by key.
	Bookmarks []BookmarkEntry
	// Pieces hold the messages from Start up to End.
	Pieces []segment.Piece
	// Previous is the state of the generation before the purge. It is set only while Applied is
	// below the boundary, and the current generation is then empty.
	Previous Era
}

// Export gives read access to a snapshot.
type Export interface {
	Point() *Point
	// Read returns whole batches of a piece from a byte offset, in transfer format: as many as
	// fit in max bytes, but at least one. It returns ErrGone if any of their messages has since
	// been purged or deleted, and ErrNoBatch if the offset lies inside a batch.
	Read(piece int, at int64, max int) ([]byte, error)
	// Release closes the snapshot's files.
	Release()
}

// Import writes a snapshot into a new data directory, which Open can use once it is complete.
type Import interface {
	// Begin creates the directory and removes the leftovers of an earlier import, except
	// messages, which Messages may reuse.
	Begin() error
	// Messages returns the writer for the snapshot's pieces.
	Messages() (*segment.Intake, error)
	// Seal writes the rest of the state after the last piece has arrived. After the task's last
	// step, the directory and its name are durable.
	Seal() Task
}

// ImportOptions say where a snapshot is imported.
type ImportOptions struct {
	Options // of the engine that will be opened; Dir is the new data directory
	// Own is the receiver's current state.
	Own Facts
}

// PointError describes an inconsistency in a snapshot's description.
type PointError struct {
	What      string
	Want, Got any
}

func (e *PointError) Error() string {
	return fmt.Sprintf("engine: inconsistent snapshot: %s: expected %v, got %v", e.What, e.Want, e.Got)
}

// Check returns a *PointError if the fields of p, the description of a snapshot, are inconsistent.
func (p *Point) Check() error {
	bad := func(what string, want, got any) error { return &PointError{what, want, got} }
	switch {
	case p.Incarnation == 0:
		return bad("incarnation", "at least 1", p.Incarnation)
	case p.Applied < Bootstrap:
		return bad("op", fmt.Sprintf("at least %d", Bootstrap), p.Applied)
	case p.Boundary > p.Applied && (p.End != 0 || len(p.Bookmarks) > 0):
		return bad("boundary", fmt.Sprintf("at most op %d", p.Applied), p.Boundary)
	case p.Boundary > p.Applied && p.Previous.Generation >= p.Generation:
		return bad("generation before the boundary", fmt.Sprintf("below %d", p.Generation), p.Previous.Generation)
	case p.Generation == 0 && p.Boundary != 0:
		return bad("boundary of generation 0", 0, p.Boundary)
	case p.Settled < p.Generation:
		return bad("last settled generation", fmt.Sprintf("at least %d", p.Generation), p.Settled)
	case p.Start < 0 || p.Start > p.End:
		return bad("start", fmt.Sprintf("0 to the end offset %d", p.End), p.Start)
	case p.Timestamp < 0:
		return bad("timestamp of the last message", "at least 0", p.Timestamp)
	}
	if err := p.checkPieces(); err != nil {
		return err
	}
	return p.checkBookmarks()
}

func (p *Point) checkPieces() error {
	bad := func(i int, what string, want, got any) error {
		return &PointError{fmt.Sprintf("%s of piece %d", what, i), want, got}
	}
	if p.Start == p.End {
		if len(p.Pieces) > 0 {
			return &PointError{fmt.Sprintf("piece count of an empty snapshot (start %d, end %d)", p.Start, p.End), 0, len(p.Pieces)}
		}
		return nil
	}
	if len(p.Pieces) == 0 {
		return &PointError{fmt.Sprintf("piece count for offsets %d to %d", p.Start, p.End-1), "at least 1", 0}
	}
	for i, x := range p.Pieces {
		switch {
		case i == 0 && x.Base != p.Start: // messages below the start are not transferred
			return bad(i, "base", fmt.Sprintf("the start %d", p.Start), x.Base)
		case i > 0 && x.Base != p.Pieces[i-1].End:
			return bad(i, "base", p.Pieces[i-1].End, x.Base)
		case x.End <= x.Base || x.End > p.End:
			return bad(i, "end", fmt.Sprintf("%d to %d", x.Base+1, p.End), x.End)
		case x.Size <= segment.FirstByte:
			return bad(i, "size", fmt.Sprintf("above %d", segment.FirstByte), x.Size)
		}
	}
	if last := p.Pieces[len(p.Pieces)-1]; last.End != p.End {
		return bad(len(p.Pieces)-1, "end", p.End, last.End)
	}
	return nil
}

func (p *Point) checkBookmarks() error {
	for i, b := range p.Bookmarks {
		bad := func(what string, want, got any) error {
			return &PointError{fmt.Sprintf("%s of bookmark %s", what, b.Key), want, got}
		}
		at := b.Position
		switch {
		case b.Key.Kind != op.Consumer && b.Key.Kind != op.Group:
			return bad("kind", fmt.Sprintf("%d or %d", int(op.Consumer), int(op.Group)), int(b.Key.Kind))
		case i > 0 && !p.Bookmarks[i-1].Key.Less(b.Key):
			return bad("order", fmt.Sprintf("above %s", p.Bookmarks[i-1].Key), b.Key)
		case at.Incarnation != p.Incarnation || at.Generation != p.Generation:
			return bad("era", fmt.Sprintf("i%d:g%d", p.Incarnation, p.Generation), fmt.Sprintf("i%d:g%d", at.Incarnation, at.Generation))
		case at.Offset < 0 || at.Offset >= p.End:
			return bad("offset", fmt.Sprintf("0 to %d", p.End-1), at.Offset)
		case b.Op <= p.Boundary || b.Op > p.Applied:
			return bad("op", fmt.Sprintf("%d to %d", p.Boundary+1, p.Applied), b.Op)
		}
	}
	return nil
}

// Clear removes every entry of dir for which keep returns false, and fsyncs dir.
func Clear(fs vfs.FS, label vfs.Label, dir string, keep func(name string) bool) error {
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if keep(name) {
			continue
		}
		if n := len(name) - 1; name[n] == '/' {
			name = name[:n]
			if err := Clear(fs, label, dir+"/"+name, func(string) bool { return false }); err != nil {
				return err
			}
		}
		if err := fs.Remove(label, dir+"/"+name); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
	}
	return fs.SyncDir(label+"-sync", dir)
}
