// Package sqlstore keeps logs in Postgres, libSQL or Turso, with the same statements.
//
//	purgelab_schema   one row with the schema version
//	purgelab_logs     one row per log: its watermarks, version and writer
//	purgelab_batches  one row per batch, keyed by log and end offset
//	purgelab_reserve  in Postgres, filler that shrinks when a vacuum needs the space
//
// A transaction touches one log. Names and data are always bound as parameters.
package sqlstore

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"purgelab/cmd/purgelabd/internal/storage/layout"
	"purgelab/impl/storage/engine/store"
	"purgelab/model/op"
)

const (
	rowsPerInsert  = 128      // keeps a statement below every driver's limit on parameters
	rowsPerDelete  = 48       // bounds how long removal holds the write lock of a single-writer database
	bytesPerDelete = 16 << 20 // bounds the duration of a removal's transaction
	rowsPerRead    = 1024     // bounds one call of Read
	rowOverhead    = 256      // bytes that a batch takes besides its data, with its key in the table and the index
)

// Store implements store.Store. It keeps message logs in the tables of Postgres, libSQL or Turso.
type Store struct {
	db *sql.DB
	dialect
	// turn queues the write transactions of a single-writer database in order of
	// arrival, so that removal cannot starve appends. It is nil for Postgres.
	turn        chan struct{}
	connections int
	// unconfirmed maps a log to the version of its last commit, if that commit's outcome is
	// unknown.
	unconfirmed sync.Map

	keeper    housekeeper
	reclaimer reclaimer
	queries   sync.RWMutex // a query shares it; a statement that needs the whole file locks it
}

// Close closes the connections. The files of an embedded database do not change after it has returned.
func (s *Store) Close() error {
	s.reclaimer.stop()
	// The pool may still be opening a connection for a cancelled call, and sql.DB.Close does not wait for that.
	for s.singleWriter && s.db.Stats().InUse > 0 {
		time.Sleep(time.Millisecond)
	}
	return s.db.Close()
}

// Load implements store.Store. It reads a log's state, such as its version and its start and end offsets.
//
// If an earlier commit had an unknown outcome, Load also commits a no-op write. Postgres can show an
// interrupted commit that has not reached the synchronous standby, and that a failover would lose.
// Once the standby confirms the no-op write, it has all earlier commits too.
func (s *Store) Load(ctx context.Context, log string) (state store.State, err error) {
	err = s.query(ctx, func(rows *sql.Rows) error {
		return rows.Scan(&state.Version, &state.Writer, &state.Applied, &state.Start, &state.End, &state.Timestamp)
	}, `SELECT version, writer, applied, start_offset, end_offset, last_timestamp FROM purgelab_logs WHERE log = $1`, log)
	version, doubtful := s.unconfirmed.Load(log)
	if err != nil || !doubtful || state.Version < version.(int64) {
		return state, err
	}
	err = s.write(ctx, s.begin, func(exec executor) error {
		_, err := exec(`UPDATE purgelab_logs SET version = version WHERE log = $1`, log)
		return err
	})
	if err != nil {
		return store.State{}, layout.NoEffect(err)
	}
	s.unconfirmed.CompareAndDelete(log, version)
	return state, nil
}

// Commit implements store.Store. It atomically replaces a log's state and appends batches, provided
// that the stored version is next.Version-1.
func (s *Store) Commit(ctx context.Context, log string, next store.State, batches []store.Batch) error {
	if err := layout.CheckName(log); err != nil {
		return err
	}
	swap := `UPDATE purgelab_logs SET version = $2, writer = $3, applied = $4, start_offset = $5, end_offset = $6, last_timestamp = $7
		WHERE log = $1 AND version + 1 = $2`
	if next.Version == 1 {
		swap = `INSERT INTO purgelab_logs VALUES ($1, $2, $3, $4, $5, $6, $7) ON CONFLICT (log) DO NOTHING`
	}
	err := s.writeBatches(ctx, batches, func(exec executor) error {
		changed, err := exec(swap, log, next.Version, next.Writer, int64(next.Applied), int64(next.Start), int64(next.End), int64(next.Timestamp))
		if err != nil {
			return err
		}
		if changed == 0 {
			return store.ErrConflict
		}
		for chunk := range slices.Chunk(batches, rowsPerInsert) {
			args := append(make([]any, 0, 1+4*len(chunk)), log)
			for _, b := range chunk {
				args = append(args, int64(b.End), int64(b.Base), int64(b.Timestamp), b.Data)
			}
			if _, err := exec(insertBatches(len(chunk)), args...); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		s.unconfirmed.Delete(log)
	} else if !s.singleWriter && err != store.ErrConflict && !errors.Is(err, store.ErrNoEffect) {
		s.unconfirmed.Store(log, next.Version)
	}
	return err
}

// Read implements store.Store. It reads the sizes first, because a Postgres
// query transfers all its rows even if the client stops early.
func (s *Store) Read(ctx context.Context, log string, from, to op.Offset, maxBytes int) (batches []store.Batch, err error) {
	for len(batches) == 0 { // repeats only if the batches were removed between the two queries
		last, size := from, 0
		err = s.query(ctx, func(rows *sql.Rows) error {
			var base, end op.Offset
			var length int
			if err := rows.Scan(&base, &end, &length); err != nil {
				return err
			}
			if base >= to || last > from && size >= maxBytes {
				return errEnough
			}
			last, size = end, size+length
			return nil
		}, `SELECT base_offset, end_offset, length(data) FROM purgelab_batches WHERE log = $1 AND end_offset > $2 ORDER BY end_offset LIMIT $3`,
			log, int64(from), max(1, min(int64(to-from), int64(maxBytes), rowsPerRead)))
		if err != nil || last == from {
			return nil, err
		}
		err = s.query(ctx, func(rows *sql.Rows) error {
			var b store.Batch
			err := rows.Scan(&b.Base, &b.End, &b.Timestamp, &b.Data)
			batches = append(batches, b)
			return err
		}, `SELECT base_offset, end_offset, batch_timestamp, data FROM purgelab_batches WHERE log = $1 AND end_offset > $2 AND end_offset <= $3 ORDER BY end_offset`,
			log, int64(from), int64(last))
		if err != nil {
			return nil, err
		}
	}
	return batches, nil
}

// Find implements store.Store. It returns a log's first committed batch that ends after the offset
// from and whose timestamp is at least ts.
func (s *Store) Find(ctx context.Context, log string, from op.Offset, ts op.Timestamp) (store.Batch, bool, error) {
	return layout.Find(ctx, s, log, from, ts)
}

// Remove implements store.Store. If the database allows only one writer at a time, Remove deletes in
// several small transactions, so that waiting appends can commit in between.
func (s *Store) Remove(ctx context.Context, log string, after, upTo op.Offset, limit int) (next op.Offset, err error) {
	if !s.singleWriter {
		return s.remove(ctx, log, after, upTo, limit)
	}
	for next = after; next < upTo && limit > 0 && err == nil; limit -= rowsPerDelete {
		next, err = s.remove(ctx, log, next, upTo, min(limit, rowsPerDelete))
	}
	return next, err
}

// remove deletes, in one transaction, the lowest batches whose end offset is in (after, upTo]. It
// stops after limit rows, or once their total size reaches bytesPerDelete, and returns the offset
// after which to continue.
func (s *Store) remove(ctx context.Context, log string, after, upTo op.Offset, limit int) (op.Offset, error) {
	next, count, size := upTo, 0, 0
	err := s.query(ctx, func(rows *sql.Rows) error {
		var end op.Offset
		var length int
		err := rows.Scan(&end, &length)
		if count, size = count+1, size+length; err == nil && (count == limit || size >= bytesPerDelete) {
			next, err = end, errEnough
		}
		return err
	}, `SELECT end_offset, length(data) FROM purgelab_batches WHERE log = $1 AND end_offset > $2 AND end_offset <= $3 ORDER BY end_offset LIMIT $4`,
		log, int64(after), int64(upTo), limit)
	if err == nil {
		err = s.write(ctx, cmp.Or(s.beginRemoval, s.begin), func(exec executor) error {
			_, err := exec(`DELETE FROM purgelab_batches WHERE log = $1 AND end_offset > $2 AND end_offset <= $3`, log, int64(after), int64(next))
			return err
		})
	}
	if err != nil {
		return after, err
	}
	if count > 0 {
		s.reclaimer.wake()
	}
	return next, nil
}

// Logs implements store.Store. It returns the sorted names of the stored logs that have the prefix.
func (s *Store) Logs(ctx context.Context, prefix string) (logs []string, err error) {
	// The dot keeps libSQL's driver from converting a name that looks like a date.
	err = s.query(ctx, func(rows *sql.Rows) error {
		var log string
		err := rows.Scan(&log)
		logs = append(logs, strings.TrimPrefix(log, "."))
		return err
	}, `SELECT '.' || log FROM purgelab_logs WHERE log >= $1 AND log < $2 ORDER BY log`, prefix, prefix+"~")
	return logs, err
}

// Drop implements store.Store. It deletes part of a log that is no longer needed, as much as limit
// allows, and reports whether nothing is left.
func (s *Store) Drop(ctx context.Context, log string, limit int) (bool, error) {
	state, err := s.Load(ctx, log)
	if err != nil || state.Version == 0 {
		return err == nil, err
	}
	if next, err := s.Remove(ctx, log, 0, state.End, limit); err != nil || next < state.End {
		return false, err
	}
	err = s.write(ctx, s.begin, func(exec executor) error {
		changed, err := exec(`DELETE FROM purgelab_logs WHERE log = $1 AND version = $2`, log, state.Version)
		if err == nil && changed == 0 {
			return store.ErrConflict
		}
		return err
	})
	if errors.Is(err, store.ErrConflict) { // a late commit may have added batches
		return false, nil
	}
	return err == nil, err
}
