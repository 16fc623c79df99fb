package segment

import (
	"purgelab/impl/defect"
	"purgelab/impl/framed"
)

// This file holds the defects of this package; see package defect.

// defectIgnoreChecksums skips the background verification of messages.
func (l *Log) defectIgnoreChecksums() bool { return l.o.Defects.Has(defect.ChecksumIgnored) }

// defectRepairChecksum returns the batch at the start of b with a checksum that matches its
// contents. Without the defect it returns b.
func (l *Log) defectRepairChecksum(b []byte) []byte {
	if !l.defectIgnoreChecksums() || len(b) < batchHeader || int64(leUint32(b[4:])) > int64(len(b)-batchHeader) {
		return b
	}
	c := append([]byte(nil), b[:batchHeader+leUint32(b[4:])]...)
	framed.Seal(c, batchHeader, batchMagic, l.sum)
	return c
}

// defectAcceptFileChecksum gives the file that was read the checksum that is expected of it.
func (l *Log) defectAcceptFileChecksum(read, expected *file) {
	if l.defectIgnoreChecksums() {
		read.sum = expected.sum
	}
}

// defectSkipSync does not fsync the messages of a snapshot.
func (in *Intake) defectSkipSync() bool { return in.o.Defects.Has(defect.InstallBeforeSync) }
