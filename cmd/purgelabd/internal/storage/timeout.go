package storage

import (
	"context"
	"time"

	"purgelab/cmd/purgelabd/internal/storage/objectstore"
	"purgelab/impl/storage/engine/store"
	"purgelab/model/op"
)

// callTimeout limits each single call to the database. A whole background task of the storage
// engine has no such limit, because it may make thousands of calls to read small objects.
const callTimeout = 10 * time.Second

// limited is a Store that applies callTimeout to every call.
type limited struct{ Store }

func (l limited) Volatile() bool { return store.Volatile(l.Store) }

func (l limited) Load(ctx context.Context, log string) (store.State, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return l.Store.Load(ctx, log)
}

func (l limited) Commit(ctx context.Context, log string, next store.State, batches []store.Batch) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return l.Store.Commit(ctx, log, next, batches)
}

func (l limited) Read(ctx context.Context, log string, from, to op.Offset, maxBytes int) ([]store.Batch, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return l.Store.Read(ctx, log, from, to, maxBytes)
}

func (l limited) Find(ctx context.Context, log string, from op.Offset, ts op.Timestamp) (store.Batch, bool, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return l.Store.Find(ctx, log, from, ts)
}

func (l limited) Remove(ctx context.Context, log string, after, upTo op.Offset, limit int) (op.Offset, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return l.Store.Remove(ctx, log, after, upTo, limit)
}

func (l limited) Logs(ctx context.Context, prefix string) ([]string, error) {
	if _, paged := l.Store.(*objectstore.Store); paged {
		// The number of requests grows with the number of logs, and each has its own timeout.
		return l.Store.Logs(ctx, prefix)
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return l.Store.Logs(ctx, prefix)
}

func (l limited) Drop(ctx context.Context, log string, limit int) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return l.Store.Drop(ctx, log, limit)
}
