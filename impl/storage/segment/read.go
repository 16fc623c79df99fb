package segment

import (
	"encoding/binary"
	"fmt"
	"io"
	"sort"

	"purgelab/impl/storage/corrupt"
	"purgelab/model/op"
)

func leUint32(b []byte) uint32 { return binary.LittleEndian.Uint32(b) }

// readAhead is the minimum number of bytes that a scan reads from a file at a time.
const readAhead = 2048

// Read returns at most max records, with offsets in [from, limit).
func (l *Log) Read(from, limit op.Offset, max int) ([]op.Record, error) {
	return l.ReadBytes(from, limit, max, 0)
}

// ReadBytes is like Read, but stops after the record that brings the total payload size to maxBytes
// or more. A maxBytes of 0 means no limit.
func (l *Log) ReadBytes(from, limit op.Offset, max, maxBytes int) ([]op.Record, error) {
	if int64(max) > int64(limit-from) {
		max = int(limit - from)
	}
	if max <= 0 {
		return nil, nil
	}
	page := Page{From: from, Max: max, MaxBytes: maxBytes, Records: make([]op.Record, 0, min(max, 1024))}
	for i := l.search(from); i >= 0 && i < len(l.files) && !page.Full(); i++ {
		f := l.files[i]
		err := l.indexed(f)
		if err == nil {
			err = l.scan(f, f.before(page.Next()), func(b *batch) bool {
				page.add(b)
				return !page.Full()
			})
		}
		if err != nil {
			return nil, fmt.Errorf("segment: read offset %d: %w", from, err)
		}
	}
	if !page.Full() {
		return nil, fmt.Errorf("segment: read offset %d: expected %d records, found %d", from, max, len(page.Records))
	}
	return page.Records, nil
}

// FirstAt finds the first record with a timestamp of at least ts, among those
// from start up to limit.
func (l *Log) FirstAt(ts op.Timestamp, start, limit op.Offset) (op.Offset, op.Timestamp, bool, error) {
	for i := max(l.search(start), 0); i < len(l.files); i++ {
		f := l.files[i]
		if f.base >= limit {
			break
		}
		if f.end <= start {
			continue
		}
		err := l.learn(f)
		if err == nil && f.ts < ts {
			continue
		}
		if err == nil {
			err = l.indexed(f)
		}
		if err != nil {
			return 0, 0, false, fmt.Errorf("segment: look up timestamp %d: %w", ts, err)
		}
		var at op.Offset
		var got op.Timestamp
		found := false
		err = l.scan(f, f.beforeTime(ts), func(b *batch) bool {
			if b.base >= limit {
				return false
			}
			if b.ts >= ts && b.end() > start {
				at, got, found = max(b.base, start), b.ts, true
			}
			return !found
		})
		if err != nil || found {
			return at, got, found, err
		}
	}
	return 0, 0, false, nil
}

// BatchAt returns the bounds of the stored batch that holds an offset; false if
// there is none.
func (l *Log) BatchAt(o op.Offset) (base, end op.Offset, ok bool) {
	i := l.search(o)
	if i < 0 || o >= l.files[i].end {
		return 0, 0, false
	}
	err := l.indexed(l.files[i])
	if err != nil {
		return 0, 0, false
	}
	err = l.scan(l.files[i], l.files[i].before(o), func(b *batch) bool {
		base, end, ok = b.base, b.end(), b.end() > o
		return !ok
	})
	return base, end, ok && err == nil
}

// before returns the index point at which to start scanning for an offset in this file.
func (f *file) before(o op.Offset) point {
	i := sort.Search(len(f.index), func(i int) bool { return f.index[i].offset > o })
	return f.index[i-1]
}

// beforeTime returns the index entry at which to start scanning for timestamp ts: the last entry
// whose batch is older than ts. An entry with exactly ts would not do, because the index is sparse
// and an earlier batch may have the same timestamp.
func (f *file) beforeTime(ts op.Timestamp) point {
	i := sort.Search(len(f.index), func(i int) bool { return f.index[i].ts >= ts })
	return f.index[max(i-1, 0)]
}

// decode verifies and parses the batch at the start of b. file and at locate the batch in errors.
func (l *Log) decode(file string, at int64, b []byte) (batch, error) {
	return decodeBatch(file, at, l.defectRepairChecksum(b), l.sum)
}

// scan reads the batches of segment file f in order, starting at the given position, and verifies
// each. It passes them to yield until yield returns false or the file ends. A batch and its
// payloads are valid only during that call.
func (l *Log) scan(f *file, from point, yield func(*batch) bool) error {
	if err := l.hold(f); err != nil {
		return err
	}
	at, next := from.at, from.offset
	var b batch
	var buf []byte // buffered file contents, starting at byte offset at
	for at < f.size {
		need := batchHeader
		if len(buf) >= batchHeader {
			need += int(min(int64(leUint32(buf[4:])), f.size-at-batchHeader))
		}
		if len(buf) < need && int64(len(buf)) < f.size-at {
			more := make([]byte, min(int64(max(need, readAhead, f.stride)), f.size-at))
			have := copy(more, buf)
			n, err := f.h.ReadAt(more[have:], at+int64(have))
			switch {
			case n == len(more)-have:
			case err == io.EOF:
				return &corrupt.Error{File: f.name, Offset: at + int64(have), What: "file size", Want: f.size, Got: at + int64(have+n)}
			default:
				return fmt.Errorf("%s: %w", f.name, err)
			}
			buf = more
			continue
		}
		var err error
		if b, err = l.decode(f.name, at, buf); err != nil {
			return err
		}
		if b.base != next {
			return &corrupt.Error{File: f.name, Offset: at + 24, What: "batch base", Want: next, Got: b.base}
		}
		next = b.end()
		if !yield(&b) {
			return nil
		}
		at += b.size
		buf = buf[b.size:]
	}
	return nil
}
