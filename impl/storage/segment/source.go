package segment

import (
	"fmt"
	"hash/crc32"

	"purgelab/impl/storage/framed"
	"purgelab/model/op"
)

// Messages below the start offset are not sent. For the file that contains the start offset, the
// snapshot sends a piece that looks like a file which begins at that offset:
//
//	file    header │ batch │ batch  a b c │ batch │ batch
//	                         start ───┘
//	piece   header │ batch    c │ batch │ batch
//
// A batch that straddles the start is re-encoded with its remaining messages, op and timestamp.
// The piece's checksum is derived from the file's, so an indexed file is read only between two
// index points.

// Source describes a segment file, or part of one, that a snapshot sends, and says where its bytes
// lie on the sender's disk.
type Source struct {
	Piece
	file op.Offset // base offset of the segment file
	cut  int64     // file position of the batch that straddles the start offset, if any
	head int64     // size of that batch after re-encoding; 0 if there is none
	rest int64     // file position of the first batch that is sent unchanged
}

// source returns where the sender of a snapshot finds the bytes of p on its disk. p must be a whole
// segment file or a prefix of one.
func (p Piece) source() Source { return Source{Piece: p, file: p.Base, rest: fileHeader} }

// Travelling returns the part of each Source that is sent to a snapshot's receiver: the offset
// range, size and checksum of a segment file. It leaves out where the sender stores the data.
func Travelling(sources []Source) (out []Piece) {
	for i := range sources {
		out = append(out, sources[i].Piece)
	}
	return out
}

// Pieces returns the segment files, or parts of them, that make up the snapshot of a checkpoint.
// The snapshot begins at the given start offset. It ends at m, which records where the log ended at
// that checkpoint. Pieces returns false if m was taken during recovery, before that end was known.
func (l *Log) Pieces(start op.Offset, m Mark) ([]Source, bool, error) {
	if !m.known || start >= m.last.End {
		return nil, m.known, nil
	}
	var out []Source
	for _, f := range l.files {
		if f.base != m.last.Base && f.end <= start {
			continue
		}
		if err := l.learn(f); err != nil {
			return nil, true, fmt.Errorf("segment: piece from offset %d: %w", f.base, err)
		}
		p := f.piece()
		if f.base == m.last.Base {
			p = m.last
		}
		s, err := p.source(), error(nil)
		if f.base < start {
			if s, err = l.above(f, p, start); err != nil {
				return nil, true, fmt.Errorf("segment: piece from offset %d: %w", start, err)
			}
		}
		if out = append(out, s); f.base == m.last.Base {
			return out, true, nil
		}
	}
	panic(fmt.Sprintf("segment: the last file of the checkpoint, with base offset %d, is missing", m.last.Base))
}

// above cuts the deleted messages off the front of segment file f, so that a snapshot does not send
// them. p is the part of f that the snapshot covers. The result is the part of p that begins at the
// given start offset.
func (l *Log) above(f *file, p Piece, start op.Offset) (Source, error) {
	if err := l.indexed(f); err != nil {
		return Source{}, err
	}
	s := Source{Piece: p, file: f.base}
	s.Base = start
	from := f.before(start)
	at, sum := from.at, from.sum // position and checksum of the bytes skipped so far
	var head []byte
	err := l.scan(f, from, func(b *batch) bool {
		if b.base < start {
			if b.end() > start {
				s.cut, head = at, b.from(start)
			}
			sum = addSum(sum, b.bytes)
			at += b.size
		}
		return b.end() < start
	})
	s.head, s.rest = int64(len(head)), at
	s.Size = fileHeader + s.head + p.Size - at
	s.Sum = crc32.Update(0, framed.Castagnoli, head)
	s.Sum = joined(s.Sum, suffix(sum, p.Sum, p.Size-at), p.Size-at)
	return s, err
}

// from returns the batch without the messages below start, encoded as in a snapshot chunk.
func (b *batch) from(start op.Offset) []byte {
	x := appendBatch(nil, 0, b.op, start, b.ts, b.payloads(start))
	copy(x[8:], noSum[:])
	return x
}

// Sent is a message within a snapshot chunk.
type Sent struct {
	Op      op.Number // the op that appended the message
	Offset  op.Offset
	Payload op.Payload
}

// Messages decodes the messages of a snapshot chunk, for checkers that inspect transfers.
func Messages(chunk []byte) (out []Sent, err error) {
	for at := int64(0); at < int64(len(chunk)); {
		b, err := travelling("chunk", at, chunk[at:])
		if err != nil {
			return nil, err
		}
		for i, p := range b.payloads(b.base) {
			out = append(out, Sent{Op: b.op, Offset: b.base + op.Offset(i), Payload: p})
		}
		at += b.size
	}
	return out, nil
}

// joined returns the CRC of a concatenation, given the CRCs a and b of its parts and the length n
// of the second, like zlib's crc32_combine.
func joined(a, b uint32, n int64) uint32 { return times(power(n), a) ^ b }

// suffix returns the CRC of the last n bytes, given the CRCs of the bytes before them and of the
// whole.
func suffix(before, all uint32, n int64) uint32 { return times(power(n), before) ^ all }

// times multiplies two polynomials over GF(2), modulo the CRC-32C polynomial. The highest bit of
// each value holds the constant term.
func times(a, b uint32) (p uint32) {
	for bit := uint32(1) << 31; bit > 0; bit >>= 1 {
		if a&bit != 0 {
			p ^= b
		}
		odd := b & 1
		b >>= 1
		if odd != 0 {
			b ^= crc32.Castagnoli
		}
	}
	return p
}

// power returns x^(8n) modulo the CRC polynomial: the factor that shifts a CRC by n bytes.
func power(n int64) uint32 {
	p, x := uint32(1)<<31, uint32(1)<<23
	for ; n > 0; n >>= 1 {
		if n&1 != 0 {
			p = times(p, x)
		}
		x = times(x, x)
	}
	return p
}
