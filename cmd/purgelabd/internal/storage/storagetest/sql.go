package storagetest

import (
	"database/sql"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// sqlDatabase is a Postgres schema or a file of the SQLite family.
type sqlDatabase struct {
	location
	driver, source string
	proxy          *proxy // nil for a file
}

func newPostgres(t testing.TB) Database {
	server, schema := postgres.get(t), newName()
	require.NoError(t, server.execute(t.Context(), "CREATE SCHEMA "+schema))
	url := func(addr string) string { return postgresURL(addr, "postgres") + "&search_path=" + schema }
	p := newProxy(t, server.Addr)
	return &sqlDatabase{location(url(p.addr)), "pgx", url(p.addr), p}
}

func newLibSQL(t testing.TB) Database {
	file := filepath.Join(t.TempDir(), "log.db")
	return &sqlDatabase{location("libsql:" + file), "libsql", "file:" + file, nil}
}

func newTurso(t testing.TB) Database {
	file := filepath.Join(t.TempDir(), "log.db")
	return &sqlDatabase{location("turso:" + file), "turso", file, nil}
}

// connect opens one connection with the bare driver.
func (d *sqlDatabase) connect(t testing.TB) *sql.DB {
	db, err := sql.Open(d.driver, d.source)
	require.NoError(t, err)
	db.SetMaxOpenConns(1)
	if d.proxy == nil {
		for _, pragma := range []string{"busy_timeout = 60000", "journal_mode = WAL", "synchronous = FULL"} {
			if err := db.QueryRow("PRAGMA " + pragma).Scan(new(any)); err != sql.ErrNoRows {
				require.NoError(t, err)
			}
		}
	}
	return db
}

func execute(t testing.TB, db *sql.DB, statement string, args ...any) {
	_, err := db.Exec(statement, args...)
	require.NoError(t, err)
}

func (d *sqlDatabase) Contents(t testing.TB) (contents []byte) {
	db := d.connect(t)
	defer db.Close()
	rows, err := db.Query("SELECT data FROM purgelab_batches")
	require.NoError(t, err)
	defer rows.Close()
	for rows.Next() {
		var data []byte
		require.NoError(t, rows.Scan(&data))
		contents = append(contents, data...)
	}
	require.NoError(t, rows.Err())
	return contents
}

func (d *sqlDatabase) SetSchema(t testing.TB, version int) {
	db := d.connect(t)
	defer db.Close()
	execute(t, db, fmt.Sprint("UPDATE purgelab_schema SET version = ", version))
}

// Interrupt simulates an outage until the returned function is called. It cuts the connections to
// Postgres, or blocks writes to a database file by holding its write lock.
func (d *sqlDatabase) Interrupt(t testing.TB) func() {
	if d.proxy != nil {
		return d.proxy.interrupt()
	}
	db := d.connect(t)
	execute(t, db, "BEGIN IMMEDIATE")
	return func() {
		execute(t, db, "ROLLBACK")
		require.NoError(t, db.Close())
	}
}

func (d *sqlDatabase) Bare(t testing.TB) func([][]byte) {
	db, parameter := d.connect(t), "?"
	t.Cleanup(func() { db.Close() })
	if d.proxy != nil {
		parameter = "$"
	}
	execute(t, db, "CREATE TABLE IF NOT EXISTS bare (id BIGINT PRIMARY KEY, data BYTEA)")
	var id int64
	return func(values [][]byte) {
		var rows []string
		var args []any
		for _, value := range values {
			id++
			rows = append(rows, fmt.Sprintf("(%s%d,%[1]s%[3]d)", parameter, len(args)+1, len(args)+2))
			args = append(args, id, value)
		}
		execute(t, db, "INSERT INTO bare VALUES "+strings.Join(rows, ","), args...)
	}
}
