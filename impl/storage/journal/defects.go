package journal

import "purgelab/impl/defect"

// This file holds the defects of this package; see package defect.

// defectRetrySync reports whether an injected bug is on that retries a failed fsync and trusts the
// second result, although the first failure may have dropped the data.
func (j *Journal) defectRetrySync() bool { return j.o.Defects.Has(defect.SyncRetried) }

// defectSkipDirSync skips the directory fsync after a journal file is created, so a power loss can
// lose the whole file.
func (j *Journal) defectSkipDirSync() bool { return j.o.Defects.Has(defect.JournalRollNoDirSync) }

// defectTrustRecovered makes Open treat the frames that it reads as durable without fsyncing them,
// although they may be only in the page cache.
func (j *Journal) defectTrustRecovered() bool { return j.o.Defects.Has(defect.RecoveredNotSynced) }
