// Package memstore is a deterministic in-memory store with injected failures. The simulator
// and the tests run the engine over it. It is not safe for concurrent use.
package memstore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"purgelab/impl/storage/engine/store"
	"purgelab/model/op"
)

// Fault is the way in which an injected failure affects one call to the store.
type Fault uint8

const (
	// None lets the call succeed.
	None Fault = iota
	// Refused fails with store.ErrNoEffect.
	Refused
	// RequestLost has no effect and fails with an unknown outcome.
	RequestLost
	// ReplyLost takes effect and fails with an unknown outcome.
	ReplyLost
	// Delayed fails with an unknown outcome, and takes effect at a later call of Deliver.
	Delayed
	// Fenced fails with store.ErrConflict, like a store that another process has opened.
	Fenced
)

// ErrTimeout is the error of an injected failure with an unknown outcome.
var ErrTimeout = errors.New("memstore: injected timeout")

// Store implements store.Store. The zero value is an empty store that never fails.
type Store struct {
	// Inject, if not nil, chooses the fault of each call. method is the name of the method.
	Inject func(method, log string) Fault
	// Capacity, if not 0, limits the bytes of all batches. A commit beyond it fails with
	// store.ErrFull, and so does every commit if it is negative.
	Capacity int

	logs    map[string]*contents
	delayed []func() error
}

type contents struct {
	state   store.State
	batches []store.Batch
}

// above returns the index of the first batch with End > o.
func (c *contents) above(o op.Offset) int {
	return sort.Search(len(c.batches), func(i int) bool { return c.batches[i].End > o })
}

// Deliver executes the oldest call that an injected fault has delayed, although its caller has
// already given up. It reports whether there was such a call.
func (s *Store) Deliver() bool {
	if len(s.delayed) == 0 {
		return false
	}
	effect := s.delayed[0]
	s.delayed = s.delayed[1:]
	_ = effect() // its caller has given up
	return true
}

// Clone returns a copy of the logs, as a backup would.
func (s *Store) Clone() *Store {
	c := &Store{logs: map[string]*contents{}}
	for _, name := range slices.Sorted(maps.Keys(s.logs)) {
		c.logs[name] = &contents{s.logs[name].state, cloneBatches(s.logs[name].batches)}
	}
	return c
}

// Restore replaces the logs with those of a backup.
func (s *Store) Restore(backup *Store) { s.logs = backup.Clone().logs }

// Batches returns the stored batches of a log without copying them, so that a test can
// examine or corrupt them.
func (s *Store) Batches(log string) []store.Batch { return s.get(log).batches }

// Bytes returns the size of the batches of all logs.
func (s *Store) Bytes() (bytes int) {
	for _, name := range slices.Sorted(maps.Keys(s.logs)) {
		bytes += size(s.logs[name].batches)
	}
	return bytes
}

func size(batches []store.Batch) (bytes int) {
	for i := range batches {
		bytes += len(batches[i].Data)
	}
	return bytes
}

// Load implements store.Store. It returns the state of the named log.
func (s *Store) Load(ctx context.Context, log string) (store.State, error) {
	return call(ctx, s, "Load", log, func() (store.State, error) { return s.get(log).state, nil })
}

// Commit implements store.Store. It adds batches to a log and sets the log's state to next.
func (s *Store) Commit(ctx context.Context, log string, next store.State, batches []store.Batch) error {
	batches = cloneBatches(batches)
	_, err := call(ctx, s, "Commit", log, func() (none struct{}, err error) {
		c := s.get(log)
		if c.state.Version != next.Version-1 {
			return none, store.ErrConflict
		}
		if s.Capacity < 0 || s.Capacity > 0 && len(batches) > 0 && s.Bytes()+size(batches) > s.Capacity {
			return none, fmt.Errorf("%w: %w", store.ErrNoEffect, store.ErrFull)
		}
		if s.logs == nil {
			s.logs = map[string]*contents{}
		}
		c.state, c.batches, s.logs[log] = next, append(c.batches, batches...), c
		return none, nil
	})
	return err
}

// Read implements store.Store. It returns a log's batches for a range of offsets.
func (s *Store) Read(ctx context.Context, log string, from, to op.Offset, maxBytes int) ([]store.Batch, error) {
	return call(ctx, s, "Read", log, func() ([]store.Batch, error) {
		c := s.get(log)
		rest := c.batches[c.above(from):]
		n, bytes := 0, 0
		for n < len(rest) && rest[n].Base < to && (n == 0 || bytes < maxBytes) {
			bytes += len(rest[n].Data)
			n++
		}
		return cloneBatches(rest[:n]), nil
	})
}

// Find implements store.Store. It searches a log's batches by timestamp.
func (s *Store) Find(ctx context.Context, log string, from op.Offset, ts op.Timestamp) (store.Batch, bool, error) {
	found, err := call(ctx, s, "Find", log, func() ([]store.Batch, error) {
		c := s.get(log)
		rest := c.batches[c.above(from):]
		i := sort.Search(len(rest), func(i int) bool { return rest[i].Timestamp >= ts })
		return cloneBatches(rest[i:min(i+1, len(rest))]), nil
	})
	if len(found) == 0 {
		return store.Batch{}, false, err
	}
	return found[0], true, nil
}

// Remove implements store.Store. It deletes a limited number of batches from a range of a log.
func (s *Store) Remove(ctx context.Context, log string, after, upTo op.Offset, limit int) (op.Offset, error) {
	return call(ctx, s, "Remove", log, func() (op.Offset, error) {
		c, next := s.get(log), upTo
		i, j := c.above(after), c.above(max(after, upTo))
		if j-i > limit {
			j = i + limit
			next = c.batches[j-1].End
		}
		c.batches = slices.Delete(c.batches, i, j)
		return next, nil
	})
}

// Logs implements store.Store. It lists the logs whose names begin with prefix.
func (s *Store) Logs(ctx context.Context, prefix string) ([]string, error) {
	return call(ctx, s, "Logs", prefix, func() ([]string, error) {
		names := slices.Sorted(maps.Keys(s.logs))
		return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) }), nil
	})
}

// Drop implements store.Store. It deletes a log, which may take several calls.
func (s *Store) Drop(ctx context.Context, log string, limit int) (bool, error) {
	return call(ctx, s, "Drop", log, func() (bool, error) {
		if c := s.get(log); len(c.batches) >= limit {
			c.batches = slices.Delete(c.batches, 0, limit)
			return false, nil
		}
		delete(s.logs, log)
		return true, nil
	})
}

// get returns the contents of the named log. For an unknown name it returns empty contents, without
// adding them to the store.
func (s *Store) get(log string) *contents {
	if c := s.logs[log]; c != nil {
		return c
	}
	return &contents{}
}

// call runs effect, the body of a store method, and injects the fault that s.Inject chooses, if any.
func call[T any](ctx context.Context, s *Store, method, log string, effect func() (T, error)) (none T, err error) {
	if err := ctx.Err(); err != nil {
		return none, fmt.Errorf("%w: %w", store.ErrNoEffect, err)
	}
	fault := None
	if s.Inject != nil {
		fault = s.Inject(method, log)
	}
	switch fault {
	case None:
		return effect()
	case Refused:
		return none, fmt.Errorf("%w: injected refusal of %s", store.ErrNoEffect, method)
	case Fenced:
		return none, fmt.Errorf("%w: injected fence of %s", store.ErrConflict, method)
	case ReplyLost:
		_, _ = effect() // the caller does not learn the result
	case Delayed:
		s.delayed = append(s.delayed, func() error {
			_, err := effect()
			return err
		})
	}
	return none, fmt.Errorf("%w of %s", ErrTimeout, method)
}

func cloneBatches(batches []store.Batch) []store.Batch {
	out := slices.Clone(batches)
	for i := range out {
		out[i].Data = slices.Clone(out[i].Data)
	}
	return out
}
