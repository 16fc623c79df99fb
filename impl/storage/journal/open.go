package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/durable"
)

// Report says how much of the journal Open read, and whether it truncated a torn tail.
type Report struct {
	Files   int
	Frames  uint64
	Entries int
	// Torn, if not nil, is the reason why a torn tail was truncated, with its file and offset.
	Torn *corrupt.Error
	// Cut is the number of bytes truncated.
	Cut int64
}

// fileNumber returns the number in the name of a journal file.
func fileNumber(name string) (uint32, bool) {
	digits, ok := strings.CutSuffix(name, ".log")
	if !ok {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 32)
	return uint32(n), err == nil && (len(digits) == 8 || len(digits) > 8 && digits[0] != '0')
}

// Open recovers the journal in o.Dir, or creates it. It truncates a torn tail, fsyncs the
// rest, and records its end.
func Open(o Options) (*Journal, Report, error) {
	if o.FileBytes == 0 {
		o.FileBytes = DefaultFileBytes
	}
	var r Report
	if err := durable.Mkdir(o.FS, "journal.open", o.Dir); err != nil {
		return nil, r, fmt.Errorf("journal: open: %w", err)
	}
	names, err := o.FS.List(o.Dir)
	if err != nil {
		return nil, r, fmt.Errorf("journal: open: %w", err)
	}
	from, _, err := readStart(o.FS, o.Dir, o.Identity)
	if err != nil {
		return nil, r, fmt.Errorf("journal: open: %w", err)
	}
	j := &Journal{
		o: o, sum: identitySum(o.Identity), state: from.state, base: from.op, baseTerm: from.term, gap: from.gap,
		index: make([]ref, from.last-from.op), seq: from.seq, syncedSeq: from.seq, syncedOp: from.op, number: from.number - 1,
	}
	var endDamage error
	j.recorded, endDamage = readEnd(o.FS, o.Dir, o.Identity)
	if endDamage != nil && !errors.Is(endDamage, corrupt.ErrCorrupt) {
		return nil, r, fmt.Errorf("journal: open: %w", endDamage)
	}
	var numbers []uint32
	for _, name := range names {
		n, ok := fileNumber(name)
		if !ok {
			continue
		}
		if n < from.number {
			j.below = append(j.below, n)
			continue
		}
		numbers = append(numbers, n)
	}
	if len(numbers) == 0 && from.seq > 0 {
		return nil, r, &corrupt.Error{File: j.name(from.number), What: "first journal file", Want: from.number, Got: "none"}
	}
	for i, n := range numbers {
		if want := from.number + uint32(i); n != want {
			return nil, r, &corrupt.Error{File: j.name(want), What: "journal file number", Want: want, Got: n}
		}
	}
	err = j.open(numbers, &from, endDamage != nil, &r)
	if r.Torn != nil && o.Logger != nil {
		o.Logger.Warn("truncated a torn write at the end of a journal, which is not known to have been fsynced", "bytes", r.Cut, "error", r.Torn)
	}
	if endDamage != nil && o.Logger != nil {
		o.Logger.Warn("the record of a journal's end is damaged", "error", endDamage)
	}
	if err != nil {
		j.Close()
		return nil, r, err
	}
	return j, r, nil
}

// maxIndexGuess limits how many index entries open allocates in advance, before it has read the files.
const maxIndexGuess = 1 << 20

// open reads the log's files. After an error the caller must close those that it opened. endUnknown says that the end
// record is damaged, so that any frame may have been fsynced.
func (j *Journal) open(numbers []uint32, from *start, endUnknown bool, r *Report) error {
	synced := j.recorded
	if endUnknown {
		synced = end{number: math.MaxUint32, seq: math.MaxUint64}
	}
	for i, n := range numbers {
		// A file's header is known to be durable if the file has a successor, if compaction made
		// it the first file, or if the end record has frames up to that file.
		headed := i < len(numbers)-1 || i == 0 && from.seq > 0 || synced.covers(n, 1)
		if err := j.load(n, i == len(numbers)-1, headed, synced, r); err != nil {
			return err
		}
		if i == 0 { // assume that each other file holds about as many entries
			j.index = slices.Grow(j.index, min(len(j.index)*len(numbers)*5/4, maxIndexGuess))
		}
	}
	j.buf = nil
	if len(j.index) > 0 && j.index[0].file == 0 {
		return &corrupt.Error{File: j.name(from.number), What: "first entry of the journal", Want: from.op + 1, Got: "none"}
	}
	if err := j.checkEnd(); err != nil {
		return err
	}
	r.Files, r.Frames, r.Entries = len(j.files), j.seq, len(j.index)
	return j.settle()
}

// scanBytes is the block size in which readFile skips the preallocated zeros at the end of a file.
const scanBytes = 64 << 10

// readFile opens a journal file and reads it into a shared buffer, so b is valid only until the
// next read. If the flag room is set, the file may end in preallocated zeros, and b omits those
// blocks to save memory. The returned size is always that of the whole file.
func (j *Journal) readFile(name string, room bool) (f vfs.File, b []byte, size int64, err error) {
	if f, err = j.o.FS.Open(name); err != nil {
		return nil, nil, 0, err
	}
	size, err = f.Size()
	used := size
	for ; err == nil && room && used > scanBytes; used -= scanBytes {
		if err = j.readAt(f, used-scanBytes, scanBytes); err != nil || !zeros(j.buf) {
			break
		}
	}
	if err == nil {
		err = j.readAt(f, 0, used)
	}
	if err != nil {
		f.Close()
		return nil, nil, 0, err
	}
	return f, j.buf, size, nil
}

func (j *Journal) readAt(f vfs.File, at, size int64) error {
	j.buf = append(j.buf[:0], make([]byte, size)...)
	n, err := f.ReadAt(j.buf, at)
	if err == io.EOF && int64(n) == size {
		return nil
	}
	return err
}

func zeros(b []byte) bool { return bytes.Count(b, []byte{0}) == len(b) }

// padded extends b with zeros to the given size. It restores a journal file's preallocated tail,
// which is all zeros and which readFile skips to save memory.
func padded(b []byte, size int64) []byte { return append(b, make([]byte, size-int64(len(b)))...) }

// load reads one journal file during recovery. last says that it is the newest file. headed says that
// the file's header is known to be durable, so that a bad header is corruption and not a torn write. The same holds
// for the frames up to synced.
func (j *Journal) load(number uint32, last, headed bool, synced end, r *Report) error {
	name := j.name(number)
	f, b, size, err := j.readFile(name, last && j.o.Room)
	if err != nil {
		return fmt.Errorf("journal: open %s: %w", name, err)
	}
	head, err := decodeFileHeader(name, b)
	if err != nil {
		b = padded(b, size)
		head, err = decodeFileHeader(name, b)
	}
	if errors.Is(err, corrupt.ErrCorrupt) && !headed && !j.proof(name, b, 0, 0) {
		// A crash came before the new file's header was durable, so it holds no fsynced frame.
		f.Close()
		errors.As(err, &r.Torn)
		r.Cut = int64(len(b))
		return j.removeFile(name)
	}
	if err == nil {
		err = j.follows(name, number, &head)
	}
	if err != nil {
		f.Close()
		return err
	}
	if j.file != nil {
		j.file.Close()
	}
	j.noteFile(number)
	j.file, j.number = f, number
	at := int64(fileHeader)
	for at < size {
		if last && j.o.Room && zeros(b[at:min(at+frameHeader, int64(len(b)))]) && zeros(b[at:]) {
			j.room = true
			break
		}
		fr, err := decodeFrame(name, at, b[at:], j.sum, j.o.Identity.Incarnation)
		if err != nil && int64(len(b)) < size { // a frame may end in zeros
			b = padded(b, size)
			continue
		}
		if err == nil && fr.seq != j.seq+1 {
			err = &corrupt.Error{File: name, Offset: at + 16, What: "journal frame sequence", Want: j.seq + 1, Got: fr.seq}
		}
		if err != nil {
			if synced.covers(number, j.seq+1) {
				return lost(err)
			}
			if !last || j.proof(name, padded(b, size), at+1, j.seq+1) {
				return err
			}
			errors.As(err, &r.Torn)
			r.Cut = size - at
			break
		}
		if err := j.replay(name, at, &fr); err != nil {
			return err
		}
		at += fr.size
	}
	j.size = at
	if r.Torn != nil {
		if err := j.file.Truncate("journal.cut.truncate", at); err != nil {
			return fmt.Errorf("journal: cut %s: %w", name, err)
		}
	}
	return nil
}

// follows checks that a file belongs to this journal and continues the previous file.
func (j *Journal) follows(name string, number uint32, head *fileHead) error {
	if head.id != j.o.Identity {
		return &record.ForeignError{File: name, Want: j.o.Identity, Got: head.id}
	}
	if head.number != number {
		return &corrupt.Error{File: name, Offset: 24, What: "journal file number", Want: number, Got: head.number}
	}
	if head.firstSeq != j.seq+1 {
		// The previous file lost whole frames from its end.
		return &corrupt.Error{File: name, Offset: 28, What: "first frame number of a journal file", Want: j.seq + 1, Got: head.firstSeq}
	}
	return nil
}

// proof reports whether the damaged frame (journal write) with sequence number seq had been fsynced. If
// so, the damage is corruption rather than a torn write. Each frame records how far the journal was
// fsynced, so proof searches the file contents b, from the given offset, for an intact later frame.
func (j *Journal) proof(name string, b []byte, at int64, seq uint64) bool {
	for ; at+frameHeader <= int64(len(b)); at++ {
		if b[at] != frameMagic&0xff {
			continue
		}
		f, err := decodeFrame(name, at, b[at:], j.sum, j.o.Identity.Incarnation)
		if err == nil && f.seq > seq && f.synced >= seq {
			return true
		}
	}
	return false
}

// replay applies one recovered frame to the index and the hard state.
func (j *Journal) replay(name string, at int64, f *frame) error {
	if f.count > 0 && (f.first < j.First() || f.first > j.Last()+1) {
		return &corrupt.Error{File: name, Offset: at + 32, What: "first op of a journal frame", Want: fmt.Sprintf("%d to %d", j.First(), j.Last()+1), Got: f.first}
	}
	// An older copy of the file may end in frames that a crash has since dropped, and whose numbers were used again.
	if e := j.recorded; f.seq == e.seq && j.number <= e.number && f.sum != e.sum {
		return lost(&corrupt.Error{File: name, Offset: at + 8, What: "checksum of the last journal frame", Want: e.sum, Got: f.sum})
	}
	j.addFrame(at, f)
	if f.hasState {
		j.state = f.state
	}
	j.seq, j.lastSum = f.seq, f.sum
	return nil
}

// settle fsyncs the recovered frames and any truncation, and then records their end.
func (j *Journal) settle() error {
	// A process crash may have come before the creation or the removal of a file was synced.
	// The caller acts on what Open found, even an empty log, so a power loss must not change it.
	if err := j.o.FS.SyncDir("journal.open.dirsync", j.o.Dir); err != nil {
		return fmt.Errorf("journal: open: %w", err)
	}
	if j.defectTrustRecovered() {
		return j.noteSync(nil)
	}
	if j.file != nil {
		if err := j.sync("journal.open.sync"); err != nil {
			return err
		}
	}
	// A full disk must not keep a replica from starting, because only a running one can free it. Tick tries again.
	if err := j.Prove(); j.failed != nil || !errors.Is(err, vfs.ErrNoSpace) {
		return err
	}
	return nil
}

func (j *Journal) removeFile(name string) error {
	if err := j.o.FS.Remove("journal.cut.remove", name); err != nil {
		return fmt.Errorf("journal: remove %s: %w", name, err)
	}
	if err := j.o.FS.SyncDir("journal.cut.dirsync", j.o.Dir); err != nil {
		return fmt.Errorf("journal: remove %s: %w", name, err)
	}
	return nil
}
