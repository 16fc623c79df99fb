package segment

import (
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/framed"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// Intake writes a received snapshot into segment files, one file for each piece of the snapshot, in
// order. It fsyncs each complete file; the caller must fsync the directory. A crash leaves complete
// files and a prefix of the next.
type Intake struct {
	o      Options
	owner  owner
	sum    uint32 // seed of the batch checksums
	pieces []Piece
	failed error
	sink   Sink // if not nil, receives the batches, and no files are written

	at   int // index of the piece being written
	h    vfs.File
	size int64 // size of that piece's file, up to the last whole batch
	got  uint32
	next op.Offset
	last batch // op and timestamp of the last accepted batch; ends has those of the previous piece
	ends batch
	buf  []byte
}

// NewIntake returns an Intake, which writes the segment files of a snapshot download into the existing
// directory o.Dir. Each Piece describes one expected file. Every received batch must have an op number
// above the given one. Intact data from an earlier attempt is kept, and other segment files are removed.
func NewIntake(o Options, after op.Number, pieces []Piece) (*Intake, error) {
	own := owner{o.Identity, o.Generation}
	in := &Intake{o: o, owner: own, sum: own.sum(), pieces: pieces, last: batch{op: after}}
	l := &Log{o: o}
	bases, err := l.list()
	if err != nil {
		return nil, err
	}
	for _, base := range bases {
		if slices.ContainsFunc(pieces, func(p Piece) bool { return p.Base == base }) {
			continue
		}
		if err := o.FS.Remove("transfer.intake.discard", l.name(base)); err != nil {
			return nil, fmt.Errorf("segment: intake: %w", err)
		}
	}
	in.begin(0)
	for in.at < len(pieces) {
		whole, err := in.resume()
		if err != nil {
			return nil, err
		}
		if !whole {
			break
		}
	}
	return in, nil
}

// Sink receives the message batches of a downloaded snapshot when a database, rather than segment
// files, stores the messages.
type Sink interface {
	Append(n op.Number, base op.Offset, ts op.Timestamp, payloads []op.Payload) error
	// Full reports whether the sink should get no more batches for now.
	Full() bool
}

// ErrAbandoned means that a snapshot download cannot continue. Some of its data proved invalid
// after it had been written to an external database, where the write cannot be undone.
var ErrAbandoned = errors.New("segment: a partly stored piece of the snapshot is wrong")

// NewIntakeTo is like NewIntake, but passes the verified batches to sink, which must be empty,
// instead of writing files.
func NewIntakeTo(sink Sink, o Options, after op.Number, pieces []Piece) *Intake {
	in := &Intake{o: o, sink: sink, pieces: pieces, last: batch{op: after}}
	in.begin(0)
	return in
}

// Full reports whether the caller should pause the snapshot download, because the external database
// that receives the messages has a backlog. It is always false for segment files.
func (in *Intake) Full() bool { return in.sink != nil && in.sink.Full() }

// Want returns the position from which the snapshot download must continue: the index of a piece,
// which is one segment file of the snapshot, and the byte offset in it. more is false if nothing is
// missing.
func (in *Intake) Want() (piece int, at int64, more bool) {
	return in.at, in.size, in.at < len(in.pieces)
}

// begin starts to receive the snapshot's segment file with index i, from its first byte.
func (in *Intake) begin(i int) {
	in.at, in.ends = i, in.last
	in.reset()
}

// Restart discards the segment file that is being downloaded, so that it is fetched again. That
// helps if a bad chunk was accepted and the correct chunks after it no longer fit.
//
// Writes to an external database cannot be undone. If part of the file has gone to one, the
// download fails with ErrAbandoned instead.
func (in *Intake) Restart() {
	if in.sink != nil && in.size > fileHeader {
		in.failed = ErrAbandoned
	}
	in.reset()
}

func (in *Intake) reset() {
	in.Close()
	in.size, in.got, in.last = fileHeader, 0, in.ends
	if in.at < len(in.pieces) {
		in.next = in.pieces[in.at].Base
	}
}

// before returns the size, checksum and other details of the previously downloaded segment file.
// They are needed because each segment file's header describes its predecessor.
func (in *Intake) before() summary {
	if in.at == 0 {
		return summary{}
	}
	p := in.pieces[in.at-1]
	return summary{base: p.Base, number: uint32(in.at - 1), size: p.Size, sum: p.Sum, op: in.ends.op, ts: in.ends.ts}
}

// resume reads what an interrupted transfer left on disk of the current segment file. It fsyncs a
// complete file, because the earlier attempt may not have done so.
func (in *Intake) resume() (whole bool, err error) {
	p := &in.pieces[in.at]
	name := in.name()
	h, b, err := framed.ReadFile(in.o.FS, name)
	if errors.Is(err, vfs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("segment: intake %s: %w", name, err)
	}
	if before, _, err := decodeFileHeader(name, b, in.owner, p.Base); err == nil && before == in.before() {
		in.h = h
		for in.size < min(int64(len(b)), p.Size) {
			x, err := decodeBatch(name, in.size, b[in.size:], in.sum)
			if err == nil {
				err = in.fits(&x)
			}
			if err != nil {
				break
			}
			in.take(&x, b[in.size:in.size+x.size])
		}
		if in.size == p.Size && in.got == p.Sum && int64(len(b)) == p.Size {
			return true, in.sync()
		}
		if in.size < p.Size {
			if err := h.Truncate("transfer.intake.cut", in.size); err != nil {
				return false, fmt.Errorf("segment: intake %s: %w", name, err)
			}
			return false, nil
		}
	} else {
		h.Close()
	}
	// The file is from another snapshot, belongs to another owner, or is corrupt.
	in.Restart()
	return false, nil
}

// Take stores the next chunk of a snapshot download. A chunk is a run of whole message batches, and must
// begin at the position that Intake.Want returns. Nothing of a rejected chunk is stored. If the chunk
// completes a segment file whose checksum is wrong, that file is discarded and requested again.
func (in *Intake) Take(data []byte) error {
	if in.failed != nil {
		return in.failed
	}
	if in.at == len(in.pieces) {
		return &corrupt.Error{File: in.o.Dir, What: "bytes after the last piece", Want: 0, Got: len(data)}
	}
	if len(data) == 0 {
		return &corrupt.Error{File: in.name(), Offset: in.size, What: "bytes received for the piece", Want: "at least 1", Got: 0}
	}
	p := &in.pieces[in.at]
	was := *in
	back := func() { in.size, in.got, in.next, in.last = was.size, was.got, was.next, was.last }
	in.buf = in.buf[:0]
	if in.h == nil && in.sink == nil {
		in.buf = appendFileHeader(in.buf, in.owner, p.Base, in.before())
	}
	for rest := data; len(rest) > 0; {
		x, err := travelling(in.name(), in.size, rest)
		if err == nil {
			err = in.fits(&x)
		}
		if err != nil {
			back()
			return err
		}
		k := len(in.buf)
		in.buf = append(in.buf, rest[:x.size]...)
		framed.Seal(in.buf[k:], batchHeader, batchMagic, in.sum)
		in.take(&x, rest[:x.size])
		rest = rest[x.size:]
	}
	if in.size == p.Size && (in.got != p.Sum || in.next != p.End) {
		err := &corrupt.Error{File: in.name(), What: fmt.Sprintf("checksum of piece %d up to offset %d", p.Base, p.End), Want: p.Sum, Got: in.got}
		if in.next != p.End {
			err.What, err.Want, err.Got = fmt.Sprintf("end of piece %d", p.Base), p.End, in.next
		}
		back()
		in.Restart()
		return err
	}
	if err := in.write(was.size); err != nil {
		back()
		return fmt.Errorf("segment: intake %s: %w", in.name(), err)
	}
	if in.size == p.Size {
		return in.sync()
	}
	return nil
}

// write writes the buffered snapshot data to the current segment file, at the given byte offset. It
// first creates the file with its header if necessary. If an external database stores the messages,
// the data goes there instead.
func (in *Intake) write(from int64) error {
	if in.sink != nil {
		return in.pass()
	}
	if in.h != nil {
		_, err := in.h.WriteAt("transfer.chunk.write", in.buf, from)
		return err
	}
	h, err := in.o.FS.Create("transfer.chunk.create", in.name())
	if err != nil {
		return err
	}
	if _, err := h.WriteAt("transfer.chunk.write", in.buf, 0); err != nil {
		h.Close()
		return err
	}
	in.h = h
	return nil
}

// pass decodes the buffered batches of a snapshot download and appends them to the external
// database. It is used when a database, rather than segment files, stores the messages.
func (in *Intake) pass() error {
	for rest := in.buf; len(rest) > 0; {
		x, err := decodeBatch(in.name(), 0, rest, in.sum)
		if err == nil {
			err = in.sink.Append(x.op, x.base, x.ts, x.payloads(x.base))
		}
		if err != nil {
			return err
		}
		rest = rest[x.size:]
	}
	return nil
}

// sync fsyncs the segment file just received, and moves on to the snapshot's next file.
func (in *Intake) sync() error {
	if in.sink == nil && !in.defectSkipSync() {
		if err := in.h.Sync("transfer.chunk.sync"); err != nil {
			in.failed = fmt.Errorf("segment: intake %s: %w: %w", in.name(), ErrFailed, err)
			return in.failed
		}
	}
	in.begin(in.at + 1)
	return nil
}

// fits checks that batch x may follow the batches received so far.
func (in *Intake) fits(x *batch) error {
	p := &in.pieces[in.at]
	bad := func(off int64, what string, want, got any) error {
		return &corrupt.Error{File: in.name(), Offset: in.size + off, What: what, Want: want, Got: got}
	}
	switch {
	case x.base != in.next:
		return bad(24, "batch base", in.next, x.base)
	case x.count == 0:
		return bad(12, "batch count", "at least 1", x.count)
	case x.end() > p.End:
		return bad(24, "batch end", fmt.Sprintf("at most %d", p.End), x.end())
	case in.size+x.size > p.Size:
		return bad(4, "end of a batch in the file", fmt.Sprintf("at most %d", p.Size), in.size+x.size)
	case x.op <= in.last.op || x.op > in.o.Applied:
		return bad(16, "batch op", fmt.Sprintf("%d to %d", in.last.op+1, in.o.Applied), x.op)
	case x.ts < in.last.ts || x.ts > in.o.Timestamp:
		return bad(32, "batch timestamp", fmt.Sprintf("%d to %d", in.last.ts, in.o.Timestamp), x.ts)
	}
	return nil
}

// take advances the download's progress past batch x, whose encoding is b. It updates the size,
// checksum and end offset of the segment file that is being received.
func (in *Intake) take(x *batch, b []byte) {
	in.size += x.size
	in.got = addSum(in.got, b)
	in.next = x.end()
	in.last = batch{op: x.op, ts: x.ts}
}

// Close closes the current file.
func (in *Intake) Close() {
	if in.h != nil {
		in.h.Close()
		in.h = nil
	}
}

func (in *Intake) name() string { return (&Log{o: in.o}).name(in.pieces[in.at].Base) }
