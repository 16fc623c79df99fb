package codec

import (
	"encoding/binary"
	"math"

	"purgelab/model/op"
)

// This file avoids reflection where it would dominate: every replica decodes every request,
// and every checkpoint encodes the replies of the active sessions. The bytes are those of
// Encode; tests compare the two on random values of every field.

// Major types and simple values of CBOR (RFC 8949).
const (
	majorUint  = 0 << 5
	majorNeg   = 1 << 5
	majorText  = 3 << 5
	majorArray = 4 << 5
	majorMap   = 5 << 5
	majorMask  = 7 << 5
	valueTrue  = 0xf5
)

func appendHead(b []byte, major byte, n uint64) []byte {
	switch {
	case n < 24:
		return append(b, major|byte(n))
	case n <= math.MaxUint8:
		return append(b, major|24, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(b, major|25), uint16(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(b, major|26), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(b, major|27), n)
}

// AppendArray appends the head of an array. The caller appends its n elements.
func AppendArray(b []byte, n int) []byte { return appendHead(b, majorArray, uint64(n)) }

// AppendUint appends an unsigned integer.
func AppendUint(b []byte, n uint64) []byte { return appendHead(b, majorUint, n) }

// AppendInt appends a signed integer.
func AppendInt(b []byte, n int64) []byte {
	if n < 0 {
		return appendHead(b, majorNeg, uint64(^n))
	}
	return AppendUint(b, uint64(n))
}

// fields builds a CBOR map with small integer keys, to encode a struct. It omits zero values.
type fields struct {
	b    []byte
	head int // index in b of the map's first byte, which holds the field count (below 24)
}

func beginFields(b []byte) fields { return fields{append(b, majorMap), len(b)} }

// key adds the key k to the CBOR map, and returns the encoding so far. The caller appends the value.
func (f *fields) key(k byte) []byte {
	f.b[f.head]++
	return append(f.b, k)
}

func (f *fields) uint(k byte, n uint64) {
	if n != 0 {
		f.b = AppendUint(f.key(k), n)
	}
}

func (f *fields) int(k byte, n int64) {
	if n != 0 {
		f.b = AppendInt(f.key(k), n)
	}
}

func (f *fields) bool(k byte, v bool) {
	if v {
		f.b = append(f.key(k), valueTrue)
	}
}

func (f *fields) position(k byte, p *op.Position) {
	b := AppendUint(append(f.key(k), majorMap|3, 1), uint64(p.Incarnation))
	b = AppendUint(append(b, 2), uint64(p.Generation))
	f.b = AppendInt(append(b, 3), int64(p.Offset))
}

// AppendRequest appends the bytes that Encode returns for r.
func AppendRequest(b []byte, r *op.Request) []byte {
	f := beginFields(b)
	f.uint(1, uint64(r.Kind))
	f.uint(2, uint64(r.Partition))
	f.uint(3, uint64(r.Session))
	f.uint(4, uint64(r.Sequence))
	if len(r.Payloads) > 0 {
		f.b = AppendArray(f.key(5), len(r.Payloads))
		for _, p := range r.Payloads {
			f.b = append(appendHead(f.b, majorText, uint64(len(p))), p...)
		}
	}
	f.b = AppendUint(append(f.key(6), majorMap|2, 1), uint64(r.Key.Kind))
	f.b = AppendUint(append(f.b, 2), uint64(r.Key.ID))
	f.position(7, &r.At)
	f.bool(8, r.Bare)
	f.uint(9, uint64(r.Strategy))
	f.uint(10, uint64(r.Reset))
	f.uint(11, uint64(r.Max))
	f.bool(12, r.AutoCommit)
	f.uint(13, uint64(r.Which))
	f.int(14, int64(r.Timestamp))
	f.uint(15, uint64(r.Intent))
	if r.Expected != nil {
		f.position(16, r.Expected)
	}
	f.uint(17, uint64(r.Incarnation))
	f.uint(18, uint64(r.MayLose))
	if r.Batch != nil {
		f.b = append(f.key(19), Encode(r.Batch)...)
	}
	f.uint(20, uint64(r.MaxBytes))
	f.uint(21, r.Original)
	return f.b
}

// AppendReply appends the bytes that Encode returns for r.
func AppendReply(b []byte, r *op.Reply) []byte { return AppendSavedReply(b, r, 0) }

// SavedReply is a reply that a session keeps, with the fingerprint of its request. The two share one CBOR
// map, so a release without fingerprints reads it as a reply.
type SavedReply struct {
	op.Reply
	Request uint64 `cbor:"23,keyasint,omitempty"`
}

// AppendSavedReply appends the bytes that Encode returns for a SavedReply.
func AppendSavedReply(b []byte, r *op.Reply, request uint64) []byte {
	f := beginFields(b)
	f.uint(1, uint64(r.Code))
	f.position(2, &r.Position)
	f.bool(3, r.Found)
	f.int(4, int64(r.Timestamp))
	if len(r.Records) > 0 {
		f.b = append(f.key(5), Encode(r.Records)...)
	}
	f.uint(6, uint64(r.Count))
	f.int(7, int64(r.Start))
	f.int(8, int64(r.End))
	f.uint(9, uint64(r.Session))
	f.position(10, &r.Agreed)
	f.uint(23, request)
	return f.b
}

// Reader is a fast-path CBOR decoder that accepts only the exact encoding that this package's Append
// functions write. Its methods return no errors. The caller checks Reader.Done at the end; if that
// is false, it discards the result and uses the general decoder, Decode.
type Reader struct {
	rest   []byte
	failed bool
}

// NewReader returns a Reader of b.
func NewReader(b []byte) Reader { return Reader{rest: b} }

// Done reports whether all input was read without a failure.
func (d *Reader) Done() bool { return !d.failed && len(d.rest) == 0 }

func (d *Reader) fail() uint64 {
	d.rest, d.failed = nil, true
	return 0
}

// head reads the header of a CBOR item and returns the number in it, which is the item's value or
// length. The Reader fails if the item has another major type or the number exceeds limit.
func (d *Reader) head(major byte, limit uint64) uint64 {
	if len(d.rest) == 0 || d.rest[0]&majorMask != major {
		return d.fail()
	}
	n, rest := uint64(d.rest[0]&^majorMask), d.rest[1:]
	if n >= 24 {
		size := 1 << (n - 24)
		if size > 8 || size > len(rest) {
			return d.fail()
		}
		n = 0
		for _, c := range rest[:size] {
			n = n<<8 | uint64(c)
		}
		rest = rest[size:]
	}
	if n > limit {
		return d.fail()
	}
	d.rest = rest
	return n
}

// expect consumes the next byte if it is c. Otherwise it marks the Reader as failed and returns false.
func (d *Reader) expect(c byte) bool {
	if len(d.rest) == 0 || d.rest[0] != c {
		d.fail()
		return false
	}
	d.rest = d.rest[1:]
	return true
}

// Array consumes a CBOR array header. It marks the Reader as failed unless the array has n elements.
func (d *Reader) Array(n int) {
	if d.head(majorArray, math.MaxInt32) != uint64(n) {
		d.fail()
	}
}

// Uint reads an unsigned integer.
func (d *Reader) Uint() uint64 { return d.head(majorUint, math.MaxUint64) }

// Int reads a signed integer.
func (d *Reader) Int() int64 {
	if len(d.rest) > 0 && d.rest[0]&majorMask == majorNeg {
		return ^int64(d.head(majorNeg, math.MaxInt64))
	}
	return int64(d.head(majorUint, math.MaxInt64))
}

func readUint[T ~uint8 | ~uint32 | ~uint64](d *Reader, v *T) {
	*v = T(d.head(majorUint, uint64(^T(0))))
}

func (d *Reader) position(p *op.Position) {
	d.expect(majorMap | 3)
	d.expect(1)
	readUint(d, &p.Incarnation)
	d.expect(2)
	readUint(d, &p.Generation)
	d.expect(3)
	p.Offset = op.Offset(d.Int())
}

func (d *Reader) payloads() []op.Payload {
	list := make([]op.Payload, d.head(majorArray, uint64(len(d.rest))))
	for i := range list {
		n := d.head(majorText, math.MaxUint64)
		if n > uint64(len(d.rest)) {
			n = d.fail()
		}
		list[i], d.rest = op.Payload(d.rest[:n]), d.rest[n:]
	}
	return list
}

// Request reads a request into r, which must be zero.
func (d *Reader) Request(r *op.Request) {
	var previous uint64
	for range d.head(majorMap, 23) {
		key := d.Uint()
		if key <= previous {
			d.fail()
			return
		}
		previous = key
		switch key {
		case 1:
			readUint(d, &r.Kind)
		case 2:
			readUint(d, &r.Partition)
		case 3:
			readUint(d, &r.Session)
		case 4:
			readUint(d, &r.Sequence)
		case 5:
			r.Payloads = d.payloads()
		case 6:
			d.expect(majorMap | 2)
			d.expect(1)
			readUint(d, &r.Key.Kind)
			d.expect(2)
			readUint(d, &r.Key.ID)
		case 7:
			d.position(&r.At)
		case 8:
			r.Bare = d.expect(valueTrue)
		case 9:
			readUint(d, &r.Strategy)
		case 10:
			readUint(d, &r.Reset)
		case 11:
			readUint(d, &r.Max)
		case 12:
			r.AutoCommit = d.expect(valueTrue)
		case 13:
			readUint(d, &r.Which)
		case 14:
			r.Timestamp = op.Timestamp(d.Int())
		case 15:
			readUint(d, &r.Intent)
		case 16:
			r.Expected = new(op.Position)
			d.position(r.Expected)
		case 17:
			readUint(d, &r.Incarnation)
		case 18:
			readUint(d, &r.MayLose)
		case 19:
			var err error
			if d.rest, err = decMode.UnmarshalFirst(d.rest, &r.Batch); err != nil {
				d.fail()
			}
		case 20:
			readUint(d, &r.MaxBytes)
		case 21:
			readUint(d, &r.Original)
		default:
			d.fail()
		}
	}
}
