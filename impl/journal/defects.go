package journal

import "purgelab/impl/defect"

// This file holds the defects of this package; see package defect.

// defectRetrySync repeats a failed fsync and trusts the second result.
func (j *Journal) defectRetrySync() bool { return j.o.Defects.Has(defect.SyncRetried) }

// defectSkipDirSync does not make the name of a new file durable.
func (j *Journal) defectSkipDirSync() bool { return j.o.Defects.Has(defect.JournalRollNoDirSync) }

// defectTrustRecovered treats the recovered frames as durable without an fsync.
func (j *Journal) defectTrustRecovered() bool { return j.o.Defects.Has(defect.RecoveredNotSynced) }
