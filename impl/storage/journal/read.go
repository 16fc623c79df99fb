package journal

import (
	"encoding/binary"
	"fmt"
	"io"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/framed"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// Limits of the cache of recent entries. While one is exceeded, half of the cache is evicted.
const (
	cacheEntries = 2048
	cacheBytes   = 1 << 20
)

// cache adds an entry that was just appended to the in-memory cache of recent entries.
func (j *Journal) cache(e raftlog.Entry) {
	if n := len(j.tail); n > 0 {
		if e.Op <= j.tail[0].Op {
			j.drop(n)
		} else if keep := int(e.Op - j.tail[0].Op); keep < n {
			for _, d := range j.tail[keep:] {
				j.tailBytes -= len(d.Data)
			}
			clear(j.tail[keep:])
			j.tail = j.tail[:keep]
		}
	}
	j.tail = append(j.tail, e)
	j.tailBytes += len(e.Data)
	for len(j.tail) > cacheEntries || j.tailBytes > cacheBytes {
		j.drop(max(len(j.tail)/2, 1))
	}
}

// drop forgets the oldest k cached entries.
func (j *Journal) drop(k int) {
	for _, d := range j.tail[:k] {
		j.tailBytes -= len(d.Data)
	}
	n := copy(j.tail, j.tail[k:])
	clear(j.tail[n:])
	j.tail = j.tail[:n]
}

// Entries implements raftlog.Log. The size of an entry is that of its data and
// of its header in a frame. Callers must not change the data.
func (j *Journal) Entries(lo, hi op.Number, maxBytes int) ([]raftlog.Entry, error) {
	if lo < j.First() || hi > j.Last()+1 || lo >= hi {
		return nil, fmt.Errorf("journal: entries %d to %d: outside the stored range %d to %d", lo, hi, j.First(), j.Last()+1)
	}
	out := make([]raftlog.Entry, 0, min(hi-lo, 64))
	size := 0
	var c chunk
	take := func(e raftlog.Entry) bool {
		size += len(e.Data) + entryHeader
		if len(out) > 0 && size > maxBytes {
			return false
		}
		out = append(out, e)
		return true
	}
	for n := lo; n < hi && (n == lo || size+entryHeader <= maxBytes); {
		if len(j.tail) > 0 && n >= j.tail[0].Op {
			for ; n < hi; n++ {
				if !take(j.tail[n-j.tail[0].Op]) {
					return out, nil
				}
			}
			return out, nil
		}
		r := j.index[n-j.base-1]
		if r.entry != 0 {
			e, err := j.readEntry(&c, n, r)
			if err != nil {
				return nil, fmt.Errorf("journal: read op %d: %w", n, err)
			}
			if !take(e) {
				break
			}
			n++
			continue
		}
		f, err := j.readFrame(&c, r)
		if err != nil {
			return nil, fmt.Errorf("journal: read op %d: %w", n, err)
		}
		full, from := false, n
		f.entries(func(_ int, e raftlog.Entry) {
			// A frame may begin before n, and its end may have been overwritten.
			if full || e.Op != n || n >= hi || !j.same(n, r) || e.Term != j.index[n-j.base-1].term {
				return
			}
			if !take(e) {
				full = true
				return
			}
			n++
		})
		if full {
			break
		}
		if n == from { // the frame is intact, but does not hold op n
			return nil, &corrupt.Error{File: j.name(r.file), Offset: int64(r.at), What: fmt.Sprintf("op of term %d in the frame", r.term), Want: n, Got: f.first}
		}
	}
	return out, nil
}

// same reports whether op n was written to disk in the same frame as the entry at location r. A
// frame is a batch of entries that the journal writes together.
func (j *Journal) same(n op.Number, r ref) bool {
	s := j.index[n-j.base-1]
	return s.file == r.file && s.at == r.at
}

// chunk is a part of a file, read once for the frames that lie in it.
type chunk struct {
	file uint32
	name string
	at   int64
	b    []byte
}

const (
	// chunkBytes is the size of one disk read, unless the frame is longer.
	chunkBytes = 16 << 10
	// largeFrame is the size above which the entries of a frame are read one by one.
	largeFrame = 2 * chunkBytes
)

// from returns the chunk's bytes from the given file offset on.
func (c *chunk) from(file, at uint32) []byte {
	if off := int64(at) - c.at; c.file == file && off >= 0 && off < int64(len(c.b)) {
		return c.b[off:]
	}
	return nil
}

// readFrame reads and checks one frame. Its entries point into the chunk.
func (j *Journal) readFrame(c *chunk, r ref) (frame, error) {
	b, _, err := j.readItem(c, r.file, r.at, frameHeader, 4)
	if err != nil {
		return frame{}, err
	}
	return decodeFrame(c.name, int64(r.at), b, j.sum, j.o.Identity.Incarnation)
}

// readEntry reads and checks the entry of op n without the rest of its frame.
func (j *Journal) readEntry(c *chunk, n op.Number, r ref) (raftlog.Entry, error) {
	b, length, err := j.readItem(c, r.file, r.entry, entryHeader, 9)
	if err != nil {
		return raftlog.Entry{}, err
	}
	b = b[:min(length, int64(len(b)))]
	if sum := framed.Sum(b); sum != r.sum || len(b) < entryHeader {
		return raftlog.Entry{}, &corrupt.Error{File: c.name, Offset: int64(r.entry), What: "journal entry checksum", Want: r.sum, Got: sum}
	}
	return raftlog.Entry{Op: n, Term: r.term, Type: raftlog.EntryType(b[8]), Data: b[entryHeader:]}, nil
}

// readItem reads one length-prefixed item, a log entry or a frame of entries, from the given file
// and byte offset. It returns bytes that begin with the item, and the item's total length. The
// bytes are fewer than that if the file ends early. It reads into buffer c, at most twice.
//
// The last two parameters give the size of the item's header, and the position in that header of
// the field that holds the payload length.
func (j *Journal) readItem(c *chunk, file, at uint32, header, lengthAt int) (b []byte, length int64, err error) {
	for reads := 0; ; reads++ {
		if b = c.from(file, at); len(b) >= header {
			length = int64(header) + int64(binary.LittleEndian.Uint32(b[lengthAt:]))
		}
		if length > 0 && length <= int64(len(b)) || reads == 2 {
			return b, length, nil
		}
		if err := j.readChunk(c, file, at, max(chunkBytes, length)); err != nil {
			return nil, 0, err
		}
	}
}

// readChunk fills c with the part of a file that begins at byte offset at. It reads only the bytes
// that c does not hold yet.
func (j *Journal) readChunk(c *chunk, file, at uint32, size int64) error {
	h, err := j.handle(file)
	if err != nil {
		return err
	}
	end, err := h.Size()
	if err != nil {
		return err
	}
	b := make([]byte, max(0, min(size, end-int64(at))))
	have := copy(b, c.from(file, at))
	if c.file != file {
		c.file, c.name = file, j.name(file)
	}
	c.at, c.b = int64(at), b
	if n, err := h.ReadAt(b[have:], c.at+int64(have)); err != nil && !(err == io.EOF && have+n == len(b)) {
		return err
	}
	return nil
}

// handle returns the open journal file with the given number. Apart from the file being written,
// only the most recently used file stays open.
func (j *Journal) handle(number uint32) (vfs.File, error) {
	if number == j.number {
		return j.file, nil
	}
	if j.old != nil && j.oldNumber == number {
		return j.old, nil
	}
	f, err := j.o.FS.Open(j.name(number))
	if err != nil {
		return nil, err
	}
	if j.old != nil {
		j.old.Close()
	}
	j.old, j.oldNumber = f, number
	return f, nil
}
