//go:build !cgo || (darwin && amd64)

package sqlstore

import (
	"context"
	"errors"
)

// HasLibSQL reports whether this build includes libSQL.
const HasLibSQL = false

// OpenLibSQL reports that libSQL is missing.
func OpenLibSQL(context.Context, string) (*Store, error) {
	return nil, errors.New("libSQL is missing from this build: it needs CGO_ENABLED=1, on Linux or on macOS for arm64")
}
