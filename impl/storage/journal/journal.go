// Package journal is a replica's write-ahead log: its Raft entries and hard state. All other
// state of the replica derives from it.
//
// Invariants:
//   - Appends that Sync has confirmed survive any crash.
//   - An Append is atomic, so the hard state and the entries written with it survive a crash
//     together or not at all.
//   - Open fails on corruption of data that is known to be fsynced. It treats later damage as a
//     torn tail, which it truncates and reports.
//   - Nothing is overwritten in place. An entry with an existing op number supersedes that entry
//     and all later ones when the log is read.
//
// The files are <dir>/00000001.log and so on. A file is fsynced before the next is created, so a
// file with a successor is entirely durable. The record <dir>/start says where a compacted log
// begins; see compact.go.
//
// A file, little endian:
//
//	+0   magic       u32   "PLJ1"
//	+4   identity    20    cluster, partition, replica, incarnation
//	+24  number      u32   of the file, from 1
//	+28  first       u64   sequence number of its first frame
//	+36  crc32c      u32   of bytes 0..35
//	+40  frames
//
// A frame is what one Append wrote:
//
//	+0   magic       u32
//	+4   length      u32   of the body
//	+8   crc32c      u32   of bytes 0..7 and 12.. to the end, begun with the
//	                       checksum of the identity
//	+12  incarnation u32
//	+16  sequence    u64   from 1, dense, across files
//	+24  synced      u64   the last frame that was synced when this was written
//	+32  op          u64   of the first entry; 0 without entries
//	+40  body:
//	     flags       u8    1: a state follows
//	     term, vote, commit   3 × u64, if so
//	     count       u32
//	     count ×     term u64, type u8, length u32, data
//
// The last file may be preallocated, with zeros after its last frame.
//
// A bad or missing frame s is corruption if a later intact frame has synced >= s, if its file has a successor, or if
// the record <dir>/end covers it; otherwise it is a torn tail. Open writes that record, and so does a journal's owner when
// it stops or is idle; see end.go. Frames without a state or entries, which release 0.8.0 wrote instead, are read like any other.
//
// Until then, the loss of a tail cannot be told from a torn write. The replica forgets an entry,
// a term or a vote, and two such losses, or one during an election, can lose a committed op. Closing
// that window needs a second fsync per batch, or a leader that remembers acknowledgements (Alagappan
// et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018).
//
// The layout follows hashicorp/raft-wal. The synced field follows TigerBeetle's rule that only an
// unacknowledged suffix may be repaired.
package journal

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"purgelab/impl/defect"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// ErrCorrupt matches every error that reports corruption.
var ErrCorrupt = corrupt.ErrCorrupt

// ErrFailed means that an earlier fsync failed. The journal must be reopened, because a repeated
// fsync may falsely succeed.
var ErrFailed = errors.New("journal: unusable after a failed fsync")

// Bootstrap is the number of the implicit first op of every log. The journal stores no entry for it.
const Bootstrap op.Number = 1

// DefaultFileBytes is the default size at which a journal file is full and the next one begins.
const DefaultFileBytes = 4 << 20

// Options configures Open.
type Options struct {
	FS       vfs.FS
	Dir      string
	Identity record.Identity
	// FileBytes is the size at which a new file is begun; 0 means
	// DefaultFileBytes. A single larger frame is still written whole.
	FileBytes int
	// Room preallocates each file to FileBytes, so that an fsync need not update the file's
	// length, which on many file systems halves its time. The unused part is truncated when the
	// next file begins.
	Room    bool
	Defects defect.Set
	// Logger, if not nil, gets a warning when Open truncates a torn tail, or finds the end record damaged.
	Logger hclog.Logger
}

// ref is the location of an entry on disk.
type ref struct {
	term uint64
	at   uint32 // byte offset of the entry's frame in the file
	file uint32 // file number
	// An entry that shares a large frame with others is read on its own. entry is then its byte
	// offset in the file, and sum the checksum of its bytes. Otherwise both are 0.
	entry, sum uint32
}

// Journal implements raftlog.Log. It is not safe for concurrent use.
type Journal struct {
	o   Options
	sum uint32

	state    raftlog.State
	base     op.Number // the op before the first entry
	baseTerm uint64
	gap      string // see Gap
	index    []ref  // locations of the entries from base+1 on; the only per-entry memory

	files []begun  // the log's files, ending with the one being written
	below []uint32 // numbers of the files that compaction dropped, to be removed
	// superseded is the number of the last file with an entry that replaces others, or 0.
	superseded uint32

	// tail holds the newest entries, up to the last; older ones are read from
	// disk.
	tail      []raftlog.Entry
	tailBytes int

	number    uint32   // of the file being written; one less than the first if there is none
	file      vfs.File // the file being written; nil until the first is created
	size      int64    // bytes in file, up to the end of the last whole frame
	room      bool     // file is preallocated, with zeros from size to its end
	seq       uint64   // sequence number of the last frame
	lastSum   uint32   // its checksum; 0 if compaction has dropped it before Open
	syncedSeq uint64
	syncedOp  op.Number // the current log is durable up to this op

	old       vfs.File // an older file, open for reading
	oldNumber uint32

	recorded  end // what the end record says
	idleTicks int // calls of Tick since the last frame, or since it last called Prove
	failed    error
	buf       []byte
	spare     framed.Spare
}

var _ raftlog.Log = (*Journal)(nil)

// First implements raftlog.Log. It returns the op at which the journal's entries begin.
func (j *Journal) First() op.Number { return j.base + 1 }

// Last implements raftlog.Log. It returns the last op of the log.
func (j *Journal) Last() op.Number { return j.base + op.Number(len(j.index)) }

// Synced returns the highest op up to which all of the log's current entries are fsynced.
func (j *Journal) Synced() op.Number { return j.syncedOp }

// HoldsSuperseded reports whether the files may still hold entries that later ones have replaced.
func (j *Journal) HoldsSuperseded() bool { return j.superseded > 0 && j.superseded >= j.FirstFile() }

// State implements raftlog.Log. An empty journal reports term 1 and commit index 1, because every
// log implicitly begins with op 1 of term 1.
func (j *Journal) State() raftlog.State { return j.state }

// Term implements raftlog.Log. It returns the Raft term of op n.
func (j *Journal) Term(n op.Number) (uint64, error) {
	if n < j.base || n > j.Last() {
		return 0, fmt.Errorf("journal: term of op %d: outside the stored range %d to %d", n, j.base, j.Last())
	}
	return j.term(n), nil
}

// term is Term for an op that is known to be in range.
func (j *Journal) term(n op.Number) uint64 {
	if n == j.base {
		return j.baseTerm
	}
	return j.index[n-j.base-1].term
}

// Append writes the hard state, if not nil, and the entries in one frame, without an fsync. The
// entries are consecutive, begin at or before Last()+1, and replace any existing ones from there
// on. Their data is cached and must not be modified. An error leaves the journal unchanged. When
// a file is full, Append fsyncs it and begins another.
func (j *Journal) Append(state *raftlog.State, entries []raftlog.Entry) error {
	if j.failed != nil {
		return j.failed
	}
	if state == nil && len(entries) == 0 {
		return nil
	}
	for i := range entries {
		if e := &entries[i]; i == 0 && (e.Op < j.First() || e.Op > j.Last()+1) {
			return fmt.Errorf("journal: cannot append op %d: expected an op from %d to %d", e.Op, j.First(), j.Last()+1)
		} else if i > 0 && e.Op != entries[0].Op+op.Number(i) {
			return fmt.Errorf("journal: cannot append op %d: expected op %d", e.Op, entries[0].Op+op.Number(i))
		}
	}
	j.buf = j.spare.Reserve(j.buf, frameBytes(entries))
	defer func() { j.buf = j.spare.Trim(j.buf) }()
	j.buf = appendFrame(j.buf[:0], j.sum, j.o.Identity.Incarnation, j.seq+1, j.syncedSeq, state, entries)
	if j.file == nil || j.size > fileHeader && j.size+int64(len(j.buf)) > int64(j.o.FileBytes) {
		if err := j.Roll(); err != nil {
			return err
		}
		// Encode the frame again: it records syncedSeq, which Roll has just advanced.
		j.buf = appendFrame(j.buf[:0], j.sum, j.o.Identity.Incarnation, j.seq+1, j.syncedSeq, state, entries)
	}
	at := j.size
	if err := j.writeFrame(); err != nil {
		return fmt.Errorf("journal: append: %w", err)
	}
	if state != nil {
		j.state = *state
	}
	body := j.buf[frameHeader+1+4:]
	if state != nil {
		body = body[stateBytes:]
	}
	if len(entries) > 0 {
		j.addFrame(at, &frame{size: int64(len(j.buf)), first: entries[0].Op, body: body, count: len(entries)})
	}
	for _, e := range entries {
		j.cache(e)
	}
	return nil
}

// writeFrame writes the frame in j.buf at the end of the current file. An error leaves the file unchanged, or the journal
// failed.
func (j *Journal) writeFrame() error {
	j.idleTicks = 0
	if _, err := j.file.WriteAt("journal.append.write", j.buf, j.size); err != nil {
		// Remove the partial frame. Once this file has a successor, it would count as corruption.
		if e := j.file.Truncate("journal.append.undo", j.size); e != nil {
			j.failed = fmt.Errorf("%w: %w", ErrFailed, err)
		}
		j.room = false
		return err
	}
	j.size += int64(len(j.buf))
	j.seq, j.lastSum = j.seq+1, frameSum(j.buf)
	return nil
}

// addFrame adds the entries of frame f to the journal's in-memory index. f begins at byte offset at
// of the newest file.
func (j *Journal) addFrame(at int64, f *frame) {
	next := 0 // in f.body
	f.entries(func(_ int, e raftlog.Entry) {
		r, size := ref{term: e.Term, at: uint32(at), file: j.number}, entryHeader+len(e.Data)
		if f.size > largeFrame && f.count > 1 {
			r.entry, r.sum = uint32(at+f.size)-uint32(len(f.body)-next), framed.Sum(f.body[next:next+size])
		}
		j.add(e.Op, r)
		next += size
	})
}

// add indexes the entry of op n, replacing any entries from n on.
func (j *Journal) add(n op.Number, r ref) {
	if n <= j.syncedOp {
		j.syncedOp = n - 1
	}
	if n <= j.Last() {
		j.superseded = r.file
	}
	j.index = j.index[:n-j.base-1]
	if len(j.index) == cap(j.index) {
		// Double the capacity. With append's slower growth, a long index is copied five times over.
		j.index = slices.Grow(j.index, max(len(j.index), 64))
	}
	j.index = append(j.index, r)
}

// Sync fsyncs all appended frames. After an error the journal returns ErrFailed until it is
// reopened.
func (j *Journal) Sync() error {
	if j.failed != nil {
		return j.failed
	}
	if j.syncedSeq == j.seq {
		return nil
	}
	return j.sync("journal.sync")
}

// BeginSync returns a function that performs the fsync, and may run concurrently with reads of
// the journal. Pass its result to EndSync, and append nothing in between.
func (j *Journal) BeginSync() func() error {
	f := j.file
	return func() error { return f.Sync("journal.sync") }
}

// EndSync records the result of the function that BeginSync returned, and returns what Sync
// would.
func (j *Journal) EndSync(err error) error { return j.noteSync(err) }

func (j *Journal) sync(label vfs.Label) error {
	err := j.file.Sync(label)
	if err != nil && j.defectRetrySync() {
		err = j.file.Sync(label)
	}
	return j.noteSync(err)
}

func (j *Journal) noteSync(err error) error {
	if err != nil {
		j.failed = fmt.Errorf("%w: %w", ErrFailed, err)
		return j.failed
	}
	j.syncedSeq = j.seq
	j.syncedOp = j.Last()
	return nil
}

// Roll begins a new file, so that Compact can drop the one that was being written. It must not be
// called between BeginSync and EndSync. After an error the journal returns ErrFailed.
func (j *Journal) Roll() error {
	if j.failed != nil {
		return j.failed
	}
	if err := j.roll(); err != nil && j.failed == nil {
		j.failed = fmt.Errorf("%w: %w", ErrFailed, err)
	}
	return j.failed
}

// roll fsyncs the file being written and creates the next one. It makes the new file's header and
// name durable before any frame is written to it.
func (j *Journal) roll() (err error) {
	if j.file != nil {
		if j.room {
			if err := j.file.Truncate("journal.roll.trim", j.size); err != nil {
				return fmt.Errorf("journal: trim %s: %w", j.name(j.number), err)
			}
		}
		if err := j.sync("journal.roll.sync-old"); err != nil {
			return err
		}
	}
	name := j.name(j.number + 1)
	f, err := j.o.FS.Create("journal.roll.create", name)
	if err != nil {
		return fmt.Errorf("journal: begin %s: %w", name, err)
	}
	defer func() {
		if err != nil {
			f.Close() // err is the cause
		}
	}()
	header := encodeFileHeader(j.o.Identity, j.number+1, j.seq+1)
	if _, err := f.WriteAt("journal.roll.write", header, 0); err != nil {
		return fmt.Errorf("journal: begin %s: %w", name, err)
	}
	if j.o.Room {
		if err := f.Truncate("journal.roll.room", max(fileHeader, int64(j.o.FileBytes))); err != nil {
			return fmt.Errorf("journal: begin %s: %w", name, err)
		}
	}
	if err := f.Sync("journal.roll.sync"); err != nil {
		return fmt.Errorf("journal: begin %s: %w", name, err)
	}
	if !j.defectSkipDirSync() {
		if err := j.o.FS.SyncDir("journal.roll.dirsync", j.o.Dir); err != nil {
			return fmt.Errorf("journal: begin %s: %w", name, err)
		}
	}
	if j.file != nil {
		j.file.Close()
	}
	j.noteFile(j.number + 1)
	j.file, j.number, j.size, j.room = f, j.number+1, fileHeader, j.o.Room
	return nil
}

// noteFile records the start of a new file and the size of the previous one.
func (j *Journal) noteFile(number uint32) {
	if n := len(j.files); n > 0 {
		j.files[n-1].bytes = j.size
	}
	j.files = append(j.files, begun{start: start{number: number, seq: j.seq, last: j.Last(), state: j.state}})
}

// Close closes the files without an fsync.
func (j *Journal) Close() error {
	var err error
	if j.old != nil {
		err = j.old.Close()
	}
	if j.file != nil {
		err = errors.Join(err, j.file.Close())
	}
	return err
}

func (j *Journal) name(number uint32) string { return fmt.Sprintf("%s/%08d.log", j.o.Dir, number) }
