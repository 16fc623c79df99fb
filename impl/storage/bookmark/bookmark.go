// Package bookmark stores the bookmarks (consumer offsets) of one generation, as a log of changes
// and a table in memory.
//
// Invariants:
//   - The table reflects the last applied op. Frames of later ops that Open finds on disk take
//     effect when replay reaches them.
//   - Store and Delete are idempotent by op number. A delete writes a tombstone.
//   - Nothing is durable until a checkpoint has fsynced the file and its directory. The
//     checkpoint records the file's number and length, and Open fails if that much is not
//     intact. A torn tail above that length is truncated and reported; the journal restores it.
//   - A long log is compacted into a file with the next number: the table as of the checkpoint,
//     and then the later frames. The new file takes effect when the checkpoint record names it.
//
// The format of bookmarks-<number>.log, little endian:
//
//	+0   magic       u32   "PLK1"
//	+4   identity    20    cluster, partition, replica, incarnation
//	+24  generation  u32
//	+28  number      u32
//	+32  crc32c      u32   of bytes 0..31
//	+36  frames of 44 bytes:
//
//	+0   crc32c      u32   of the rest, seeded with bytes 4..31 of the file
//	+4   flags       u8    1: a tombstone; 2: part of the initial table
//	+5   kind        u8    of the owner
//	+6   zero        u16
//	+8   id          u32   of the owner
//	+12  sequence    u32   of the frame in the file, from 1
//	+16  op          u64
//	+24  incarnation u32
//	+28  generation  u32
//	+32  offset      i64   the last message processed
//	+40  zero        u32
package bookmark

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"purgelab/impl/defect"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

const (
	fileMagic  = 0x314b4c50 // "PLK1"
	fileHeader = 36
	frameSize  = 44

	tombstone = 1
	table     = 2
)

// ErrFailed means that an fsync failed; the log must be reopened.
var ErrFailed = fmt.Errorf("bookmark: unusable after an I/O error: %w", vfs.ErrUnsure)

// Entry is one bookmark and the op that set it.
type Entry struct {
	Key      op.Key
	Position op.Position
	Op       op.Number
}

// Options configures Open. Number and Length come from the checkpoint: the log file's number and
// its durable length. They are 1 and 0 before the first checkpoint.
type Options struct {
	FS         vfs.FS
	Dir        string
	Identity   record.Identity
	Generation op.Generation
	Number     uint32
	Length     int64
	Applied    op.Number
	// Slack is how many obsolete frames the log may hold, beyond one per bookmark, before it is
	// rewritten; 0 means DefaultSlack.
	Slack   int
	Defects defect.Set
}

// frame is one entry of the log file. It either sets or deletes a bookmark (a consumer offset).
type frame struct {
	Entry
	flags byte
}

// Log holds the bookmarks (consumer offsets) of one purge generation in memory, and persists their
// changes in an append-only file. It is not safe for concurrent use.
type Log struct {
	o     Options
	sum   uint32
	table []Entry // by key

	h       vfs.File // nil until the first frame
	number  uint32
	size    int64
	dirty   bool
	newName bool
	failed  error

	ahead  []frame // frames after the checkpoint that Open found and replay has not reached
	lastOp op.Number

	// During a rewrite, the frames written since the capture are kept for the new file.
	rewriting bool
	since     []frame
	buf       []byte
}

// LastOp returns the op number of the newest change in the bookmark log file. It returns 0 if the
// file has no change newer than the checkpoint.
func (l *Log) LastOp() op.Number { return l.lastOp }

// Get returns the position that bookmark k stores, and whether that bookmark exists.
func (l *Log) Get(k op.Key) (op.Position, bool) {
	if i, ok := l.find(k); ok {
		return l.table[i].Position, true
	}
	return op.Position{}, false
}

// All returns a copy of all bookmarks, sorted by key.
func (l *Log) All() []Entry { return slices.Clone(l.table) }

// Len returns the number of bookmarks.
func (l *Log) Len() int { return len(l.table) }

// NewNames reports whether a bookmark log file was created since the last fsync of its directory.
// If so, the caller must fsync the directory to make the file durable, and then call Named.
func (l *Log) NewNames() bool { return l.newName }

// Named records that the directory was fsynced, so that the names of new files are durable.
func (l *Log) Named() { l.newName = false }

// Store applies op n, which sets a bookmark.
func (l *Log) Store(n op.Number, k op.Key, p op.Position) error {
	if err := l.write(frame{Entry: Entry{Key: k, Position: p, Op: n}}); err != nil {
		return err
	}
	l.set(Entry{Key: k, Position: p, Op: n})
	return nil
}

// Delete applies op n, which removes a bookmark.
func (l *Log) Delete(n op.Number, k op.Key) error {
	if err := l.write(frame{Entry: Entry{Key: k, Op: n}, flags: tombstone}); err != nil {
		return err
	}
	l.unset(k)
	return nil
}

// Passed checks the bookmark log against the journal, and must be called after op n is applied.
// After a restart, journal replay must reproduce each bookmark change that the file holds beyond the
// checkpoint. Passed reports corruption if replay has reached such a change's op without doing so.
func (l *Log) Passed(n op.Number) error {
	if len(l.ahead) > 0 && l.ahead[0].Op <= n {
		return &corrupt.Error{File: l.name(l.number), What: "op of the next stored bookmark", Want: fmt.Sprintf("above %d, which wrote nothing", n), Got: l.ahead[0].Op}
	}
	return nil
}

// write appends the bookmark change f to the log file. Journal replay after a restart repeats changes
// that the file already holds; write only checks that those match, and does not append them again.
func (l *Log) write(f frame) error {
	if l.failed != nil {
		return l.failed
	}
	if len(l.ahead) > 0 {
		if l.ahead[0] != f {
			return &corrupt.Error{File: l.name(l.number), What: fmt.Sprintf("bookmark of op %d", f.Op), Want: f, Got: l.ahead[0]}
		}
		l.ahead = l.ahead[1:]
		l.keep(f)
		return nil
	}
	if l.h == nil {
		h, err := l.o.FS.Create("bookmark.create", l.name(l.number))
		if err != nil {
			return fmt.Errorf("bookmark: op %d: %w", f.Op, err)
		}
		l.newName = true
		l.buf = l.header(l.buf[:0], l.number)
		l.buf = l.encode(l.buf, f, 1)
		if _, err := h.WriteAt("bookmark.create.write", l.buf, 0); err != nil {
			h.Close()
			return fmt.Errorf("bookmark: op %d: %w", f.Op, err)
		}
		l.h, l.size = h, int64(len(l.buf))
	} else {
		l.buf = l.encode(l.buf[:0], f, l.frames()+1)
		if _, err := l.h.WriteAt("bookmark.append.write", l.buf, l.size); err != nil {
			return fmt.Errorf("bookmark: op %d: %w", f.Op, err)
		}
		l.size += frameSize
	}
	l.dirty, l.lastOp = true, f.Op
	l.keep(f)
	return nil
}

// keep saves f while the log file is being rewritten, so that the new file gets f too.
func (l *Log) keep(f frame) {
	if l.rewriting {
		l.since = append(l.since, f)
	}
}

// frames returns the number of frames (bookmark changes) in the current log file.
func (l *Log) frames() uint32 { return uint32((l.size - fileHeader) / frameSize) }

func (l *Log) find(k op.Key) (int, bool) {
	return slices.BinarySearchFunc(l.table, k, func(e Entry, k op.Key) int {
		switch {
		case e.Key == k:
			return 0
		case e.Key.Less(k):
			return -1
		}
		return 1
	})
}

func (l *Log) set(e Entry) {
	if i, ok := l.find(e.Key); ok {
		l.table[i] = e
	} else {
		l.table = slices.Insert(l.table, i, e)
	}
}

func (l *Log) unset(k op.Key) {
	if i, ok := l.find(k); ok {
		l.table = slices.Delete(l.table, i, i+1)
	}
}

// Close closes the file without an fsync.
func (l *Log) Close() {
	if l.h != nil {
		l.h.Close()
		l.h = nil
	}
}

func (l *Log) name(number uint32) string {
	return fmt.Sprintf("%s/bookmarks-%08d.log", l.o.Dir, number)
}

func (l *Log) header(b []byte, number uint32) []byte {
	at := len(b)
	b = binary.LittleEndian.AppendUint32(b, fileMagic)
	b = l.o.Identity.Append(b)
	b = binary.LittleEndian.AppendUint32(b, uint32(l.o.Generation))
	b = binary.LittleEndian.AppendUint32(b, number)
	return framed.SealHeader(b, at)
}

// frameSum returns the seed of the frames' checksums, which is derived from the file header.
func (l *Log) frameSum(number uint32) uint32 {
	return framed.Sum(l.header(nil, number)[4:32])
}

func (l *Log) encode(b []byte, f frame, seq uint32) []byte {
	at := len(b)
	b = append(b, 0, 0, 0, 0, f.flags, byte(f.Key.Kind), 0, 0)
	b = binary.LittleEndian.AppendUint32(b, f.Key.ID)
	b = binary.LittleEndian.AppendUint32(b, seq)
	b = binary.LittleEndian.AppendUint64(b, uint64(f.Op))
	b = binary.LittleEndian.AppendUint32(b, uint32(f.Position.Incarnation))
	b = binary.LittleEndian.AppendUint32(b, uint32(f.Position.Generation))
	b = binary.LittleEndian.AppendUint64(b, uint64(f.Position.Offset))
	b = append(b, 0, 0, 0, 0)
	binary.LittleEndian.PutUint32(b[at:], crc32.Update(l.sum, framed.Castagnoli, b[at+4:]))
	return b
}

// decode parses the frame at the start of b, which must have the sequence number seq.
func (l *Log) decode(at int64, b []byte, seq uint32) (frame, error) {
	bad := func(off int64, what string, want, got any) (frame, error) {
		return frame{}, &corrupt.Error{File: l.name(l.number), Offset: at + off, What: what, Want: want, Got: got}
	}
	if len(b) < frameSize {
		return bad(0, "bookmark frame size", frameSize, len(b))
	}
	stored := binary.LittleEndian.Uint32(b)
	if crc := crc32.Update(l.sum, framed.Castagnoli, b[4:frameSize]); crc != stored {
		return bad(0, "bookmark frame checksum", crc, stored)
	}
	if got := binary.LittleEndian.Uint32(b[12:]); got != seq {
		return bad(12, "bookmark frame sequence", seq, got)
	}
	return frame{
		flags: b[4],
		Entry: Entry{
			Key: op.Key{Kind: op.ConsumerKind(b[5]), ID: binary.LittleEndian.Uint32(b[8:])},
			Op:  op.Number(binary.LittleEndian.Uint64(b[16:])),
			Position: op.Position{
				Incarnation: op.Incarnation(binary.LittleEndian.Uint32(b[24:])),
				Generation:  op.Generation(binary.LittleEndian.Uint32(b[28:])),
				Offset:      op.Offset(binary.LittleEndian.Uint64(b[32:])),
			},
		},
	}, nil
}
