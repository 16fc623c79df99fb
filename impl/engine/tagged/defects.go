package tagged

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/bookmark"
	"purgelab/impl/defect"
	"purgelab/impl/engine"
	"purgelab/impl/observe"
	"purgelab/impl/purge"
	"purgelab/model/op"
)

// This file holds the defects of this package; see package defect.

// Startup.

// defectDiscardCheckpoint discards, at startup, everything stored since the last purge, so that the
// whole journal is replayed into the current generation. With the defect off it returns cp.
func defectDiscardCheckpoint(o engine.Options, cp checkpoint, m engine.Marker) (checkpoint, error) {
	if !o.Defects.Has(defect.ReplayBelowBoundary) || m.State != purge.Complete {
		return cp, nil
	}
	if err := purge.MakeFolder(o.FS, o.Dir, cp.Generation); err != nil {
		return cp, err
	}
	cp = checkpoint{
		Generation: cp.Generation, Settled: cp.Settled, Boundary: cp.Boundary, Applied: engine.Bootstrap,
		Bookmarks: bookmark.Capture{Number: 1}, InStore: cp.InStore,
	}
	return cp, writeCheckpoint(o.FS, "engine.open.forget", o.Dir, o.Identity, &cp)
}

// defectReplayPurgedOps makes journal replay at startup also apply the ops from before the last purge.
func (e *Engine) defectReplayPurgedOps(m engine.Marker) {
	if e.o.Defects.Has(defect.ReplayBelowBoundary) && m.State == purge.Complete {
		e.skip = 0
	}
}

// defectLoadOldBookmarks injects a bug that brings back stale bookmarks at startup: depending on
// the defect, those of purged generations or those of a deleted partition of the same name.
func defectLoadOldBookmarks(o engine.Options, cp *checkpoint, into *bookmark.Log) error {
	switch o.Defects {
	case defect.BookmarkGenerationIgnored:
		return loadPurgedBookmarks(o, cp.Generation, into)
	case defect.NamesakeBookmarks:
		loadDeletedBookmarks(o, cp.Applied, into)
	}
	return nil
}

// loadPurgedBookmarks loads the bookmarks of earlier generations that are still on the disk.
func loadPurgedBookmarks(o engine.Options, present op.Generation, into *bookmark.Log) error {
	gens, err := purge.Folders(o.FS, o.Dir)
	if err != nil {
		return err
	}
	for _, g := range gens {
		if g >= present {
			break
		}
		cp, found, err := readCheckpoint(o.FS, o.Dir, o.Identity, g)
		if err != nil {
			return err
		}
		if !found {
			cp = checkpoint{Bookmarks: bookmark.Capture{Number: 1}}
		}
		old, _, err := bookmark.Open(bookmark.Options{
			FS: o.FS, Dir: purge.Folder(o.Dir, g), Identity: o.Identity, Generation: g,
			Number: cp.Bookmarks.Number, Length: cp.Bookmarks.Length, Applied: cp.Applied,
		})
		if err != nil {
			continue // the generation's directory is partly removed
		}
		into.Adopt(old, present)
		old.Close()
	}
	return nil
}

// loadDeletedBookmarks loads the bookmarks of earlier incarnations into an empty partition.
// Their directories are <dir> for the first and <dir>-i<number> for the others.
func loadDeletedBookmarks(o engine.Options, applied op.Number, into *bookmark.Log) {
	first, _, _ := strings.Cut(o.Dir, "-i")
	for i := o.Identity.Incarnation - 1; i > 0 && applied == engine.Bootstrap; i-- {
		old := o
		if old.Identity.Incarnation, old.Dir = i, first; i > 1 {
			old.Dir = fmt.Sprintf("%s-i%d", first, i)
		}
		m, err := purge.Read(old.FS, old.Dir, old.Identity)
		if err != nil {
			continue
		}
		g := m.Before
		if m.State == purge.Complete {
			g = m.Generation
		}
		cp, _, err := readCheckpoint(old.FS, old.Dir, old.Identity, g)
		if err != nil {
			continue
		}
		cp.Generation, cp.Bookmarks.Number = g, max(1, cp.Bookmarks.Number)
		if marks, _, err := bookmark.Open(bookmarkOptions(old, &cp)); err == nil {
			into.Adopt(marks, 0)
			marks.Close()
		}
	}
}

// Deleting records.

// defectStartFromRecords reports whether an injected bug makes the engine report the first offset
// of its first stored batch as the start offset, although part of that batch may be deleted.
func (e *Engine) defectStartFromRecords() bool { return e.o.Defects.Has(defect.EarliestFromRecords) }

// factsFromRecords returns the partition's state summary with a wrong start offset, for an injected
// bug: the first offset of the batch that contains the true start offset.
func (e *Engine) factsFromRecords() engine.Facts {
	f := e.facts
	if base, _, ok := e.msgs.BatchAt(f.Start); ok {
		f.Start = base
	}
	return f
}

// defectDeleteTooMuch runs after a deletion of records. It wrongly deletes the rest of the batch
// that contains the cutoff, or moves every bookmark to the last message.
func (e *Engine) defectDeleteTooMuch(kind engine.EffectKind) {
	if kind != engine.Advance {
		return
	}
	switch f := &e.facts; e.o.Defects {
	case defect.WholeBatchDeleted:
		if base, end, ok := e.msgs.BatchAt(f.Start); ok && base < f.Start {
			f.Start = min(end, f.End)
		}
	case defect.DeleteMovesBookmarks:
		for _, b := range e.marks.All() {
			b.Position.Offset = f.End - 1
			e.marks.Overwrite(b.Key, b.Position)
		}
	}
}

// defectKeepLeftovers leaves the obsolete files that startup found on disk until the next purge or
// deletion.
func (e *Engine) defectKeepLeftovers() bool {
	return e.o.Defects.Has(defect.ReclaimNotResumed) && e.facts.Generation == e.opened.Generation && e.facts.Start == e.opened.Start
}

// Checkpoints and purges.

// defectSkipMessageSync writes a checkpoint without an fsync of its messages.
func (t *Task) defectSkipMessageSync() {
	if t.e.o.Defects.Has(defect.CheckpointBeforeSync) {
		t.next = (*Task).syncBookmarks
	}
}

// defectLocalBoundary makes a purge cover every op in the local journal, instead of ending at the
// purge's own op.
func (t *Task) defectLocalBoundary() {
	if t.e.o.Defects.Has(defect.LocalBoundary) {
		t.marker.Boundary = max(t.marker.Boundary, t.e.o.HighestOp())
	}
}

// defectSkipMarkerDirSync skips the directory fsync after the purge marker is renamed into place.
func (e *Engine) defectSkipMarkerDirSync() bool { return e.o.Defects.Has(defect.MarkerNoDirSync) }

// defectStartOver makes a purge that failed to write its completion marker go back a step and
// recreate the new generation's directory. That is wrong, because the marker may have reached the
// disk despite the error, and then refers to that directory.
func (t *Task) defectStartOver() {
	if t.e.o.Defects.Has(defect.CompletionStartedOver) {
		t.next = (*Task).change
	}
}

// defectCompleteEarly makes a purge record its completion before it creates the new generation.
func (t *Task) defectCompleteEarly() {
	if t.e.o.Defects.Has(defect.CompleteEarly) {
		t.next = (*Task).completeEarly
	}
}

// completeEarly marks the purge as complete and only then creates the new generation.
func (t *Task) completeEarly() (bool, observe.Action, error) {
	m := t.marker
	m.State = purge.Complete
	if err := t.e.writeMarker(m); err != nil {
		return false, "", fmt.Errorf("engine: purge at op %d: %w", t.cp.Applied, err)
	}
	if _, _, err := t.change(); err != nil {
		return false, "", err
	}
	return t.complete()
}

// Snapshots.

// defectKeepOldGenerations delays the removal of purged generations. That alone is harmless, but it
// leaves old bookmarks on disk for defectAddOldBookmarks to put into a snapshot.
func (e *Engine) defectKeepOldGenerations() bool {
	return e.o.Defects.Has(defect.OldGenerationBookmarksTransferred)
}

// defectAddOldBookmarks adds the bookmarks of purged generations to those of a snapshot.
func (e *Engine) defectAddOldBookmarks(marks []engine.BookmarkEntry) ([]engine.BookmarkEntry, error) {
	if !e.o.Defects.Has(defect.OldGenerationBookmarksTransferred) {
		return marks, nil
	}
	gens, err := purge.Folders(e.o.FS, e.o.Dir)
	for _, g := range gens {
		if g >= e.cp.Generation {
			break
		}
		cp, _, err := readCheckpoint(e.o.FS, e.o.Dir, e.o.Identity, g)
		if err != nil {
			return nil, err
		}
		cp.Generation = g
		old, err := bookmark.Table(bookmarkOptions(e.o, &cp))
		if err != nil {
			return nil, err
		}
		for _, b := range old {
			i := slices.IndexFunc(marks, func(x engine.BookmarkEntry) bool { return !x.Key.Less(b.Key) })
			if i < 0 {
				i = len(marks)
			}
			if b.Position.Offset < e.cp.End && (i == len(marks) || marks[i].Key != b.Key) {
				b.Position.Generation, b.Op = e.cp.Generation, e.cp.Applied
				marks = slices.Insert(marks, i, b)
			}
		}
	}
	return marks, err
}

// defectSendDeleted lets a snapshot send messages that were deleted after it was offered.
func (x *export) defectSendDeleted(start *op.Offset) {
	if x.e.o.Defects.Has(defect.DeletedTravels) {
		*start = 0
	}
}

// defectKeepOwnBoundary makes the receiver of a snapshot keep the op number of its own last purge
// instead of taking the sender's.
func (m *imported) defectKeepOwnBoundary() {
	if m.o.Defects.Has(defect.BoundaryNotRebased) && m.o.Own.Boundary > 0 {
		m.cp.Boundary = m.o.Own.Boundary
	}
}

// defectSkipDirSyncs writes a snapshot without any fsync of a directory.
func (m *imported) defectSkipDirSyncs() bool { return m.o.Defects.Has(defect.StagedRenameWithoutSync) }
