package segment

import (
	"purgelab/impl/defect"
	"purgelab/impl/storage/framed"
	"purgelab/model/op"
)

// This file holds the defects of this package; see package defect.

// defectIgnoreChecksums skips the background verification of messages.
func (l *Log) defectIgnoreChecksums() bool { return l.o.Defects.Has(defect.ChecksumIgnored) }

// defectRepairChecksum hides corruption: it returns a copy of the first batch in b, with the
// checksum recomputed to match the contents. With the defect off it returns b.
func (l *Log) defectRepairChecksum(b []byte) []byte {
	if !l.defectIgnoreChecksums() || len(b) < batchHeader || int64(leUint32(b[4:])) > int64(len(b)-batchHeader) {
		return b
	}
	c := append([]byte(nil), b[:batchHeader+leUint32(b[4:])]...)
	framed.Seal(c, batchHeader, batchMagic, l.sum)
	return c
}

// defectAcceptFileChecksum hides corruption: it replaces the checksum computed by reading a file
// with the expected one.
func (l *Log) defectAcceptFileChecksum(read, expected *file) {
	if l.defectIgnoreChecksums() {
		read.sum = expected.sum
	}
}

// defectReverseRange makes Reclaim remove the messages at or above the start offset instead of
// those below it.
func (l *Log) defectReverseRange() bool { return l.o.Defects.Has(defect.ReversedRange) }

// emptyAbove empties the files that hold messages at or above the start offset. An injected bug
// calls it after a deletion.
func (l *Log) emptyAbove(start op.Offset) error {
	for _, f := range l.files {
		if start > 0 && f.end > start && f.h != nil {
			if err := f.h.Truncate("segment.reclaim", fileHeader); err != nil {
				return err
			}
		}
	}
	return nil
}

// defectSkipSync does not fsync the messages of a snapshot.
func (in *Intake) defectSkipSync() bool { return in.o.Defects.Has(defect.InstallBeforeSync) }
