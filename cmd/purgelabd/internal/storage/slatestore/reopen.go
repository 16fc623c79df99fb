package slatestore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"purgelab/cmd/purgelabd/internal/storage/layout"
	"purgelab/cmd/purgelabd/internal/storage/slatedb"
)

// SlateDB stops permanently after an error that it does not retry, and may report a transient
// failure of the object store as missing data. In both cases the store reopens the database.

const (
	reopenTimeout = time.Minute
	// After the store reopens the database because of missing or corrupt data, it treats the same
	// error as real for recheckWindow, instead of reopening again.
	recheckWindow = 10 * time.Minute
)

// session is one open handle of the database. The store replaces it if SlateDB stops working.
type session struct {
	*slatedb.DB
	life context.Context // cancelled when the session is abandoned
	end  context.CancelFunc
	// Until recheckUntil, an error about missing or corrupt data confirms the previous session's
	// error, and is returned without reopening the database.
	recheckUntil time.Time
	reportedData bool // guarded by Store.mu
}

// reopening is an attempt to open the database again after its previous handle was abandoned.
type reopening struct {
	done chan struct{}
	err  error
}

func (s *Store) newSession(db *slatedb.DB) *session {
	x := &session{DB: db}
	x.life, x.end = context.WithCancel(s.life)
	return x
}

// use runs call on the open database and classifies its error. Unflushed writes are lost if the
// database has to be reopened, so call must flush whatever it depends on.
func (s *Store) use(ctx context.Context, call func(*session) error) error {
	db, err := s.current(ctx)
	if err != nil {
		return layout.NoEffect(err)
	}
	if err = call(db); slatedb.KindOf(err) == 0 {
		return err
	}
	stopped, data := db.Stopped(), slatedb.KindOf(err) == slatedb.Data
	switch {
	case slatedb.KindOf(stopped) == slatedb.Fenced:
		return classify(stopped)
	case stopped == nil && (!data || time.Now().Before(db.recheckUntil)):
		return classify(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	db.reportedData = db.reportedData || stopped == nil
	db.end()
	return fmt.Errorf("%w; reopening the database", err)
}

// current returns the open database handle. It reopens the database first if the previous handle
// was abandoned.
func (s *Store) current(ctx context.Context) (*session, error) {
	for {
		s.mu.Lock()
		db := s.session
		if db.life.Err() == nil || s.life.Err() != nil {
			s.mu.Unlock()
			return db, s.life.Err()
		}
		if s.reopening == nil {
			r := &reopening{done: make(chan struct{})}
			s.reopening = r
			s.background.Go(func() { s.replace(db, r) })
		}
		r := s.reopening
		s.mu.Unlock()
		select {
		case <-r.done:
			if r.err != nil {
				return nil, r.err
			}
		case <-ctx.Done():
			return nil, fmt.Errorf("slatedb: reopen: %w", ctx.Err())
		}
	}
}

func (s *Store) replace(old *session, r *reopening) {
	_ = old.close() // close only repeats the error that stopped the session
	db, err := s.reopen()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		if s.session = s.newSession(db); old.reportedData {
			s.session.recheckUntil = time.Now().Add(recheckWindow)
		}
	}
	s.reopening, r.err = nil, err
	close(r.done)
}

// reopen opens the database again, after checking read-only that it still exists and that this
// process is still its owner. Without the check, opening would create an empty database in place of
// a missing one, or fence another process that has taken over.
func (s *Store) reopen() (*slatedb.DB, error) {
	ctx, cancel := context.WithTimeout(s.life, reopenTimeout)
	defer cancel()
	reader, err := slatedb.OpenReader(ctx, s.at)
	if err != nil {
		return nil, fmt.Errorf("slatedb: reopen: %w", err)
	}
	owner, found, err := reader.Get(ctx, []byte(ownerKey))
	switch err = errors.Join(err, reader.Close(ctx)); {
	case err != nil:
		return nil, fmt.Errorf("slatedb: reopen: %w", err)
	case !found:
		return nil, errors.New("slatedb: reopen: the database is not the one that this process opened")
	case string(owner) != s.owner:
		return nil, classify(&slatedb.Error{Kind: slatedb.Fenced, Message: "another writer has opened the database"})
	}
	return slatedb.Open(ctx, s.at, settings)
}

func (db *session) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	return db.Close(ctx)
}
