package sqlstore

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"

	"purgelab/cmd/purgelabd/internal/storage/layout"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine/store"
)

// executor runs one statement of a transaction and returns the number of rows changed.
type executor func(statement string, args ...any) (int64, error)

// errEnough ends a query early without an error.
var errEnough = errors.New("enough rows")

// write runs a transaction that adds no batches, and so may use the reserved space.
func (s *Store) write(ctx context.Context, begin string, body func(executor) error) error {
	return s.withTurn(ctx, func() error {
		return s.withRoom(ctx, func() error { return s.transact(ctx, begin, body) })
	})
}

// writeBatches runs a transaction that adds the batches.
func (s *Store) writeBatches(ctx context.Context, batches []store.Batch, body func(executor) error) error {
	if len(batches) == 0 {
		return s.write(ctx, s.begin, body)
	}
	var bytes int64
	for _, b := range batches {
		bytes += int64(len(b.Data)) + rowOverhead
	}
	return s.withTurn(ctx, func() error {
		commit := func() error { return s.transact(ctx, s.begin, body) }
		switch borrows, err := s.keeper.admit(ctx, bytes); {
		case err != nil:
			return err
		case borrows:
			return s.withRoom(ctx, commit)
		}
		return commit()
	})
}

// withTurn calls write when it is the caller's turn to write to a single-writer database.
func (s *Store) withTurn(ctx context.Context, write func() error) error {
	if s.turn != nil {
		select {
		case s.turn <- struct{}{}:
			defer func() { <-s.turn }()
		case <-ctx.Done():
			return s.failedEarly(ctx.Err())
		}
	}
	return write()
}

// withRoom repeats a call that fails for lack of space, while the housekeeper can give up some.
func (s *Store) withRoom(ctx context.Context, call func() error) error {
	for failures := 1; ; failures++ {
		if err := call(); !errors.Is(err, store.ErrFull) || ctx.Err() != nil || !s.keeper.makeRoom(ctx, failures) {
			return err
		}
	}
}

// transact runs a transaction. Only an error of COMMIT leaves the outcome unknown.
//
// It avoids sql.Tx, which after a failed COMMIT can return a connection to the
// pool with its transaction still open.
func (s *Store) transact(ctx context.Context, begin string, body func(executor) error) error {
	conn, err := s.db.Conn(ctx)
	if err != nil {
		return s.failedEarly(err)
	}
	defer conn.Close()
	// An embedded database runs statements quickly, and a cancelled COMMIT would have an unknown
	// outcome, so cancellation is ignored.
	if s.singleWriter {
		ctx = context.WithoutCancel(ctx)
	}
	exec := func(statement string, args ...any) (int64, error) {
		result, err := conn.ExecContext(ctx, s.bind(statement), args...)
		if err != nil {
			return 0, err
		}
		return result.RowsAffected()
	}

	if _, err = exec(begin); err == nil {
		err = body(exec)
	}
	if err != nil {
		err = s.failedEarly(err)
	} else if err = s.commit(conn, exec); err != nil {
		err = s.describe(err)
	}
	if err == nil {
		return nil
	}
	stale := s.stale != nil && s.stale(err)
	if _, failed := exec("ROLLBACK"); failed != nil || stale {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // closes the connection
	}
	if stale { // close the idle connections too
		s.db.SetMaxIdleConns(0)
		s.db.SetMaxIdleConns(s.connections)
	}
	return err
}

// commit sends COMMIT. It treats a warning from the server as a failure, because Postgres gives only
// a warning if a COMMIT was cancelled while it waited for a standby.
func (s *Store) commit(conn *sql.Conn, exec executor) error {
	if s.warning == nil {
		_, err := exec("COMMIT")
		return err
	}
	_ = conn.Raw(s.warning) // discard any warning from an earlier statement
	if _, err := exec("COMMIT"); err != nil {
		return err
	}
	return conn.Raw(s.warning)
}

// query calls scan for each row, until it returns an error.
func (s *Store) query(ctx context.Context, scan func(*sql.Rows) error, statement string, args ...any) error {
	s.queries.RLock()
	defer s.queries.RUnlock()
	rows, err := s.db.QueryContext(ctx, s.bind(statement), args...)
	if err != nil {
		return s.failedEarly(err)
	}
	defer rows.Close()
	for rows.Next() {
		if err := scan(rows); err == errEnough {
			return nil
		} else if err != nil && rows.Err() == nil && ctx.Err() == nil {
			return &corrupt.Error{File: s.name, What: "row", Want: "the column types of the schema", Got: err}
		} else if err != nil {
			return s.failedEarly(err)
		}
	}
	return s.failedEarly(rows.Err())
}

// failedEarly marks err as store.ErrNoEffect, for a call that failed before it sent COMMIT and so
// changed nothing. It returns nil and store.ErrConflict unchanged.
func (s *Store) failedEarly(err error) error {
	if err == nil || err == store.ErrConflict {
		return err
	}
	return layout.NoEffect(s.describe(err))
}

func (s *Store) describe(err error) error {
	if s.corrupt(err) {
		return &corrupt.Error{File: s.name, What: "database", Want: "intact pages", Got: err}
	}
	if s.keeper.isFull(err) {
		s.reclaimer.wake()
		return fmt.Errorf("%s: %w: %w", s.name, store.ErrFull, err)
	}
	if strings.HasPrefix(err.Error(), s.name+": ") {
		return err
	}
	return fmt.Errorf("%s: %w", s.name, err)
}

// bind rewrites the placeholders $1, $2, … into the database's own syntax. The SQLite family would
// treat $N as a name, and number the parameters in order of appearance instead of by N.
func (s *Store) bind(statement string) string { return strings.ReplaceAll(statement, "$", s.parameter) }

// insertBatches returns the INSERT of n batches into the log $1.
func insertBatches(n int) string {
	b := []byte("INSERT INTO purgelab_batches VALUES ")
	for i := range n {
		b = fmt.Appendf(b, "($1,$%d,$%d,$%d,$%d),", 4*i+2, 4*i+3, 4*i+4, 4*i+5)
	}
	return string(b[:len(b)-1])
}
