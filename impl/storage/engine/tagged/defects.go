package tagged

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/defect"
	"purgelab/impl/observe"
	"purgelab/impl/storage/bookmark"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/purge"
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

// defectLoadOldBookmarks injects two bugs that bring back stale bookmarks at startup. One loads the
// bookmarks of purged generations. The other loads those of a deleted partition that had the same name.
func defectLoadOldBookmarks(o engine.Options, cp *checkpoint, into *bookmark.Log) error {
	switch o.Defects {
	case defect.BookmarkGenerationIgnored:
		return loadPurgedBookmarks(o, cp.Generation, into)
	case defect.NamesakeBookmarks:
		loadDeletedBookmarks(o, cp.Applied, into)
	}
	return nil
}

// loadPurgedBookmarks implements an injected bug that undoes the purge of bookmarks. It loads those
// of earlier generations that are still on disk into the current generation.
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

// loadDeletedBookmarks implements an injected bug in which a re-created, still empty partition
// inherits the bookmarks of its deleted incarnations. Their directories are <dir> for the first and
// <dir>-i<number> for the others.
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

// factsFromRecords implements an injected bug. It returns the partition's state with the start
// offset wrongly rounded down to the beginning of its batch.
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

// defectKeepLeftovers reports whether an injected bug currently blocks the removal of obsolete
// files. With this bug, removal does not resume after a restart. Only the next purge or deletion of
// records starts it again.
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

// defectSkipMarkerDirSync reports whether an injected bug is on that omits a directory fsync: the
// one after the file that records a purge's progress is renamed into place.
func (e *Engine) defectSkipMarkerDirSync() bool { return e.o.Defects.Has(defect.MarkerNoDirSync) }

// defectStartOver injects a bug into the handling of a failed write of the file that marks a purge
// as complete. Instead of only retrying the write, the purge creates the new generation's directory
// again. That is wrong, because the write may have reached the disk despite the error, and the
// directory is then already live.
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

// completeEarly implements an injected bug that swaps two purge steps: it marks the purge as
// complete on disk before it creates the new generation.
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

// defectKeepOldGenerations reports whether the injected bug that sends purged bookmarks in snapshots is
// on. The engine then keeps the files of purged generations, so that there are such bookmarks to send.
func (e *Engine) defectKeepOldGenerations() bool {
	return e.o.Defects.Has(defect.OldGenerationBookmarksTransferred)
}

// defectAddOldBookmarks injects a bug, if it is switched on: it adds the bookmarks of purged
// generations to marks, the bookmarks of an outgoing snapshot.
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
