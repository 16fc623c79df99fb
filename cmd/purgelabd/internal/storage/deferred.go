package storage

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"purgelab/cmd/purgelabd/internal/storage/slatestore"
	"purgelab/impl/storage/engine/store"
)

// Deferred is a message database that is not opened until the node has checked that it may use it.
// The delay matters for SlateDB, where opening a database stops any other process that has it open
// from writing. Only Open and Close may be called before Open has succeeded.
type Deferred struct {
	URL string
	Store
}

// Open opens the database. Opening SlateDB locks out its current writer, so for SlateDB, Open first
// calls check with a read-only view that disturbs no writer, and fails if check does.
func (d *Deferred) Open(ctx context.Context, check func(context.Context, store.Reader) error) (err error) {
	if Kind(d.URL) == "slatedb" {
		if err := d.checkSlateDB(ctx, check); err != nil {
			return err
		}
	}
	d.Store, err = Open(ctx, d.URL)
	return err
}

func (d *Deferred) checkSlateDB(ctx context.Context, check func(context.Context, store.Reader) error) error {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	at, err := locateSlateDB(ctx, strings.TrimPrefix(d.URL, "slatedb:"))
	var reader *slatestore.Reader
	if err == nil {
		reader, err = slatestore.OpenReader(ctx, at)
	}
	if err != nil {
		return fmt.Errorf("open storage: %w", err)
	}
	return errors.Join(check(ctx, reader), reader.Close(ctx))
}

// Volatile reports whether the database loses its contents when the process ends.
func (d *Deferred) Volatile() bool { return store.Volatile(d.Store) }

// Close closes the database if it is open.
func (d *Deferred) Close() error {
	if d.Store == nil {
		return nil
	}
	return d.Store.Close()
}
