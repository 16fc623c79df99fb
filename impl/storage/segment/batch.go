package segment

import (
	"encoding/binary"

	"purgelab/impl/storage/corrupt"
	"purgelab/model/op"
)

// Batch is an encoded batch of messages that is held outside a segment file. A database that stores
// the messages uses the same format as the files, so a snapshot has one format whichever storage
// engine sends or receives it.
type Batch struct{ b batch }

// NewBatch encodes the messages of op n. seed is the initial value of the checksum, and ties the
// batch to one log.
func NewBatch(seed uint32, n op.Number, base op.Offset, ts op.Timestamp, payloads []op.Payload) Batch {
	size := batchBytes(payloads)
	b := appendBatch(make([]byte, 0, size), seed, n, base, ts, payloads)
	return Batch{batch{op: n, base: base, ts: ts, count: len(payloads), size: int64(size), bytes: b, body: b[batchHeader:]}}
}

// DecodeBatch verifies and parses the output of Batch.Bytes. name identifies the data in the
// *corrupt.Error that is returned for invalid data.
func DecodeBatch(name string, seed uint32, data []byte) (Batch, error) {
	b, err := decodeBatch(name, 0, data, seed)
	if err == nil && b.size != int64(len(data)) {
		err = &corrupt.Error{File: name, What: "batch size", Want: b.size, Got: len(data)}
	}
	return Batch{b}, err
}

// Bytes returns the encoded batch.
func (b *Batch) Bytes() []byte { return b.b.bytes }

// Base returns the offset of the first message.
func (b *Batch) Base() op.Offset { return b.b.base }

// End returns the offset after the last message.
func (b *Batch) End() op.Offset { return b.b.end() }

// Timestamp returns the timestamp that all messages of the batch share.
func (b *Batch) Timestamp() op.Timestamp { return b.b.ts }

// Transferred encodes the batch for a snapshot transfer, omitting the messages below the given
// offset. The encoding is the one on disk, with the checksum field set to zero.
func (b *Batch) Transferred(from op.Offset) []byte {
	if from > b.b.base {
		return b.b.from(from)
	}
	data := append([]byte(nil), b.b.bytes...)
	copy(data[8:], noSum[:])
	return data
}

// EmptyPiece returns an empty Piece that begins at the given offset. A Piece describes consecutive
// message batches in a snapshot by their offset range, size and checksum.
func EmptyPiece(base op.Offset) Piece { return Piece{Base: base, End: base, Size: FirstByte} }

// Add extends p by one encoded message batch, given in its disk or its transfer format. A Piece
// describes consecutive batches in a snapshot, so Add only updates its end offset, size and checksum.
func (p *Piece) Add(data []byte) {
	p.End += op.Offset(leUint32(data[12:]))
	p.Size += int64(len(data))
	p.Sum = addSum(p.Sum, data)
}

// Page collects the consecutive records that one read returns, up to a maximum count and size.
type Page struct {
	// From is the offset of the first record.
	From op.Offset
	// The page is full with Max records, or once the payloads reach MaxBytes, unless that is 0.
	Max, MaxBytes int
	Records       []op.Record

	bytes int
}

// Next returns the offset at which the read continues: the one after the records that p has
// collected so far.
func (p *Page) Next() op.Offset { return p.From + op.Offset(len(p.Records)) }

// Full reports whether p, the result of a read, has reached its limit on records or bytes.
func (p *Page) Full() bool { return len(p.Records) >= p.Max || p.MaxBytes > 0 && p.bytes >= p.MaxBytes }

// Add appends records of batch b to p, the result of a read. It starts at offset p.Next() and stops
// when p reaches its size limit. b must begin at or below p.Next().
func (p *Page) Add(b *Batch) { p.add(&b.b) }

func (p *Page) add(b *batch) {
	if b.end() <= p.Next() {
		return
	}
	rest, skip := b.body, int(p.Next()-b.base)
	for i := 0; i < b.count && !p.Full(); i++ {
		n := binary.LittleEndian.Uint32(rest)
		if i >= skip {
			p.Records = append(p.Records, op.Record{Payload: op.Payload(rest[4 : 4+n]), Timestamp: b.ts})
			p.bytes += int(n)
		}
		rest = rest[4+n:]
	}
}
