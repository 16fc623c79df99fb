package journal

import (
	"encoding/binary"
	"errors"
	"fmt"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// The files of a journal cannot show that their own tail is missing. The end record therefore says how far they were
// fsynced. It is a file of its own, so that one fault does not take both. A journal writes it when it is opened or
// stopped, and when it is idle; an append never waits for it.
//
// The end record, little endian:
//
//	+0   number   u32   of the file that takes the next frame
//	+4   seq      u64   sequence number of the last frame
//	+12  crc32c   u32   of that frame, as in its header
//	+16  op       u64   the last dropped op
//
// Every version of the record stays true, so an older one, or none, only proves less. Open tolerates a damaged one too, unless
// the journal also has a tail that may be torn.

// IdleTicks is the number of calls of Tick without an append after which a journal records its end. That is half a
// second at the server's tick, which leaves as much for the fsyncs.
const IdleTicks = 50

const endBytes = 24

// end is a point up to which a journal was fsynced. Clear and Skip restart the sequence numbers in a new file, so the
// file's number is compared first.
type end struct {
	number uint32
	seq    uint64
	sum    uint32
	base   op.Number
}

func endFile(dir string) string { return dir + "/end" }

func (e end) encode() []byte {
	b := binary.LittleEndian.AppendUint32(nil, e.number)
	b = binary.LittleEndian.AppendUint64(b, e.seq)
	b = binary.LittleEndian.AppendUint32(b, e.sum)
	return binary.LittleEndian.AppendUint64(b, uint64(e.base))
}

// readEnd returns the zero end, which proves nothing, if there is no record.
func readEnd(fs vfs.FS, dir string, id record.Identity) (end, error) {
	b, answer, err := record.Read(fs, endFile(dir), id)
	if answer != record.Value {
		return end{}, err
	}
	if len(b) != endBytes {
		return end{}, &corrupt.Error{File: endFile(dir), What: "size of the journal end record", Want: endBytes, Got: len(b)}
	}
	le := binary.LittleEndian
	return end{number: le.Uint32(b), seq: le.Uint64(b[4:]), sum: le.Uint32(b[12:]), base: op.Number(le.Uint64(b[16:]))}, nil
}

// covers reports whether the frame with a sequence number, in the file with the given number, was fsynced.
func (e end) covers(number uint32, seq uint64) bool { return number <= e.number && seq <= e.seq }

// currentEnd returns the end of the frames that were written so far.
func (j *Journal) currentEnd() end {
	e := end{number: j.number, seq: j.seq, sum: j.lastSum, base: j.base}
	if j.file == nil {
		e.number++
	}
	return e
}

// checkEnd returns an error if the recovered journal does not reach its recorded end.
func (j *Journal) checkEnd() error {
	switch want, got := j.recorded, j.currentEnd(); {
	case got.base < want.base:
		return lost(&corrupt.Error{File: startFile(j.o.Dir), What: "last dropped op", Want: want.base, Got: got.base})
	case got.number < want.number || j.file == nil && want.covers(got.number, got.seq+1):
		return lost(&corrupt.Error{File: j.name(want.number), What: "last journal file", Want: want.number, Got: "none"})
	case want.covers(got.number, got.seq+1):
		return lost(&corrupt.Error{File: j.name(got.number), Offset: j.size, What: "last journal frame", Want: want.seq, Got: got.seq})
	}
	return nil
}

// lost says of corruption that it has taken writes which the end record covers.
func lost(err error) error {
	return fmt.Errorf("journal: writes that were fsynced are lost: %w", err)
}

// Prove fsyncs the journal, and then records its end. Open then reports the loss of any frame as corruption. It must not be
// called between BeginSync and EndSync.
func (j *Journal) Prove() error {
	if err := j.Sync(); err != nil {
		return err
	}
	now := j.currentEnd()
	if now == j.recorded {
		return nil
	}
	if err := record.Write(j.o.FS, "journal.prove", endFile(j.o.Dir), j.o.Identity, now.encode()); err != nil {
		if errors.Is(err, record.ErrNotSynced) { // later fsyncs of the directory prove nothing either
			j.failed = fmt.Errorf("%w: %w", ErrFailed, err)
			return j.failed
		}
		return fmt.Errorf("journal: record its end: %w", err)
	}
	j.recorded = now
	return nil
}

// Tick counts idle time, and calls Prove after IdleTicks. It returns an error only if the journal is unusable, and
// otherwise tries again later. It must not be called between BeginSync and EndSync.
func (j *Journal) Tick() error {
	j.idleTicks++
	if j.idleTicks < IdleTicks {
		return nil
	}
	j.idleTicks = 0
	if err := j.Prove(); j.failed != nil || errors.Is(err, vfs.ErrCrashed) {
		return err
	}
	return nil
}
