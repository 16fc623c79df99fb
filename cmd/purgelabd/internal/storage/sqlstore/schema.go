package sqlstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"purgelab/cmd/purgelabd/internal/storage/layout"
)

// dialect holds the SQL syntax and the behaviour that differ between Postgres, libSQL and Turso.
type dialect struct {
	name         string
	parameter    string // precedes the number of a parameter
	begin        string
	text, blob   string // column types; text compares by bytes
	hasSchema    string // returns a row if the table purgelab_schema exists
	lockSchema   string // serializes the creation of the tables, if begin does not
	singleWriter bool
	corrupt      func(error) bool

	// The rest is optional.
	beginRemoval string // replaces begin in a transaction that removes batches
	// stale reports whether an error means that all open connections are unusable.
	stale func(error) bool
	// warning returns, and forgets, a warning that the server has sent on a connection.
	warning func(driverConn any) error
}

// open checks the schema version, or creates the tables in a database without them.
// It closes db if it fails.
func open(ctx context.Context, db *sql.DB, d dialect, connections int, keeper func(*Store) housekeeper) (*Store, error) {
	db.SetMaxOpenConns(connections)
	db.SetMaxIdleConns(connections)
	s := &Store{db: db, dialect: d, connections: connections}
	if d.singleWriter {
		s.turn = make(chan struct{}, 1)
	}
	s.keeper, s.reclaimer.wanted = keeper(s), make(chan struct{}, 1)
	// Even a read may have to create files.
	if err := s.withRoom(ctx, func() error { return s.prepare(ctx) }); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	s.reclaimer.start(s.keeper)
	return s, nil
}

func (s *Store) prepare(ctx context.Context) error {
	exists := false
	err := s.query(ctx, func(*sql.Rows) error { exists = true; return nil }, s.hasSchema)
	if err == nil && !exists {
		err = s.write(ctx, s.begin, s.createTables)
	}
	if err != nil {
		return err
	}
	var version string
	if err := s.query(ctx, func(rows *sql.Rows) error { return rows.Scan(&version) }, `SELECT version FROM purgelab_schema`); err != nil {
		return err
	}
	return layout.CheckSchema(version)
}

func (s *Store) createTables(exec executor) error {
	for _, statement := range []string{
		s.lockSchema,
		`CREATE TABLE IF NOT EXISTS purgelab_schema (id INTEGER PRIMARY KEY, version INTEGER NOT NULL)`,
		`CREATE TABLE IF NOT EXISTS purgelab_logs (
			log ` + s.text + ` PRIMARY KEY,
			version BIGINT NOT NULL,
			writer BIGINT NOT NULL,
			applied BIGINT NOT NULL,
			start_offset BIGINT NOT NULL,
			end_offset BIGINT NOT NULL,
			last_timestamp BIGINT NOT NULL)`,
		`CREATE TABLE IF NOT EXISTS purgelab_batches (
			log ` + s.text + ` NOT NULL,
			end_offset BIGINT NOT NULL,
			base_offset BIGINT NOT NULL,
			batch_timestamp BIGINT NOT NULL,
			data ` + s.blob + ` NOT NULL,
			PRIMARY KEY (log, end_offset))`,
		fmt.Sprintf(`INSERT INTO purgelab_schema VALUES (1, %d) ON CONFLICT (id) DO NOTHING`, layout.Schema),
	} {
		if statement == "" {
			continue
		}
		if _, err := exec(statement); err != nil {
			return err
		}
	}
	return nil
}
