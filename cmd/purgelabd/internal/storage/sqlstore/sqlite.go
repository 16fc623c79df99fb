package sqlstore

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"os"
	"runtime"
	"slices"
)

// openSQLite opens a store on a SQLite-compatible database (libSQL or Turso). corrupt reports
// whether an error of its driver means corruption.
func openSQLite(ctx context.Context, name string, c sqliteConnector, corrupt func(error) bool) (*Store, error) {
	return open(ctx, sql.OpenDB(c), dialect{
		name:         name,
		parameter:    "?",
		begin:        "BEGIN IMMEDIATE",
		text:         "TEXT",
		blob:         "BLOB",
		hasSchema:    `SELECT 1 FROM sqlite_master WHERE name = 'purgelab_schema'`,
		singleWriter: true,
		corrupt:      corrupt,
	}, 4, func(s *Store) housekeeper { return newFileKeeper(s, c.path) })
}

// sqliteConnector configures each new connection.
type sqliteConnector struct {
	driver.Connector
	// incremental asks for a file that can shrink in steps.
	incremental bool
	path        string
}

func (c sqliteConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	// The busy timeout is short, because a context cannot interrupt that wait.
	pragmas := []string{"busy_timeout = 2000", "journal_mode = WAL", "synchronous = FULL"}
	if c.incremental && isEmpty(c.path) {
		pragmas = slices.Insert(pragmas, 1, "auto_vacuum = INCREMENTAL")
	}
	if runtime.GOOS == "darwin" { // its fsync does not flush the drive's cache
		pragmas = append(pragmas, "fullfsync = ON")
	}
	for _, pragma := range pragmas {
		if err := runPragma(ctx, conn, pragma); err != nil {
			return nil, errors.Join(err, conn.Close())
		}
	}
	return conn, nil
}

// Close closes the wrapped connector, if it can be closed. sql.DB.Close calls it.
func (c sqliteConnector) Close() error {
	if closer, ok := c.Connector.(io.Closer); ok {
		return closer.Close()
	}
	return nil
}

// runPragma executes a PRAGMA statement. It sends it as a query, because libSQL's Exec refuses
// statements that return rows.
func runPragma(ctx context.Context, conn driver.Conn, pragma string) error {
	rows, err := conn.(driver.QueryerContext).QueryContext(ctx, "PRAGMA "+pragma, nil)
	if err != nil {
		return err
	}
	defer rows.Close()
	for row := make([]driver.Value, len(rows.Columns())); err == nil; {
		err = rows.Next(row)
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// isEmpty reports whether a database file has no pages yet.
func isEmpty(path string) bool {
	info, err := os.Stat(path)
	return err != nil || info.Size() == 0
}
