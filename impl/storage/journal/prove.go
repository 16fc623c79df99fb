package journal

import (
	"fmt"

	"purgelab/impl/vfs"
)

// IdleTicks is the number of calls of Tick without an append after which a journal proves its frames. That is half a
// second at the server's tick, which leaves as much for the fsync.
const IdleTicks = 50

// Prove fsyncs the journal, and then records that in an empty frame, which it fsyncs too. Open then reports damage to
// any earlier frame as corruption. It must not be called between BeginSync and EndSync.
func (j *Journal) Prove() error {
	if err := j.Sync(); err != nil || j.size <= fileHeader {
		return err // a file without frames proves its predecessor by its existence
	}
	return j.writeProof("journal.prove")
}

// Tick counts idle time, and calls Prove after IdleTicks. It returns an error only if the journal is unusable, and
// otherwise tries again later. It must not be called between BeginSync and EndSync.
func (j *Journal) Tick() error {
	j.idleTicks++
	if j.idleTicks == IdleTicks && j.Prove() != nil {
		return j.failed
	}
	return nil
}

// writeProof writes the frame that marks all others as fsynced, which they must be, unless the journal ends with one.
func (j *Journal) writeProof(label vfs.Label) error {
	if j.seq == 0 || j.proved {
		return nil
	}
	j.buf = appendFrame(j.buf[:0], j.sum, j.o.Identity.Incarnation, j.seq+1, j.syncedSeq, nil, nil)
	if err := j.writeFrame(label, label+"-undo"); err != nil {
		return fmt.Errorf("journal: mark its frames as fsynced: %w", err)
	}
	j.proved = true
	return j.sync(label + "-sync")
}
