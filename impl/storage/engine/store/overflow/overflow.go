// Package overflow keeps a store usable while its database is full.
//
// A replica acknowledges appends before the database has them, and removes batches only below a
// checkpoint that the database has reached. A full database would therefore block the deletion that
// frees it. This wrapper writes the commits that do not fit to files in the data directory, and serves
// them as the continuation of their log:
//
//	database   version 1 ... version 7
//	files                              7 → 8    8 → 9    9 → 10
//
// The replica carries on, removal frees the database, and Drain moves the commits there. Meanwhile
// Full tells the driver to refuse appends, so the files hold little more than was under way.
//
// A file counts only if it continues the state that the database holds now. One that was already
// moved, or whose log another writer has changed, is ignored, so the removal of a file needs no fsync.
//
// A file is named <log>.<version>, and is a record (package record) of this CBOR array:
//
//	| state before the commit | state after it | batches |
package overflow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/durable"
	"purgelab/model/op"
)

// Options configures Open.
type Options struct {
	Store store.Store
	// Dir is a directory on FS, which is created when the first commit overflows.
	FS  vfs.FS
	Dir string
	// Room, if not nil, returns the number of bytes that further batches may take on FS.
	Room func() int64
	// NewLock, if not nil, returns a mutex. It makes the Store safe for concurrent use.
	NewLock func() Lock
}

// Lock is a mutex.
type Lock interface {
	Lock()
	Unlock()
}

type noLock struct{}

func (noLock) Lock()   {}
func (noLock) Unlock() {}

// Store implements store.Store. Calls for a log without files go straight to the database.
type Store struct {
	o Options
	// turn is held by a call that uses files, also while it waits for the database.
	turn   Lock
	unsure error // the failed fsync of Dir, after which no file is known to be durable

	// A change of files needs both turn and index; reading needs either.
	index Lock
	files []file // by log and version
}

// Open reads the commits that an earlier process has left in the directory.
func Open(o Options) (*Store, error) {
	o.FS = durable.Fence(o.FS)
	s := &Store{o: o, turn: noLock{}, index: noLock{}}
	if o.NewLock != nil {
		s.turn, s.index = o.NewLock(), o.NewLock()
	}
	if err := s.scan(); err != nil {
		return nil, fmt.Errorf("overflow: open %s: %w", o.Dir, err)
	}
	return s, nil
}

// Full reports whether commits wait for room in the database.
func (s *Store) Full() bool {
	s.index.Lock()
	defer s.index.Unlock()
	return slices.ContainsFunc(s.files, func(f file) bool { return !f.ignored })
}

// errLostCommit marks a corrupt file that Drain has found. The writer of its log was told that the commit
// is durable, and would learn otherwise only from its next call.
var errLostCommit = errors.New("overflow: a commit that waits for room in the database is corrupt")

// Fatal reports whether the process must stop after an error of Drain. After a restart, each replica
// compares its log with its checkpoint. If the error matches vfs.ErrUnsure, the machine must reboot first.
func Fatal(err error) bool { return errors.Is(err, vfs.ErrUnsure) || errors.Is(err, errLostCommit) }

// Drain moves as many commits to the database as fit, and reports whether any did. The driver calls it
// regularly, also after an error that is not Fatal.
func (s *Store) Drain(ctx context.Context) (moved bool, failed error) {
	for _, log := range s.logs("") {
		for more := true; more; {
			var err error
			if more, err = s.moveOne(ctx, log); !errors.Is(err, store.ErrFull) {
				failed = errors.Join(failed, err)
			}
			moved = moved || more
		}
	}
	s.turn.Lock()
	defer s.turn.Unlock()
	return moved, errors.Join(failed, s.unsure)
}

// moveOne moves the oldest waiting commit of a log to the database, and reports whether it did.
func (s *Store) moveOne(ctx context.Context, log string) (moved bool, _ error) {
	s.turn.Lock()
	defer s.turn.Unlock()
	t, err := s.tailOf(ctx, log)
	if err != nil {
		return false, err
	}
	// A commit whose reply was lost, or a power loss, leaves files of commits that the database has.
	if slices.ContainsFunc(s.filesOf(log), func(f file) bool { return f.Next == t.stored }) {
		if err := s.discard(log, t.stored.Version); err != nil {
			return false, err
		}
	}
	if len(t.files) == 0 {
		return false, nil
	}
	first := t.files[0]
	batches, err := s.batchesOf(first)
	if errors.Is(err, corrupt.ErrCorrupt) {
		return false, fmt.Errorf("%w: %w", errLostCommit, err)
	} else if err == nil {
		err = s.o.Store.Commit(ctx, log, first.Next, batches)
	}
	return err == nil, err
}

// tail is the end of a log: its state in the database, and the files that continue it.
type tail struct {
	stored store.State
	files  []file
}

func (t *tail) state() store.State {
	if len(t.files) == 0 {
		return t.stored
	}
	return t.files[len(t.files)-1].Next
}

// tailOf loads the end of a log, and marks its other files as ignored. The caller holds s.turn.
func (s *Store) tailOf(ctx context.Context, log string) (t tail, err error) {
	if t.stored, err = s.o.Store.Load(ctx, log); err != nil {
		return t, err
	}
	for _, f := range s.filesOf(log) {
		if f.damaged && f.Next.Version > t.stored.Version { // a wrong read must not lose a commit
			if err := s.readHeader(f); err != nil {
				return t, err
			}
		}
	}
	s.index.Lock()
	defer s.index.Unlock()
	files := s.filesOf(log)
	for i := range files {
		f := &files[i]
		if f.ignored = f.damaged || f.Prev != t.state(); !f.ignored {
			t.files = append(t.files, *f)
		}
	}
	return t, nil
}

// Load implements store.Store.
func (s *Store) Load(ctx context.Context, log string) (store.State, error) {
	if !s.has(log) {
		return s.o.Store.Load(ctx, log)
	}
	s.turn.Lock()
	defer s.turn.Unlock()
	t, err := s.tailOf(ctx, log)
	return t.state(), err
}

// Commit implements store.Store. It writes to a file if the database is full, or lacks earlier commits
// of the log.
func (s *Store) Commit(ctx context.Context, log string, next store.State, batches []store.Batch) error {
	direct := !s.has(log)
	if direct {
		if err := s.o.Store.Commit(ctx, log, next, batches); !errors.Is(err, store.ErrFull) {
			return err
		}
	}
	s.turn.Lock()
	defer s.turn.Unlock()
	t, err := s.tailOf(ctx, log)
	switch {
	case err != nil && direct: // the attempt may have taken effect, whatever err says
		return fmt.Errorf("%w, and cannot be read: %s", store.ErrFull, err.Error())
	case err != nil:
		return err
	case direct && t.stored == next:
		return nil
	case t.state().Version != next.Version-1:
		return store.ErrConflict
	case !direct && len(t.files) == 0:
		err := s.o.Store.Commit(ctx, log, next, batches)
		if err == nil {
			_ = s.discard(log, allVersions) // they can never continue the log; the next commit tries again
		}
		if !errors.Is(err, store.ErrFull) {
			return err
		}
	}
	return s.write(file{log: log, header: header{Prev: t.state(), Next: next}}, batches)
}

// Read implements store.Store.
func (s *Store) Read(ctx context.Context, log string, from, to op.Offset, maxBytes int) ([]store.Batch, error) {
	if !s.has(log) {
		return s.o.Store.Read(ctx, log, from, to, maxBytes)
	}
	s.turn.Lock()
	defer s.turn.Unlock()
	t, err := s.tailOf(ctx, log)
	if err != nil {
		return nil, err
	}
	if batches, err := s.o.Store.Read(ctx, log, from, to, maxBytes); err != nil || len(batches) > 0 {
		return batches, err
	}
	batches, err := s.search(t, func(end op.Offset, _ op.Timestamp) bool { return end > from })
	n := 0
	for size := 0; n < len(batches) && batches[n].Base < to && (n == 0 || size < maxBytes); n++ {
		size += len(batches[n].Data)
	}
	return batches[:n], err
}

// Find implements store.Store.
func (s *Store) Find(ctx context.Context, log string, from op.Offset, ts op.Timestamp) (store.Batch, bool, error) {
	if !s.has(log) {
		return s.o.Store.Find(ctx, log, from, ts)
	}
	s.turn.Lock()
	defer s.turn.Unlock()
	t, err := s.tailOf(ctx, log)
	if err != nil {
		return store.Batch{}, false, err
	}
	if b, found, err := s.o.Store.Find(ctx, log, from, ts); err != nil || found {
		return b, found, err
	}
	batches, err := s.search(t, func(end op.Offset, at op.Timestamp) bool { return end > from && at >= ts })
	if len(batches) == 0 {
		return store.Batch{}, false, err
	}
	return batches[0], true, nil
}

// search returns the first batch in the files that matches, and the later ones of its file. All
// batches after one that matches must match too.
func (s *Store) search(t tail, matches func(end op.Offset, at op.Timestamp) bool) ([]store.Batch, error) {
	for _, f := range t.files {
		if f.Prev.Version > 0 && f.Next.End > max(f.Prev.End, f.removed) && matches(f.Next.End, f.Next.Timestamp) {
			batches, err := s.batchesOf(f)
			return slices.DeleteFunc(batches, func(b store.Batch) bool { return !matches(b.End, b.Timestamp) }), err
		}
	}
	return nil, nil
}

// Remove implements store.Store. Batches that are still in files are only marked, and never reach the
// database. A restart forgets the marks, but then the engine repeats its removal.
func (s *Store) Remove(ctx context.Context, log string, after, upTo op.Offset, limit int) (op.Offset, error) {
	if s.has(log) {
		s.turn.Lock()
		s.index.Lock()
		files := s.filesOf(log)
		for i := range files {
			if f := &files[i]; after <= max(f.removed, f.Prev.End) {
				f.removed = max(f.removed, upTo)
			}
		}
		s.index.Unlock()
		s.turn.Unlock()
	}
	return s.o.Store.Remove(ctx, log, after, upTo, limit)
}

// Logs implements store.Store.
func (s *Store) Logs(ctx context.Context, prefix string) ([]string, error) {
	own := s.logs(prefix) // first, so that a log that Drain moves meanwhile is not missed
	logs, err := s.o.Store.Logs(ctx, prefix)
	if err != nil {
		return nil, err
	}
	logs = append(logs, own...)
	slices.Sort(logs)
	return slices.Compact(logs), nil
}

// Drop implements store.Store.
func (s *Store) Drop(ctx context.Context, log string, limit int) (bool, error) {
	if s.has(log) {
		s.turn.Lock()
		err := s.discard(log, allVersions)
		s.turn.Unlock()
		if err != nil {
			return false, err
		}
	}
	return s.o.Store.Drop(ctx, log, limit)
}

// has reports whether a log has files.
func (s *Store) has(log string) bool {
	s.index.Lock()
	defer s.index.Unlock()
	return len(s.filesOf(log)) > 0
}

// logs returns the logs with the prefix that have files.
func (s *Store) logs(prefix string) (logs []string) {
	s.index.Lock()
	defer s.index.Unlock()
	for _, f := range s.files {
		if strings.HasPrefix(f.log, prefix) {
			logs = append(logs, f.log)
		}
	}
	return slices.Compact(logs)
}
