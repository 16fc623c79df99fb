package slatestore

import (
	"context"
	"errors"

	"purgelab/cmd/purgelabd/internal/storage/slatedb"
	"purgelab/impl/storage/engine/store"
)

// Reader reads the state of each log in a SlateDB database without fencing the database's writer.
type Reader struct {
	db *slatedb.DB // nil if the database does not exist
}

// OpenReader opens a database read-only. A database that does not exist appears to have no logs.
func OpenReader(ctx context.Context, at slatedb.Location) (*Reader, error) {
	db, err := slatedb.OpenReader(ctx, at)
	if slatedb.KindOf(err) == slatedb.Data { // it has no manifest
		return &Reader{}, nil
	} else if err != nil {
		return nil, err
	}
	if _, err := checkSchema(ctx, db); err != nil {
		return nil, errors.Join(err, db.Close(ctx))
	}
	return &Reader{db}, nil
}

// Load returns the state of a log, as store.Store.Load does.
func (r *Reader) Load(ctx context.Context, log string) (state store.State, err error) {
	if r.db == nil {
		return state, nil
	}
	return readState(ctx, r.db, log)
}

// Logs lists the logs whose names have a prefix, as store.Store.Logs does.
func (r *Reader) Logs(ctx context.Context, prefix string) (logs []string, err error) {
	if r.db == nil {
		return nil, nil
	}
	return readLogs(ctx, r.db, prefix)
}

// Close releases the database.
func (r *Reader) Close(ctx context.Context) error {
	if r.db == nil {
		return nil
	}
	return r.db.Close(ctx)
}
