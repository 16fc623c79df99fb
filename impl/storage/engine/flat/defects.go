package flat

import (
	"fmt"
	"strings"

	"purgelab/impl/defect"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// This file holds the defects of this package; see package defect.

// Startup.

// defectIgnoreCorruptRecord makes the engine treat a corrupt metadata file (package record) as if it
// did not exist, instead of reporting the corruption.
func (o *Options) defectIgnoreCorruptRecord() bool { return o.Defects.Has(defect.DamagedRecordAbsent) }

// defectWrongFloor injects two bugs that corrupt the purge boundary, which is the last op that the
// latest purge removed. One bug resets the boundary to 0. The other inherits a higher boundary from
// a deleted partition that had the same name.
func (e *Engine) defectWrongFloor() {
	switch e.o.Defects {
	case defect.FloorNotKept:
		e.facts.Boundary = 0
	case defect.FloorKeptAcrossIncarnations:
		e.facts.Boundary = max(e.facts.Boundary, deletedPartitionFloor(e.o))
	}
}

// deletedPartitionFloor is part of an injected bug in which a re-created partition inherits the
// purge boundary (the last purged op) of its deleted predecessors. It returns the highest boundary
// stored in their directories: <dir> for the first incarnation and <dir>-i<number> for the others.
func deletedPartitionFloor(o Options) (highest op.Number) {
	first, _, _ := strings.Cut(o.Dir, "-i")
	for i := o.Identity.Incarnation - 1; i > 0; i-- {
		if o.Identity.Incarnation, o.Dir = i, first; i > 1 {
			o.Dir = fmt.Sprintf("%s-i%d", first, i)
		}
		if r, err := readReset(&o); err == nil {
			highest = max(highest, r.floor)
		}
	}
	return highest
}

// Purges.

// defectResetAgain makes a retried purge remove the messages again, although only the removal of
// bookmarks was left to do.
func (e *Engine) defectResetAgain() bool { return e.o.Defects.Has(defect.RetryResetsAgain) }

// defectCommitDuringCleanup allows a bookmark to be stored while a purge is removing the bookmarks.
func (e *Engine) defectCommitDuringCleanup() bool { return e.o.Defects.Has(defect.CommitDuringCleanup) }

// defectCompleteFirst records a purge as complete before it has unlinked the bookmark files and
// fsynced their directories.
func (t *wipe) defectCompleteFirst() {
	if t.e.o.Defects.Has(defect.CompleteBeforeCleanup) {
		t.steps = append(t.steps[:len(t.steps)-3], (*wipe).complete, (*wipe).unlinkBookmarks, (*wipe).syncBookmarks)
	}
}

// defectAdvanceEarly advances the generation before purge.reset, the file that commits the purge,
// is written.
func (t *wipe) defectAdvanceEarly() {
	if t.e.o.Defects.Has(defect.AdvancedOnFailure) {
		t.e.facts.Generation = t.reset.generation
	}
}

// defectSkipDirSync makes a purge skip the directory fsync after it unlinks the bookmark files, so a
// power loss can bring them back.
func (t *wipe) defectSkipDirSync() bool { return t.e.o.Defects.Has(defect.BookmarkNoDirSync) }

func (t *wipe) defectIgnoreUnlinkError(err error) bool {
	return t.ignores(defect.UnlinkFailureIgnored, err)
}

func (t *wipe) defectIgnoreDirSyncError(err error) bool {
	return t.ignores(defect.DirsyncFailureIgnored, err)
}

func (t *wipe) defectIgnoreCompletionError(err error) bool {
	return t.ignores(defect.CompletionFailureIgnored, err)
}

// ignores reports whether the purge wrongly continues after err, which it does if err is an I/O
// error and the injected bug d is switched on.
func (t *wipe) ignores(d defect.Set, err error) bool {
	return err != nil && t.e.o.Defects.Has(d) && vfs.Failed(err)
}

// Snapshots.

// defectKeepOwnFloor makes the receiver of a snapshot keep its own floor (the last op that its
// latest purge covers) instead of taking the sender's.
func (m *imported) defectKeepOwnFloor() {
	if m.o.Defects.Has(defect.BoundaryNotRebased) && m.own.Boundary > 0 {
		m.floor = m.own.Boundary
	}
}

// defectSkipDirSyncs injects a bug, if it is switched on: a received snapshot is written without any
// directory fsync.
func (m *imported) defectSkipDirSyncs() {
	if m.o.Defects.Has(defect.StagedRenameWithoutSync) {
		m.o.FS = noDirSync{m.o.FS}
	}
}

type noDirSync struct{ vfs.FS }

// SyncDir implements vfs.FS. It reports success without fsyncing the directory.
func (noDirSync) SyncDir(vfs.Label, string) error { return nil }
