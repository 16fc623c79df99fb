// Package slatestore keeps logs in SlateDB.
//
//	schema           the schema version
//	owner            a random ID of the process that opened the database last
//	garbage          the bytes deleted since the last full compaction, in decimal
//	state/LOG        the watermarks, version and writer
//	batch/LOG/END    one batch; END is a big-endian 64-bit integer
//
// SlateDB has one writer process, which fences its predecessor when it opens the
// database. A lock per log in that process therefore suffices to compare versions.
package slatestore

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/cmd/purgelabd/internal/storage/layout"
	"purgelab/cmd/purgelabd/internal/storage/slatedb"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine/store"
	"purgelab/model/op"
)

const (
	schemaKey    = "schema"
	ownerKey     = "owner"
	garbageKey   = "garbage"
	statePrefix  = "state/"
	closeTimeout = 10 * time.Second
	scanPage     = 32 // entries per native call
	removeBytes  = 16 << 20
)

// Store implements store.Store. It keeps message logs in a SlateDB database.
type Store struct {
	at         slatedb.Location
	owner      string          // random; see ownerKey
	life       context.Context // ends with Close
	end        context.CancelFunc
	background sync.WaitGroup
	locks      sync.Map     // log → chan struct{} of capacity 1
	dropped    sync.Map     // log → the op.Offset up to which Drop has deleted, to skip the tombstones
	garbage    atomic.Int64 // bytes deleted since the last full compaction

	mu        sync.Mutex
	session   *session
	reopening *reopening // nil if none is in progress
}

// Open opens or creates a database. The native library must be loaded.
func Open(ctx context.Context, at slatedb.Location) (*Store, error) {
	// Opening for writing changes the manifest, so a reader checks the schema first.
	// OpenReader fails on a new database. Any other failure recurs in slatedb.Open below.
	if reader, err := slatedb.OpenReader(ctx, at); err == nil {
		_, err := checkSchema(ctx, reader)
		if err = errors.Join(err, reader.Close(ctx)); err != nil {
			return nil, err
		}
	}
	db, err := slatedb.Open(ctx, at, settings)
	if err != nil {
		return nil, classify(err)
	}
	s := &Store{at: at, owner: rand.Text()}
	s.life, s.end = context.WithCancel(context.Background())
	s.session = s.newSession(db)
	if err := s.claim(ctx, db); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	every := reclaimEvery
	s.background.Go(func() { s.reclaimUntilClosed(every) })
	return s, nil
}

// claim initializes a newly opened database. It checks or writes the schema version, and records
// this process as the owner, so that a takeover by another process can be detected later.
func (s *Store) claim(ctx context.Context, db *slatedb.DB) error {
	existed, err := checkSchema(ctx, db)
	if err == nil {
		err = s.loadGarbage(ctx, db, existed)
	}
	if err == nil {
		err = db.Write(ctx, nil, []slatedb.Entry{
			{Key: []byte(schemaKey), Value: []byte(strconv.Itoa(layout.Schema))},
			{Key: []byte(ownerKey), Value: []byte(s.owner)},
			s.addGarbage(0),
		})
	}
	if err != nil {
		return err
	}
	return db.Flush(ctx)
}

func checkSchema(ctx context.Context, db *slatedb.DB) (found bool, err error) {
	version, found, err := db.Get(ctx, []byte(schemaKey))
	if err != nil || !found {
		return false, classify(err)
	}
	return true, layout.CheckSchema(string(version))
}

// Close shuts the database down.
func (s *Store) Close() error {
	s.mu.Lock()
	s.end()
	s.mu.Unlock()
	s.background.Wait()
	stopped := s.session.Stopped()
	if err := s.session.close(); stopped == nil && slatedb.KindOf(err) != slatedb.Fenced {
		return err
	}
	return nil
}

// Load implements store.Store. SlateDB makes a write visible before it is durable, so Load flushes
// the database after reading. The state that it returns therefore survives a crash.
func (s *Store) Load(ctx context.Context, log string) (state store.State, err error) {
	err = s.use(ctx, func(db *session) error {
		if state, err = readState(ctx, db.DB, log); err != nil {
			return err
		}
		return db.Flush(ctx)
	})
	return state, err
}

// Commit implements store.Store. It atomically replaces a log's state and appends batches, provided
// that the stored version is next.Version-1.
func (s *Store) Commit(ctx context.Context, log string, next store.State, batches []store.Batch) error {
	value, err := binary.Append(nil, binary.BigEndian, next)
	if err != nil {
		return layout.NoEffect(err)
	}
	entries := []slatedb.Entry{{Key: stateKey(log), Value: value}}
	for _, b := range batches {
		entries = append(entries, slatedb.Entry{Key: batchKey(log, b.End), Value: layout.EncodeBatches(b)})
	}
	return s.use(ctx, func(db *session) error { return s.swap(ctx, db, log, next.Version-1, nil, entries) })
}

// swap is a compare-and-swap on a log: if the log is at the given version, it applies deletes and
// puts atomically and flushes them. If ctx ends, swap returns, but the write goes on and holds the
// log's lock until it finishes. The write is not cancelled, because SlateDB could still apply it
// after the next swap has checked the version.
func (s *Store) swap(ctx context.Context, db *session, log string, version int64, deletes [][]byte, puts []slatedb.Entry) error {
	held, _ := s.locks.LoadOrStore(log, make(chan struct{}, 1))
	lock := held.(chan struct{})
	select {
	case lock <- struct{}{}:
	case <-ctx.Done():
		return layout.NoEffect(ctx.Err())
	}
	state, err := readState(ctx, db.DB, log)
	if err == nil && state.Version != version {
		err = store.ErrConflict
	}
	if err != nil {
		<-lock
		return err
	}
	result := make(chan error, 1)
	go func() {
		result <- db.Write(db.life, deletes, puts)
		<-lock
	}()
	select {
	case err := <-result:
		if err != nil {
			return err
		}
		return db.Flush(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func readState(ctx context.Context, db *slatedb.DB, log string) (state store.State, err error) {
	if err := layout.CheckName(log); err != nil {
		return state, err
	}
	value, found, err := db.Get(ctx, stateKey(log))
	if err != nil || !found {
		return state, layout.NoEffect(err)
	}
	if n, err := binary.Decode(value, binary.BigEndian, &state); err != nil || n != len(value) {
		return state, &corrupt.Error{File: statePrefix + log, What: "size of the state", Want: binary.Size(state), Got: len(value)}
	}
	return state, nil
}

// Read implements store.Store. It returns committed batches of a log that overlap the offsets [from,
// to), in order, and may stop early.
func (s *Store) Read(ctx context.Context, log string, from, to op.Offset, maxBytes int) (batches []store.Batch, err error) {
	var malformed error
	size, page := 0, max(1, min(int(to-from), maxBytes, scanPage))
	err = s.scan(ctx, log, from, math.MaxInt64, page, func(e slatedb.Entry) bool {
		var decoded []store.Batch
		if decoded, malformed = layout.DecodeBatches(fmt.Sprintf("%q", e.Key), e.Value); malformed != nil || decoded[0].Base >= to {
			return false
		}
		batches, size = append(batches, decoded[0]), size+len(decoded[0].Data)
		return size < maxBytes
	})
	if err = errors.Join(err, malformed); err != nil {
		return nil, err
	}
	return batches, nil
}

// Find implements store.Store. It returns a log's first committed batch that ends after the offset
// from and whose timestamp is at least ts.
func (s *Store) Find(ctx context.Context, log string, from op.Offset, ts op.Timestamp) (store.Batch, bool, error) {
	return layout.Find(ctx, s, log, from, ts)
}

// Remove implements store.Store. SlateDB has no range deletion, so Remove writes one tombstone per
// batch. Scanning for the keys also reads their values, so one call stops after removeBytes of data.
func (s *Store) Remove(ctx context.Context, log string, after, upTo op.Offset, limit int) (op.Offset, error) {
	var keys [][]byte
	next, bytes := upTo, 0
	err := s.scan(ctx, log, after, upTo, min(limit, scanPage), func(e slatedb.Entry) bool {
		keys, bytes = append(keys, slices.Clone(e.Key)), bytes+len(e.Key)+len(e.Value)
		more := len(keys) < limit && bytes < removeBytes
		if !more {
			next = op.Offset(binary.BigEndian.Uint64(e.Key[len(e.Key)-8:]))
		}
		return more
	})
	if err == nil && len(keys) > 0 {
		err = s.use(ctx, func(db *session) error {
			if err := db.Write(ctx, keys, []slatedb.Entry{s.addGarbage(int64(bytes))}); err != nil {
				return err
			}
			return db.Flush(ctx)
		})
	}
	if err != nil {
		return after, err
	}
	return next, nil
}

// Logs implements store.Store. It returns the sorted names of the stored logs that have the prefix.
func (s *Store) Logs(ctx context.Context, prefix string) (logs []string, err error) {
	err = s.use(ctx, func(db *session) (err error) {
		logs, err = readLogs(ctx, db.DB, prefix)
		return err
	})
	return logs, layout.NoEffect(err)
}

func readLogs(ctx context.Context, db *slatedb.DB, prefix string) (logs []string, err error) {
	err = db.Scan(ctx, stateKey(prefix), stateKey(prefix+"\xff"), scanPage, func(e slatedb.Entry) bool {
		logs = append(logs, string(e.Key[len(statePrefix):]))
		return true
	})
	return logs, err
}

// Drop implements store.Store. It deletes part of a log that is no longer needed, as much as limit
// allows, and reports whether nothing is left.
func (s *Store) Drop(ctx context.Context, log string, limit int) (bool, error) {
	state, err := s.Load(ctx, log)
	if err != nil || state.Version == 0 {
		return err == nil, err
	}
	after, _ := s.dropped.LoadOrStore(log, op.Offset(0))
	next, err := s.Remove(ctx, log, after.(op.Offset), state.End, limit)
	if err != nil || next < state.End {
		s.dropped.Store(log, next)
		return false, err
	}
	s.dropped.Delete(log)
	err = s.use(ctx, func(db *session) error { return s.swap(ctx, db, log, state.Version, [][]byte{stateKey(log)}, nil) })
	if err == store.ErrConflict {
		return false, nil // a late commit may have added batches
	} else if err != nil {
		return false, err
	}
	s.locks.Delete(log)
	return true, nil
}

// scan calls visit, in order, for each batch of a log whose end offset is in (after, upTo], until
// visit returns false. It reads page entries at a time.
func (s *Store) scan(ctx context.Context, log string, after, upTo op.Offset, page int, visit func(slatedb.Entry) bool) error {
	if err := layout.CheckName(log); err != nil || after >= upTo {
		return err
	}
	successor := func(end op.Offset) []byte { return append(batchKey(log, max(end, 0)), 0) }
	return layout.NoEffect(s.use(ctx, func(db *session) error { return db.Scan(ctx, successor(after), successor(upTo), page, visit) }))
}

func stateKey(log string) []byte { return []byte(statePrefix + log) }

func batchKey(log string, end op.Offset) []byte {
	return binary.BigEndian.AppendUint64([]byte("batch/"+log+"/"), uint64(end))
}

func classify(err error) error {
	switch slatedb.KindOf(err) {
	case slatedb.Fenced:
		return fmt.Errorf("%w: fenced by another process: %w", store.ErrConflict, err)
	case slatedb.Data:
		return &corrupt.Error{File: "slatedb", What: "database", Want: "intact objects", Got: err}
	}
	return err
}
