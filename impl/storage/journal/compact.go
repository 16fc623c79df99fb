package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sort"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/durable"
	"purgelab/model/op"
)

// A compacted journal begins with a later file than the first. The start record names that file
// and describes the log before it. Compaction has three steps:
//
//	choose   the newest file that only droppable ops precede
//	record   durably write a start record that names that file
//	unlink   the earlier files, one at a time; any that a crash leaves behind or a
//	         power loss restores are removed after the next boot
//
// The start record, little endian:
//
//	+0   number   u32   of the first file
//	+4   seq      u64   sequence number of the last frame before that file
//	+12  op       u64   the last dropped op; Entries returns only later ops
//	+20  term     u64   of that op
//	+28  last     u64   the log's last op when that file was created
//	+36  term, vote, commit   3 × u64, the hard state at that time
//	+60  gap      the rest, which only Skip writes
//
// If last is above op, an entry in a later file has overwritten the ops between them. The first
// file need not exist yet if no frame precedes it.

// startBytes is the least size of the value in the file <dir>/start, which records where a compacted
// journal begins.
const startBytes = 60

// start is the point at which a journal file begins: the file's number, and the log position and
// Raft hard state at that moment. The file <dir>/start stores it for the oldest file that
// compaction has kept, so that recovery can begin there.
type start struct {
	number uint32
	seq    uint64
	op     op.Number
	term   uint64
	last   op.Number
	state  raftlog.State
	gap    string // see Journal.Gap
}

// firstStart is where a journal that was never compacted begins: in file 1, after op 1. Op 1 is a
// placeholder that every log starts with and that is never stored.
var firstStart = start{number: 1, op: Bootstrap, term: 1, last: Bootstrap, state: raftlog.State{Term: 1, Commit: Bootstrap}}

// startFile returns the path of the file that records where the compacted journal in dir begins.
func startFile(dir string) string { return dir + "/start" }

func (s *start) encode() []byte {
	b := binary.LittleEndian.AppendUint32(nil, s.number)
	for _, v := range []uint64{s.seq, uint64(s.op), s.term, uint64(s.last), s.state.Term, s.state.Vote, uint64(s.state.Commit)} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return append(b, s.gap...)
}

// readStart reads the start record, the file that says where a compacted journal begins. found is
// false if there is none.
func readStart(fs vfs.FS, dir string, id record.Identity) (s start, found bool, err error) {
	b, answer, err := record.Read(fs, startFile(dir), id)
	if answer != record.Value {
		return firstStart, false, err
	}
	if len(b) < startBytes {
		return start{}, false, &corrupt.Error{File: startFile(dir), What: "size of the journal start record", Want: startBytes, Got: len(b)}
	}
	at := func(i int) uint64 { return binary.LittleEndian.Uint64(b[4+8*i:]) }
	s = start{
		number: binary.LittleEndian.Uint32(b), seq: at(0), op: op.Number(at(1)), term: at(2), last: op.Number(at(3)),
		state: raftlog.State{Term: at(4), Vote: at(5), Commit: op.Number(at(6))}, gap: string(b[startBytes:]),
	}
	if s.last < s.op {
		return start{}, false, &corrupt.Error{File: startFile(dir), What: "last op in the journal start record", Want: fmt.Sprintf("at least %d", s.op), Got: s.last}
	}
	return s, true, nil
}

// Begins returns the last op that compaction has dropped from the journal in dir, without opening
// the journal.
func Begins(fs vfs.FS, dir string, id record.Identity) (op.Number, error) {
	s, _, err := readStart(fs, dir, id)
	return s.op, err
}

// begun describes one journal file: its size, and the log position and Raft hard state at which it
// begins. When compaction drops all earlier files, it saves these as the journal's new start.
type begun struct {
	start
	bytes int64 // of the file, once it is full
}

// Bytes returns the size of the log on disk.
func (j *Journal) Bytes() int64 {
	n := j.size
	for i := range j.files {
		n += j.files[i].bytes
	}
	return n
}

// Below returns a compaction point for a size limit: compacting the journal up to the returned op
// shrinks it to at most that many bytes. The file that is being written is never dropped, so the
// journal may still exceed the limit.
func (j *Journal) Below(bytes int64) op.Number {
	over := j.Bytes() - bytes
	for i := range j.files {
		if over <= 0 || i == len(j.files)-1 {
			return j.lastBefore(j.files[i].number)
		}
		over -= j.files[i].bytes
	}
	return j.base
}

// BytesUpTo returns how many bytes compacting the journal up to op n would free. It counts the
// files that hold no op after n, except the one being written, and none if n precedes the journal's
// first op. It also adds a full file's size for each dropped file that still awaits removal.
func (j *Journal) BytesUpTo(n op.Number) int64 {
	bytes := int64(len(j.below)) * int64(j.o.FileBytes)
	for i := 1; n >= j.First() && i < len(j.files) && j.lastBefore(j.files[i].number) <= n; i++ {
		bytes += j.files[i-1].bytes
	}
	return bytes
}

// LastFileBytes returns how much of the file that is being written is in use.
func (j *Journal) LastFileBytes() int64 { return max(0, j.size-fileHeader) }

// Compact drops the files that hold only ops up to n, except the current file, and reports
// whether it dropped any. The caller must have made those ops durable elsewhere. An error leaves
// the log unchanged. Reclaim removes the files.
func (j *Journal) Compact(n op.Number) (dropped bool, err error) {
	if j.failed != nil {
		return false, j.failed
	}
	k := j.firstKept(n)
	if k == 0 {
		return false, nil
	}
	s := &j.files[k].start
	s.op = j.lastBefore(s.number)
	s.term = j.term(s.op)
	if err := record.Write(j.o.FS, "journal.compact", startFile(j.o.Dir), j.o.Identity, s.encode()); err != nil {
		return false, fmt.Errorf("journal: compact up to op %d: %w", s.op, err)
	}
	for _, f := range j.files[:k] {
		j.below = append(j.below, f.number)
	}
	j.files = append([]begun(nil), j.files[k:]...)
	j.index = append([]ref(nil), j.index[s.op-j.base:]...)
	j.base, j.baseTerm = s.op, s.term
	if len(j.tail) > 0 && j.tail[0].Op <= s.op {
		j.drop(int(s.op-j.tail[0].Op) + 1)
	}
	if j.old != nil && j.oldNumber < s.number {
		j.old.Close()
		j.old, j.oldNumber = nil, 0
	}
	return true, nil
}

// CanCompact reports whether Compact(n) would drop a file now.
func (j *Journal) CanCompact(n op.Number) bool { return j.firstKept(n) > 0 }

// firstKept returns the index in j.files of the first file that a compaction up to op n keeps.
func (j *Journal) firstKept(n op.Number) int {
	for i := len(j.files) - 1; i > 0; i-- {
		// If s.last > before, a later entry overwrote the ops between them. That entry could be torn
		// by a crash until it is fsynced, so the earlier files must stay until then.
		s := &j.files[i].start
		if before := j.lastBefore(s.number); before <= n && (s.last == before || j.syncedSeq == j.seq) {
			return i
		}
	}
	return 0
}

// Clear drops all ops, and leaves an empty log that continues after the last one. The caller must
// have made those ops durable elsewhere. An error leaves the log unchanged. Reclaim removes the
// files.
func (j *Journal) Clear() error {
	return j.restart(start{op: j.Last(), term: j.term(j.Last()), state: j.state})
}

// Skip is like Clear, but the log continues after the committed op n of the given term, which it does not hold. note is what
// Gap returns from then on, and must not be empty. The log must not be compacted afterwards.
func (j *Journal) Skip(n op.Number, term uint64, note []byte) error {
	state := j.state
	state.Commit = n
	return j.restart(start{op: n, term: term, state: state, gap: string(note)})
}

// Gap returns the note of the last Skip, or "".
func (j *Journal) Gap() string { return j.gap }

// restart replaces the log with an empty one that begins at s, in a new file.
func (j *Journal) restart(s start) error {
	if j.failed != nil {
		return j.failed
	}
	s.number, s.last = j.number+1, s.op
	if err := record.Write(j.o.FS, "journal.clear", startFile(j.o.Dir), j.o.Identity, s.encode()); err != nil {
		return fmt.Errorf("journal: clear up to op %d: %w", s.op, err)
	}
	for _, f := range j.files {
		j.below = append(j.below, f.number)
	}
	err := j.Close()
	j.old, j.oldNumber, j.file, j.size, j.room = nil, 0, nil, 0, false
	j.files, j.index, j.tail, j.tailBytes = nil, nil, nil, 0
	j.base, j.baseTerm, j.seq, j.syncedSeq, j.syncedOp = s.op, s.term, 0, 0, s.op
	j.state, j.gap, j.superseded, j.lastSum = s.state, s.gap, 0, 0
	return err
}

// lastBefore returns the last op that is stored in the journal files before the one with the given
// number.
func (j *Journal) lastBefore(number uint32) op.Number {
	return j.base + op.Number(sort.Search(len(j.index), func(i int) bool { return j.index[i].file >= number }))
}

// FirstFile returns the number of the oldest file that the log needs, or 0 if it has no file.
func (j *Journal) FirstFile() uint32 {
	if len(j.files) == 0 {
		return 0
	}
	return j.files[0].number
}

// Reclaimable reports whether Reclaim has a file to remove.
func (j *Journal) Reclaimable() bool { return len(j.below) > 0 }

// Reclaim removes one file that compaction has dropped; more reports whether to call it again. It is
// harmless if a crash interrupts the removal or a power loss undoes it.
func (j *Journal) Reclaim() (more bool, err error) {
	if len(j.below) == 0 {
		return false, nil
	}
	name := j.name(j.below[0])
	if err := j.o.FS.Remove("journal.reclaim", name); err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return true, fmt.Errorf("journal: remove %s: %w", name, err)
	}
	j.below = j.below[1:]
	return len(j.below) > 0, nil
}

// Begin durably creates an empty journal in dir that continues after op n of the given term, for
// a replica that received the ops up to n as a snapshot. dir must hold no journal, or only an
// unused one from an earlier Begin.
func Begin(fs vfs.FS, dir string, id record.Identity, n op.Number, term uint64, state raftlog.State) error {
	if err := durable.Mkdir(fs, "journal.begin", dir); err != nil {
		return fmt.Errorf("journal: create after op %d: %w", n, err)
	}
	s := start{number: 1, op: n, term: term, last: n, state: state}
	if err := record.Write(fs, "journal.begin", startFile(dir), id, s.encode()); err != nil {
		return fmt.Errorf("journal: create after op %d: %w", n, err)
	}
	return nil
}
