package sqlstore

import (
	"context"
	"errors"
	"fmt"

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
	corrupt: func(err error) bool {
		const dataCorrupted, indexCorrupted = "XX001", "XX002"
		e, ok := errors.AsType[*pgconn.PgError](err)
		return ok && (e.Code == dataCorrupted || e.Code == indexCorrupted)
	},
}

// postgresSession makes commits durable, frees the locks of a writer that
// vanished, and keeps the planner on the primary key while statistics are stale.
const postgresSession = `
	SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off';
	SET idle_in_transaction_session_timeout = '20s';
	SET enable_seqscan = off;
	SET enable_bitmapscan = off`

// OpenPostgres connects to the database of a libpq connection URL.
func OpenPostgres(ctx context.Context, url string) (*Store, error) {
	config, err := pgx.ParseConfig(url)
	if e, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		e.ConnString = "the URL" // pgx does not promise to redact it
	}
	if err != nil {
		return nil, fmt.Errorf("postgres: %w", err)
	}
	db := stdlib.OpenDB(*config, stdlib.OptionAfterConnect(func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, postgresSession)
		return err
	}))
	return open(ctx, db, postgres, 16)
}
