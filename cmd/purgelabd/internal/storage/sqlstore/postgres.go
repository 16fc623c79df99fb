package sqlstore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
)

var postgres = dialect{
	name:      "postgres",
	parameter: "$",
	// At this level the loser of two concurrent commits changes no row, instead of failing.
	begin:      "BEGIN ISOLATION LEVEL READ COMMITTED",
	text:       `TEXT COLLATE "C"`,
	blob:       "BYTEA",
	hasSchema:  `SELECT 1 WHERE to_regclass('purgelab_schema') IS NOT NULL`,
	lockSchema: `SELECT pg_advisory_xact_lock(hashtext('purgelab_schema'))`,
	corrupt:    func(err error) bool { return hasCode(err, dataCorrupted, indexCorrupted) },
	// Removal runs in the background, and the caller has its own timeout.
	beginRemoval: "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL statement_timeout = 0",
	// A connection keeps its initial server and settings, so a read-only one must be replaced.
	stale: func(err error) bool { return hasCode(err, readOnlyTransaction) },
	warning: func(driverConn any) error {
		data := driverConn.(*stdlib.Conn).Conn().PgConn().CustomData()
		warning, _ := data[warningKey].(error)
		delete(data, warningKey)
		return warning
	},
}

// SQLSTATE codes.
const (
	genericWarning      = "01000"
	readOnlyTransaction = "25006"
	diskFull            = "53100"
	adminShutdown       = "57P01"
	dataCorrupted       = "XX001"
	indexCorrupted      = "XX002"
)

const warningKey = "purgelab.warning"

func hasCode(err error, codes ...string) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && slices.Contains(codes, e.Code)
}

// noteWarning saves a Postgres warning on its connection. Such a warning is the only sign that a
// COMMIT was cancelled while it waited for a standby.
func noteWarning(conn *pgconn.PgConn, n *pgconn.Notice) {
	if n.Code == genericWarning || n.Code == adminShutdown {
		conn.CustomData()[warningKey] = errors.New(n.Message)
	}
}

// postgresSession is the SQL that configures each new Postgres connection. It makes commits
// durable, times out idle transactions so that a dead writer's locks are freed, has the server send
// warnings, and makes queries use the primary key even while the planner's statistics are stale.
const postgresSession = `
	SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off';
	SET idle_in_transaction_session_timeout = '20s';
	SET client_min_messages = warning;
	SET enable_seqscan = off;
	SET enable_bitmapscan = off`

// OpenPostgres connects to the database of a libpq connection URL.
func OpenPostgres(ctx context.Context, url string) (*Store, error) {
	config, err := pgx.ParseConfig(url)
	if e, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		e.ConnString = "the URL" // pgx does not promise to redact it
	}
	if err == nil {
		err = applyLibpq(&config.Config)
	}
	if err != nil {
		return nil, fmt.Errorf("postgres: %w", err)
	}
	config.OnNotice = noteWarning
	db := stdlib.OpenDB(*config, stdlib.OptionAfterConnect(func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, postgresSession)
		return err
	}))
	return open(ctx, db, postgres, 16, func(s *Store) housekeeper { return &postgresKeeper{Store: s} })
}
