// Package segment stores the messages of one generation as a log of batches, in segment files
// that are named after their first offset.
//
// Invariants:
//   - Each batch begins where the previous one ended, with a higher op number and no lower
//     timestamp.
//   - Append is idempotent by op number. A batch that Open found on disk is compared, not
//     written again.
//   - Nothing is durable until a checkpoint has fsynced the files and their directory.
//     Everything up to the checkpoint's end must be intact. A torn tail above it is truncated
//     and reported; the journal restores it.
//   - Open reads the last file and those that no checkpoint covers. Of the older files it opens
//     only the first, whose number shows whether any is missing.
//   - No unverified message is returned. The first read from an older file verifies all of it
//     against the summary in the next file's header. Check verifies all older files, a part per
//     call.
//   - Reads go to disk through a sparse index, with a point every IndexEvery bytes and at most
//     fullPoints for a full file. Nothing else is kept in memory, and only a few files are open.
//
// A file seg-<base offset>.log, little endian:
//
//	+0   magic       u32   "PLS3"
//	+4   identity    20    cluster, partition, replica, incarnation
//	+24  generation  u32
//	+28  base        i64   offset of the first message
//	+36  before      8     base of the file before this one, i64
//	+44  size        5     of that file
//	+49  number      3     of this file: one more than that of the file before, modulo
//	                       2^24
//	+52  before      20    of the file before: crc32c u32 of its batches as a snapshot sends them,
//	                       op u64 and timestamp i64 of its last batch; all of it is zero
//	                       if there was none
//	+72  crc32c      u32   of bytes 0..71
//	+76  batches
//
// A batch is the messages of one op:
//
//	+0   magic       u32   "PLBT"
//	+4   length      u32   of what follows the header
//	+8   crc32c      u32   of bytes 0..7 and 12.. to the end, begun with the
//	                       checksum of identity and generation
//	+12  count       u32   of messages
//	+16  op          u64
//	+24  base        i64   offset of the first
//	+32  timestamp   i64   of all
//	+40  count ×     length u32, payload
//
// A header describes the previous file and not its own, so closing a file takes no extra write or
// fsync that a crash could interrupt.
//
// Advancing the start leaves deleted batches in place until their whole file can be reclaimed.
// They are never sent to another replica. The layout resembles Kafka's, but the index is rebuilt
// and not stored.
package segment

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"

	"purgelab/impl/defect"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// Default values for the fields of Options.
const (
	DefaultSegmentBytes = 1 << 20
	DefaultIndexEvery   = 1024
)

// ErrFailed means that an I/O error left the file in an unknown state; the log must be reopened.
var ErrFailed = fmt.Errorf("segment: unusable after an I/O error: %w", vfs.ErrUnsure)

// Options configures Open.
type Options struct {
	FS         vfs.FS
	Dir        string
	Identity   record.Identity
	Generation op.Generation
	// SegmentBytes is the size at which files roll, and IndexEvery the number of bytes between
	// index points; 0 selects the default.
	SegmentBytes, IndexEvery int

	// Start, End and Applied come from the checkpoint. The messages in [Start, End) are durable,
	// and the first append after op Applied begins at End.
	Start, End op.Offset
	Applied    op.Number
	Timestamp  op.Timestamp // of the last message below End
	// Floor, if not 0, is the op of the last purge. A batch of an earlier op is corruption.
	Floor op.Number
	// RemoveLast lets Reclaim remove the last file too, and enables Emptied.
	RemoveLast bool
	Defects    defect.Set
}

// point is an entry of a segment's sparse index: it maps a batch's first offset to its byte position
// (at) in the file. sum is the checksum of the file's earlier batches, as a snapshot encodes them.
type point struct {
	offset op.Offset
	ts     op.Timestamp
	at     int64
	sum    uint32
}

// file describes one segment file of the log.
type file struct {
	name      string
	base, end op.Offset
	number    uint32
	trusted   bool         // Open skipped the file; number and the fields below, except h, are unset
	ts        op.Timestamp // of the last batch
	op        op.Number    // of the last batch
	h         vfs.File     // nil: not open
	size      int64
	index     []point // empty: not read yet
	stride    int     // bytes between two points of a thinned index, or 0
	sum       uint32  // checksum of the batches in transfer format; see piece.go
	dirty     bool    // has bytes that were not synced
}

// ahead describes a batch that was written after the last checkpoint, and that Open found on disk.
// Recovery re-applies the ops after the checkpoint, and has not yet re-applied this batch's op.
type ahead struct {
	op   op.Number
	file string
	at   int64
	end  op.Offset
	crc  uint32
}

// Log is the messages of one generation. It is not safe for concurrent use.
type Log struct {
	o     Options
	owner owner
	sum   uint32

	files   []*file     // readable, by base; the last is written to
	below   []op.Offset // bases of files wholly below the start, which await removal
	unread  []*file     // skipped by Open and not yet verified by Check, by base
	check   *checking   // progress of verifying unread[0]; nil if not begun
	ahead   []ahead     // batches that journal replay has not reached, by op
	end     op.Offset
	needed  op.Offset // Open requires the messages up to this offset; 0 if it requires none
	found   Mark      // where the files ended at the checkpoint that Open was given
	lastOp  op.Number
	ts      op.Timestamp
	newName bool // a name in the directory may not be durable
	failed  error
	buf     []byte
	spare   framed.Spare

	emptiedAt op.Offset // with RemoveLast, the batch at this offset begins a new file

	rollFailed bool // a file that begins at end may exist, although it is not among files
}

// LastOp returns the highest op number among the batches on disk that are newer than the checkpoint,
// or 0 if there are none.
func (l *Log) LastOp() op.Number { return l.lastOp }

// NewNames reports whether a file was created since the directory was last fsynced.
func (l *Log) NewNames() bool { return l.newName }

// Named records that the directory was fsynced, so that the names of new files are durable.
func (l *Log) Named() { l.newName = false }

// Append stores the messages of op n at offset base, which must be the log's end offset before that
// op. After an error the log is unchanged.
func (l *Log) Append(n op.Number, base op.Offset, ts op.Timestamp, payloads []op.Payload) error {
	if l.failed != nil {
		return l.failed
	}
	l.buf = appendBatch(l.spare.Reserve(l.buf, fileHeader+batchBytes(payloads)), l.sum, n, base, ts, payloads)
	defer func() { l.buf = l.spare.Trim(l.buf) }()
	if n <= l.lastOp {
		return l.match(n)
	}
	if base != l.end || ts < l.ts || len(payloads) == 0 {
		return fmt.Errorf("segment: cannot append op %d (%d messages, offset %d, timestamp %d) to a log with end offset %d and last timestamp %d", n, len(payloads), base, ts, l.end, l.ts)
	}
	var f *file
	if k := len(l.files); k > 0 {
		f = l.files[k-1]
	}
	if f == nil || f.size > fileHeader && l.endsBefore(f, base) {
		return l.begin(n, base, ts, payloads)
	}
	if _, err := f.h.WriteAt("segment.append.write", l.buf, f.size); err != nil {
		err = fmt.Errorf("segment: append op %d: %w", n, err)
		// Remove the partial write: only the last file may have bytes after its last batch.
		if e := f.h.Truncate("segment.append.undo", f.size); e != nil {
			l.failed = fmt.Errorf("%w: %w", ErrFailed, err)
		}
		return err
	}
	l.stored(f, n, ts, len(payloads), l.buf)
	return nil
}

// endsBefore reports whether the last file f ends before the batch in l.buf, whose first offset is base.
func (l *Log) endsBefore(f *file, base op.Offset) bool {
	return f.size+int64(len(l.buf)) > int64(l.o.SegmentBytes) || l.o.RemoveLast && base == l.emptiedAt
}

// begin stores a batch in a new file.
func (l *Log) begin(n op.Number, base op.Offset, ts op.Timestamp, payloads []op.Payload) error {
	f := &file{name: l.name(base), base: base, end: base, size: fileHeader}
	l.rollFailed = true
	h, err := l.o.FS.Create("segment.roll.create", f.name)
	if err != nil {
		return fmt.Errorf("segment: begin %s: %w", f.name, err)
	}
	l.newName = true
	// The new file replaces one that held no batch and awaited removal.
	l.below = slices.DeleteFunc(l.below, func(b op.Offset) bool { return b == base })
	var before summary
	if k := len(l.files); k > 0 {
		before = l.files[k-1].summary()
	}
	f.number = before.next()
	l.buf = appendFileHeader(l.buf[:0], l.owner, base, before)
	l.buf = appendBatch(l.buf, l.sum, n, base, ts, payloads)
	if _, err := h.WriteAt("segment.roll.write", l.buf, 0); err != nil {
		h.Close()
		return fmt.Errorf("segment: begin %s: %w", f.name, err)
	}
	if k := len(l.files); k > 0 {
		l.files[k-1].thin()
	}
	f.h = h
	l.files = append(l.files, f)
	l.stored(f, n, ts, len(payloads), l.buf[fileHeader:])
	return nil
}

// Replaying reports whether Open has found batches whose ops have not been applied again.
func (l *Log) Replaying() bool { return len(l.ahead) > 0 }

// SkipTo continues the log at a later end offset, without storing the messages before it. ts is the timestamp of
// the last of those. Every file then awaits removal, so a checkpoint must have deleted all their messages.
// A failed append may have left a batch behind, and Open may have found it. That batch is deleted too.
func (l *Log) SkipTo(end op.Offset, ts op.Timestamp) {
	for _, f := range l.files {
		l.below = append(l.below, f.base)
	}
	if l.rollFailed && !slices.Contains(l.below, l.end) {
		l.below = append(l.below, l.end)
	}
	l.Close()
	l.end, l.ts = end, ts
	l.ahead, l.lastOp, l.rollFailed = nil, 0, false
}

// stored updates f and its index after a batch of count messages was appended.
func (l *Log) stored(f *file, n op.Number, ts op.Timestamp, count int, b []byte) {
	f.note(f.end, ts, l.o.IndexEvery)
	f.size += int64(len(b))
	f.sum = addSum(f.sum, b)
	f.end += op.Offset(count)
	f.ts, f.op = ts, n
	f.dirty = true
	l.end, l.ts, l.lastOp, l.rollFailed = f.end, ts, n, false
}

func (f *file) summary() summary {
	return summary{base: f.base, number: f.number, size: f.size, sum: f.sum, op: f.op, ts: f.ts}
}

// note adds an entry to f's sparse index for the batch about to be appended, if the last entry is
// far enough back.
func (f *file) note(offset op.Offset, ts op.Timestamp, every int) {
	if k := len(f.index); k == 0 || f.size-f.index[k-1].at >= int64(every) {
		f.index = append(f.index, point{offset: offset, ts: ts, at: f.size, sum: f.sum})
	}
}

// match checks, during journal replay, that the batch encoded in l.buf equals the one that the disk
// already holds for op n.
func (l *Log) match(n op.Number) error {
	if len(l.ahead) == 0 {
		return fmt.Errorf("segment: cannot append op %d: the log already holds op %d", n, l.lastOp)
	}
	a := l.ahead[0]
	if a.op != n {
		return &corrupt.Error{File: a.file, Offset: a.at + 16, What: "op of a batch", Want: n, Got: a.op}
	}
	if crc := leUint32(l.buf[8:]); crc != a.crc {
		return &corrupt.Error{File: a.file, Offset: a.at + 8, What: fmt.Sprintf("checksum of the batch of op %d", n), Want: crc, Got: a.crc}
	}
	l.ahead = l.ahead[1:]
	return nil
}

// Passed checks that the segment files agree with the journal during recovery. Call it after op n
// is applied. Each batch found on disk at startup must be appended again when its op is replayed.
// Passed returns a corruption error if an op up to n did not do so.
func (l *Log) Passed(n op.Number) error {
	if len(l.ahead) > 0 && l.ahead[0].op <= n {
		a := l.ahead[0]
		return &corrupt.Error{File: a.file, Offset: a.at + 16, What: "op of a batch", Want: fmt.Sprintf("above %d, which wrote nothing", n), Got: a.op}
	}
	return nil
}

// SyncNext fsyncs one segment file, so that a caller can flush the log in small steps. It picks the
// first file that has unsynced bytes and a base offset in [from, end). Pass next as from in the
// following call. done is true if there was no such file.
func (l *Log) SyncNext(from, end op.Offset) (next op.Offset, done bool, err error) {
	if l.failed != nil {
		return from, false, l.failed
	}
	for _, f := range l.files {
		if f.dirty && f.base >= from && f.base < end {
			if err := f.h.Sync("segment.sync"); err != nil {
				l.failed = fmt.Errorf("%w: sync %s: %w", ErrFailed, f.name, err)
				return from, false, l.failed
			}
			f.dirty = false
			l.closeSurplus(nil)
			return f.base + 1, false, nil
		}
	}
	return end, true, nil
}

// Reclaim removes one file whose messages all lie below start, and returns false if there is none.
// A checkpoint must already record that start offset. The last file stays unless Options.RemoveLast
// is set.
func (l *Log) Reclaim(start op.Offset) (bool, error) {
	if l.defectReverseRange() {
		return false, l.emptyAbove(start)
	}
	if !l.Reclaimable(start) {
		return false, nil
	}
	if len(l.below) == 0 {
		// The file leaves the log first, so that nothing is appended to it after an unlink that
		// reports a failure but has taken effect.
		l.below = append(l.below, l.files[0].base)
		l.files[0].close()
		l.files = append([]*file(nil), l.files[1:]...)
	}
	if err := l.remove(l.name(l.below[0])); err != nil {
		return false, err
	}
	l.below = l.below[1:]
	return true, nil
}

// remove unlinks a file. A missing file is no error, because an earlier unlink that reported a
// failure may have taken effect.
func (l *Log) remove(name string) error {
	if err := l.o.FS.Remove("segment.reclaim", name); err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return fmt.Errorf("segment: reclaim: %w", err)
	}
	return nil
}

// Lowest returns the base offset of the first segment file on disk or, if there is none, the offset
// at which the first will begin.
func (l *Log) Lowest() op.Offset {
	switch {
	case len(l.below) > 0:
		return l.below[0]
	case len(l.files) > 0:
		return l.files[0].base
	}
	return l.end
}

// Reclaimable reports whether Reclaim, given this start offset, would remove a segment file.
func (l *Log) Reclaimable(start op.Offset) bool {
	return len(l.below) > 0 || (len(l.files) > 1 || len(l.files) == 1 && l.o.RemoveLast) && l.files[0].end <= start
}

// BytesBelow returns the size of the files that lie wholly below an offset. A file whose size has
// not been read since Open is assumed to be full.
func (l *Log) BytesBelow(o op.Offset) int64 {
	bytes := int64(len(l.below)) * int64(l.o.SegmentBytes)
	for _, f := range l.files {
		if f.end > o {
			break
		}
		bytes += cmp.Or(f.size, int64(l.o.SegmentBytes))
	}
	return bytes
}

// Close closes the files without an fsync.
func (l *Log) Close() {
	for _, f := range l.files {
		f.close()
	}
	l.files = nil
	l.endCheck()
}

func (l *Log) name(base op.Offset) string { return fmt.Sprintf("%s/seg-%020d.log", l.o.Dir, base) }

// search finds the file that holds an offset, -1 if none does.
func (l *Log) search(o op.Offset) int {
	return sort.Search(len(l.files), func(i int) bool { return l.files[i].base > o }) - 1
}
