// Package objectstore keeps logs in an object store: S3, or memory.
//
//	schema                                    the schema version
//	logs/LOG.state                            the watermarks, version and writer
//	logs/LOG.batches.END.BASE.VERSION.WRITER  the batches of one commit
//
// A commit writes its batches and then replaces the state with a conditional write.
// A writer that crashes or is fenced in between leaves an object behind. The state
// therefore records which writer made which versions, and readers ignore all other
// objects. Removal deletes them with the rest, by the end offset in their key.
package objectstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"purgelab/cmd/purgelabd/internal/storage/layout"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine/store"
	"purgelab/model/op"
)

const (
	objectsPerRead = 128 // bounds one call of Read
	keysPerListing = 256 // page size of the listings in Logs
	parallelReads  = 16
	openAttempts   = 5 // for Open only; the engine retries later calls itself
)

// Store implements store.Store. It keeps message logs as objects in a Bucket, on S3 or in memory.
type Store struct {
	bucket Bucket
	known  sync.Map // log → the record last read or written, which may be out of date
}

// Open returns a Store that keeps its logs in the bucket b. It checks the bucket's format version, or
// writes it if there is none. It refuses a service that ignores the preconditions of conditional
// writes, because the Store relies on them to reject a stale writer.
func Open(ctx context.Context, b Bucket) (*Store, error) {
	err := prepare(ctx, b)
	for attempt := 1; attempt < openAttempts && errors.Is(err, errBusy); attempt++ {
		err = prepare(ctx, b)
	}
	if err != nil {
		return nil, err
	}
	return &Store{bucket: b}, nil
}

func prepare(ctx context.Context, b Bucket) error {
	schema := []byte(strconv.Itoa(layout.Schema))
	stored, _, err := b.Get(ctx, schemaKey)
	if errors.Is(err, ErrNotFound) {
		if _, err = b.Put(ctx, schemaKey, schema, Absent); err == nil || errors.Is(err, store.ErrConflict) {
			stored, _, err = b.Get(ctx, schemaKey)
		}
	}
	if err != nil {
		return err
	}
	if err := layout.CheckSchema(string(stored)); err != nil {
		return err
	}
	for _, unmet := range []string{Absent, strings.Repeat("0", 32)} {
		if _, err := b.Put(ctx, schemaKey, schema, unmet); err == nil {
			return errors.New("the object store ignores If-Match or If-None-Match, so it cannot fence a second writer")
		} else if !errors.Is(err, store.ErrConflict) {
			return err
		}
	}
	return nil
}

// Volatile reports whether the logs are lost when the process ends.
func (s *Store) Volatile() bool {
	b, ok := s.bucket.(interface{ Volatile() bool })
	return ok && b.Volatile()
}

// Close does nothing: a bucket holds only idle connections.
func (s *Store) Close() error { return nil }

// Load implements store.Store. It returns a log's latest state, which is zero for a missing log.
func (s *Store) Load(ctx context.Context, log string) (store.State, error) {
	r, err := s.record(ctx, log, func(record) bool { return false })
	return r.State, err
}

// Commit implements store.Store. It atomically replaces a log's state and appends batches, provided
// that the stored version is next.Version-1.
func (s *Store) Commit(ctx context.Context, log string, next store.State, batches []store.Batch) error {
	precedes := func(r record) bool { return r.Version == next.Version-1 }
	old, err := s.record(ctx, log, precedes)
	if err != nil {
		return err
	}
	if !precedes(old) {
		return store.ErrConflict
	}
	if old.Writer != next.Writer && len(old.Terms) > 0 {
		if old, err = s.pruneTerms(ctx, log, old); err != nil {
			return err
		}
	}
	if len(batches) > 0 {
		o := object{end: batches[len(batches)-1].End, base: batches[0].Base, version: next.Version, writer: next.Writer}
		if _, err := s.bucket.Put(ctx, o.key(log), layout.EncodeBatches(batches...), Any); err != nil {
			return layout.NoEffect(err) // only the state makes the object visible
		}
	}
	r := old.advance(next, len(batches) > 0)
	if r.tag, err = s.bucket.Put(ctx, stateKey(log), r.encode(), old.tag); err != nil {
		s.known.Delete(log)
		return err
	}
	s.known.Store(log, r)
	return nil
}

// Read implements store.Store. It returns committed batches of a log that overlap the offsets [from,
// to), in order, and may stop early.
func (s *Store) Read(ctx context.Context, log string, from, to op.Offset, maxBytes int) (batches []store.Batch, err error) {
	r, err := s.record(ctx, log, func(r record) bool { return r.End >= to })
	if err != nil || from >= r.End {
		return nil, err
	}
	page := max(1, min(int(to-from), maxBytes, objectsPerRead))
	for after := keyAfter(log, from); len(batches) == 0; page = objectsPerRead {
		listed, err := s.list(ctx, log, after, page)
		if err != nil {
			return nil, err
		}
		var wanted []object
		size, last := 0, len(listed) < page
		for _, o := range listed {
			if len(wanted) > 0 && size >= maxBytes {
				last = false
				break
			}
			if after = o.key(log); !r.committed(o) {
				continue
			}
			if o.base >= to {
				last = true
				break
			}
			wanted, size = append(wanted, o), size+o.size
		}
		if batches, err = s.getAll(ctx, log, wanted); err != nil {
			return nil, err
		}
		batches = slices.DeleteFunc(batches, func(b store.Batch) bool { return b.End <= from || b.Base >= to })
		if last {
			break
		}
	}
	return batches, nil
}

// getAll downloads the given objects of a log and returns their batches in order. It downloads
// several in parallel, because a slow producer leaves many small objects, one per batch.
func (s *Store) getAll(ctx context.Context, log string, objects []object) ([]store.Batch, error) {
	batches := make([][]store.Batch, len(objects))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	for i, o := range objects {
		group.Go(func() (err error) {
			batches[i], err = s.get(ctx, log, o)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return slices.Concat(batches...), nil
}

// get returns the batches of an object, or none if it has just been removed.
func (s *Store) get(ctx context.Context, log string, o object) ([]store.Batch, error) {
	data, _, err := s.bucket.Get(ctx, o.key(log))
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, layout.NoEffect(err)
	}
	batches, err := layout.DecodeBatches(o.key(log), data)
	if err != nil {
		return nil, err
	}
	if base, end := batches[0].Base, batches[len(batches)-1].End; base != o.base || end != o.end {
		return nil, &corrupt.Error{File: o.key(log), What: "offsets", Want: fmt.Sprint(o.base, " to ", o.end), Got: fmt.Sprint(base, " to ", end)}
	}
	return batches, nil
}

// Find implements store.Store. It returns a log's first committed batch that ends after the offset
// from and whose timestamp is at least ts.
func (s *Store) Find(ctx context.Context, log string, from op.Offset, ts op.Timestamp) (store.Batch, bool, error) {
	return layout.Find(ctx, s, log, from, ts)
}

// Remove implements store.Store. It deletes up to limit batches of a log, lowest first, whose end
// offsets lie in the range (after, upTo]. It returns the lower bound of the range for the next call.
func (s *Store) Remove(ctx context.Context, log string, after, upTo op.Offset, limit int) (op.Offset, error) {
	objects, err := s.list(ctx, log, keyAfter(log, after), limit+1)
	if err != nil {
		return after, err
	}
	var keys []string
	next := upTo
	for _, o := range objects {
		if o.end > upTo {
			break
		}
		if len(keys) == limit {
			next = o.end - 1
			break
		}
		keys = append(keys, o.key(log))
	}
	if err := s.bucket.Delete(ctx, keys); err != nil {
		return after, err
	}
	return next, nil
}

// Logs implements store.Store. It returns the sorted names of the logs that begin with prefix. When a
// page of the bucket's listing ends within a log's objects, it skips the rest of them.
func (s *Store) Logs(ctx context.Context, prefix string) (logs []string, err error) {
	for after := ""; ; {
		page, err := s.bucket.List(ctx, logsPrefix+prefix, after, keysPerListing)
		if err != nil {
			return nil, layout.NoEffect(err)
		}
		for _, entry := range page {
			log, _, _ := strings.Cut(strings.TrimPrefix(entry.Key, logsPrefix), ".")
			if after = max(entry.Key, stateKey(log)); layout.CheckName(log) == nil {
				logs = append(logs, log)
			}
		}
		if logs = slices.Compact(logs); len(page) < keysPerListing {
			slices.Sort(logs) // key order differs from name order: "a-b." precedes "a."
			return logs, nil
		}
	}
}

// Drop implements store.Store. It deletes part of a log that is no longer needed, as much as limit
// allows, and reports whether nothing is left.
func (s *Store) Drop(ctx context.Context, log string, limit int) (bool, error) {
	if err := layout.CheckName(log); err != nil {
		return false, err
	}
	entries, err := s.bucket.List(ctx, batchesPrefix(log), "", limit)
	if err != nil {
		return false, layout.NoEffect(err)
	}
	var keys []string
	for _, entry := range entries {
		keys = append(keys, entry.Key)
	}
	if err := s.bucket.Delete(ctx, keys); err != nil || len(keys) == limit {
		return false, err
	}
	defer s.known.Delete(log)
	err = s.bucket.Delete(ctx, []string{stateKey(log)})
	return err == nil, err
}
