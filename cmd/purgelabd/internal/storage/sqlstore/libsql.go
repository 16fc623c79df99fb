//go:build cgo && !(darwin && amd64)

package sqlstore

import (
	"context"
	"database/sql/driver"
	"fmt"
	"net/url"
	"strings"

	"github.com/tursodatabase/go-libsql"
)

// HasLibSQL reports whether this build includes libSQL.
const HasLibSQL = true

// OpenLibSQL opens or creates the database file at an absolute path.
func OpenLibSQL(ctx context.Context, path string) (*Store, error) {
	file := url.URL{Scheme: "file", Path: path}
	connector, err := new(libsql.Connector).Driver().(driver.DriverContext).OpenConnector(file.String())
	if err != nil {
		return nil, fmt.Errorf("libsql: %w", err)
	}
	// The driver's errors have no codes, so match the texts of SQLITE_CORRUPT and SQLITE_NOTADB.
	return openSQLite(ctx, "libsql", sqliteConnector{Connector: connector, incremental: true, path: path}, func(err error) bool {
		return strings.Contains(err.Error(), "database disk image is malformed") || strings.Contains(err.Error(), "file is not a database")
	})
}
