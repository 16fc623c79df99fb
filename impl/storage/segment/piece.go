package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/framed"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// A snapshot's messages are sent as pieces, one per segment file, from the start offset on
// (source.go). On disk, a batch's checksum is seeded with the replica's identity. In transfer
// format that field is therefore zero: the sender verifies the batch, and the receiver computes
// its own checksum. Replicas with the same messages and file boundaries have the same pieces.

// Piece describes one segment file, or part of one, in a snapshot: its offset range, size and
// checksum. A snapshot's messages are transferred and verified piece by piece.
type Piece struct {
	_         struct{} `cbor:",toarray"`
	Base, End op.Offset
	Size      int64  // including the file header, which is not transferred
	Sum       uint32 // CRC-32C of the batches in transfer format
}

// FirstByte is the byte offset of the first batch in a segment file, just after the header. A
// snapshot transfer omits the header, so the download of each file starts at this offset.
const FirstByte = fileHeader

// scanBytes limits the bytes that a Reader holds while it looks for the beginning of a batch.
const scanBytes = 64 << 10

// Mark records where the segment files ended when a checkpoint was taken, so that a snapshot of that
// checkpoint can leave out later messages.
type Mark struct {
	known bool
	last  Piece // zero if there was no file
}

// Mark returns the current end of the segment files, to be saved with a checkpoint. During journal
// replay after a restart, the files can hold messages of ops that are not applied yet. Their end
// then does not match the checkpoint, so the returned Mark says that it is unknown.
func (l *Log) Mark() Mark {
	m := Mark{known: len(l.ahead) == 0}
	if k := len(l.files); k > 0 {
		m.last = l.files[k-1].piece()
	}
	return m
}

// Found returns the end of the segment files as of the last checkpoint before startup. Open
// determines it during recovery.
func (l *Log) Found() Mark { return l.found }

func (f *file) piece() Piece { return Piece{Base: f.base, End: f.end, Size: f.size, Sum: f.sum} }

// addSum extends sum, the running checksum of a segment file as a snapshot transfers it, by the
// encoded batch b.
func addSum(sum uint32, b []byte) uint32 {
	sum = crc32.Update(sum, framed.Castagnoli, b[:8])
	sum = crc32.Update(sum, framed.Castagnoli, noSum[:])
	return crc32.Update(sum, framed.Castagnoli, b[12:])
}

var noSum [4]byte

// Reader reads the segment files of one generation for a snapshot, independently of an open Log.
type Reader struct {
	o     Options
	owner owner
	sum   uint32
	name  string
	h     vfs.File
}

// NewReader returns a Reader for sending the segment files in o.Dir as part of a snapshot. It uses
// only the fields FS, Dir, Identity and Generation of o.
func NewReader(o Options) *Reader {
	own := owner{o.Identity, o.Generation}
	return &Reader{o: o, owner: own, sum: own.sum()}
}

// ErrGone means that the requested messages have been deleted.
var ErrGone = errors.New("segment: the messages were deleted")

// ErrNoBatch means that no batch begins at the requested byte of a piece. A receiver asks for such
// a byte when it resumes a download that began with another snapshot's messages.
var ErrNoBatch = errors.New("segment: no batch begins at the requested byte")

// Read returns the next chunk of a snapshot: whole batches of the segment file that s describes,
// from byte offset at, encoded for sending. It returns as many as fit in max bytes, but at least
// one, and the caller owns the result. start is the log's current start offset. If one of the
// messages is now below it, Read returns ErrGone. If at lies inside a batch, it returns ErrNoBatch.
func (r *Reader) Read(s Source, start op.Offset, at int64, max int) ([]byte, error) {
	gone := func(o op.Offset) error {
		return fmt.Errorf("%w: read of piece %d from offset %d: the start offset is %d", ErrGone, s.Base, o, start)
	}
	if s.End <= start {
		return nil, gone(s.Base)
	}
	b, err := r.read(s, at, max)
	if err != nil {
		return nil, err
	}
	if o := op.Offset(binary.LittleEndian.Uint64(b[24:])); o < start {
		return nil, gone(o)
	}
	return b, nil
}

func (r *Reader) read(s Source, at int64, max int) ([]byte, error) {
	noBatch := func() error { return fmt.Errorf("%w: byte %d of piece %d", ErrNoBatch, at, s.Base) }
	rest := fileHeader + s.head
	if at < fileHeader || at >= s.Size || at > fileHeader && at < rest {
		return nil, noBatch()
	}
	if err := r.open(s.file); err != nil {
		return nil, err
	}
	if at < rest {
		return r.head(&s)
	}
	from, end := s.rest+at-rest, s.rest+s.Size-rest
	b, err := r.batches(from, end, max)
	if !errors.Is(err, corrupt.ErrCorrupt) {
		return b, err
	}
	// The receiver chose the position, so the file is corrupt only if a batch should begin there.
	switch next, scanErr := r.batchFrom(from, s.rest, end); {
	case scanErr != nil:
		return nil, scanErr
	case next != from:
		return nil, noBatch()
	}
	return nil, err
}

// batchFrom returns the position of the first batch that begins at or after byte at, or end if there
// is none. It verifies the batches before it, which fill the file from byte first on.
func (r *Reader) batchFrom(at, first, end int64) (int64, error) {
	next := first
	for next < at {
		b, err := r.batches(next, end, int(min(at-next, scanBytes)))
		if err != nil {
			return 0, err
		}
		next += int64(len(b))
	}
	return next, nil
}

// head returns the first batch that a snapshot sends from segment file s, when the log's start offset
// falls inside that batch. It re-encodes the batch without the deleted messages below that offset.
func (r *Reader) head(s *Source) ([]byte, error) {
	b, err := r.some(s.cut, s.rest, 0)
	if err != nil {
		return nil, err
	}
	x, err := decodeBatch(r.name, s.cut, b, r.sum)
	if err != nil {
		return nil, err
	}
	if x.base >= s.Base || x.end() <= s.Base || s.cut+x.size != s.rest {
		return nil, &corrupt.Error{File: r.name, Offset: s.cut + 24, What: "batch base", Want: fmt.Sprintf("a batch that begins below offset %d and contains it", s.Base), Got: x.base}
	}
	return x.from(s.Base), nil
}

// some reads the beginning of the byte range [at, end) of the current segment file: at most max
// bytes, or the whole first batch if that is longer.
func (r *Reader) some(at, end int64, max int) ([]byte, error) {
	b, err := r.bytes(at, int(min(int64(max), end-at)))
	if err == nil && len(b) < batchHeader {
		b, err = r.bytes(at, int(min(batchHeader, end-at)))
	}
	if err == nil && len(b) >= batchHeader && batchHeader+int64(leUint32(b[4:])) > int64(len(b)) {
		// The first batch is longer than max. If its length field is corrupt, decoding detects that.
		b, err = r.bytes(at, int(min(batchHeader+int64(leUint32(b[4:])), end-at)))
	}
	return b, err
}

// batches returns whole batches from the byte range [at, end) of the file, about max bytes of
// them.
func (r *Reader) batches(at, end int64, max int) ([]byte, error) {
	b, err := r.some(at, end, max)
	if err != nil {
		return nil, err
	}
	n := 0
	for n < len(b) {
		x, err := decodeBatch(r.name, at+int64(n), b[n:], r.sum)
		if err != nil {
			if n > 0 {
				break // the batch is cut off by max, or is corrupt, which the next read reports
			}
			return nil, err
		}
		copy(b[n+8:], noSum[:])
		n += int(x.size)
	}
	return b[:n], nil
}

func (r *Reader) open(base op.Offset) error {
	name := (&Log{o: r.o}).name(base)
	if r.h != nil && r.name == name {
		return nil
	}
	r.Close()
	h, err := r.o.FS.Open(name)
	if err != nil {
		return fmt.Errorf("segment: read piece %d: %w", base, err)
	}
	r.h, r.name = h, name
	head, err := r.bytes(0, fileHeader)
	if err == nil {
		_, _, err = decodeFileHeader(name, head, r.owner, base)
	}
	if err != nil {
		r.Close()
	}
	return err
}

func (r *Reader) bytes(at int64, n int) ([]byte, error) {
	b := make([]byte, n)
	if got, err := r.h.ReadAt(b, at); got < n {
		if err == io.EOF {
			return nil, &corrupt.Error{File: r.name, Offset: at, What: "piece size", Want: n, Got: got}
		}
		return nil, fmt.Errorf("segment: read %s: %w", r.name, err)
	}
	return b, nil
}

// Close closes the current file.
func (r *Reader) Close() {
	if r.h != nil {
		r.h.Close()
		r.h = nil
	}
}

// travelling parses the first message batch in b, which was received in a snapshot transfer and so
// has a zero checksum field. The file name and byte offset are used only in error messages.
func travelling(file string, at int64, b []byte) (batch, error) {
	bad := func(off int64, what string, want, got any) (batch, error) {
		return batch{}, &corrupt.Error{File: file, Offset: at + off, What: what, Want: want, Got: got}
	}
	switch {
	case len(b) < batchHeader:
		return bad(0, "header size of a transferred batch", batchHeader, len(b))
	case leUint32(b) != batchMagic:
		return bad(0, "magic of a transferred batch", uint32(batchMagic), leUint32(b))
	case leUint32(b[8:]) != 0:
		return bad(8, "checksum of a transferred batch", 0, leUint32(b[8:]))
	}
	if length := int64(binary.LittleEndian.Uint32(b[4:])); length > int64(len(b)-batchHeader) {
		return bad(4, "length of a transferred batch", fmt.Sprintf("at most %d", len(b)-batchHeader), length)
	} else if x, err := parseBatch(file, at, b[:batchHeader+length]); err != nil {
		return batch{}, err
	} else {
		return x, nil
	}
}
