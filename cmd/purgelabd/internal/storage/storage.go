// Package storage opens the database that a --storage URL names, as a store.Store.
// docs/storage.md describes the URLs and what each engine promises.
//
// No driver connects, or loads a native library, before its URL is opened.
// Errors never repeat a URL, because it may hold a password.
package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"purgelab/cmd/purgelabd/internal/storage/objectstore"
	"purgelab/cmd/purgelabd/internal/storage/slatedb"
	"purgelab/cmd/purgelabd/internal/storage/slatestore"
	"purgelab/cmd/purgelabd/internal/storage/sqlstore"
	"purgelab/impl/storage/engine/store"
)

// Usage lists the forms of a --storage URL.
const Usage = "postgres://…, libsql:FILE, turso:FILE, s3://…, memory: or slatedb:DIR"

// SlateDBVariable is the environment variable that locates SlateDB's native library.
const SlateDBVariable = "PURGELABD_SLATEDB"

// openTimeout bounds the wait for a database server that does not answer while a store is opened.
const openTimeout = time.Minute

// Store is an open database in which the server keeps its partitions' messages.
type Store interface {
	store.Store
	Close() error
}

// Open opens a database, and creates its schema if it has none. It fails if
// the server is unreachable or the schema has another version. Each call of the
// store times out after 10 s.
func Open(ctx context.Context, url string) (Store, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	s, err := open(ctx, url)
	if err != nil {
		return nil, fmt.Errorf("open storage: %w", err)
	}
	return limited{s}, nil
}

func open(ctx context.Context, url string) (Store, error) {
	scheme, rest, _ := strings.Cut(url, ":")
	switch Kind(url) {
	case "postgres":
		if _, err := parseServerURL(url); err != nil {
			return nil, err
		}
		return sqlstore.OpenPostgres(ctx, url)
	case "libsql", "turso":
		path, err := localPath(scheme, rest)
		if err != nil {
			return nil, err
		}
		if scheme == "turso" {
			return sqlstore.OpenTurso(ctx, path)
		}
		return sqlstore.OpenLibSQL(ctx, path)
	case "s3":
		config, err := parseS3(url)
		if err != nil {
			return nil, err
		}
		bucket, err := objectstore.NewS3(config)
		if err != nil {
			return nil, err
		}
		return objectstore.Open(ctx, bucket)
	case "memory":
		if url != "memory:" && url != "memory://" {
			return nil, errors.New("the URL of the in-memory engine is memory:, with nothing after the colon")
		}
		return objectstore.Open(ctx, new(objectstore.Memory))
	case "slatedb":
		at, err := locateSlateDB(ctx, rest)
		if err != nil {
			return nil, err
		}
		return slatestore.Open(ctx, at)
	}
	return nil, errors.New("unknown kind of URL; use " + Usage)
}

// locateSlateDB loads SlateDB's native library and returns where the database is stored. location
// is the part of the --storage URL after "slatedb:", either a directory or an s3:// URL.
func locateSlateDB(ctx context.Context, location string) (at slatedb.Location, err error) {
	library := os.Getenv(SlateDBVariable)
	if library == "" {
		return at, fmt.Errorf("SlateDB's native library is missing: run \"pip install --no-deps --target DIR slatedb==%s\" and set %s=DIR", slatedb.Version, SlateDBVariable)
	}
	if err := slatedb.Load(library); err != nil {
		return at, fmt.Errorf("%s: %w", SlateDBVariable, err)
	}
	if !strings.HasPrefix(location, "s3://") {
		dir, err := localPath("slatedb", location)
		if err != nil {
			return at, err
		}
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return at, err
		}
		return slatedb.Location{Dir: dir}, nil
	}

	c, err := parseS3(location)
	if err != nil {
		return at, err
	}
	// SlateDB retries every error forever, so use a separate client to detect a wrong bucket or
	// key.
	bucket, err := objectstore.NewS3(c)
	if err == nil {
		_, err = bucket.List(ctx, "", "", 1)
	}
	if err != nil {
		return at, err
	}
	at = slatedb.Location{Path: c.Prefix, S3: map[string]string{
		"endpoint": c.Endpoint.String(), "allow_http": "true", "region": c.Region, "bucket": c.Bucket,
		"access_key_id": c.AccessKey, "secret_access_key": c.SecretKey,
	}}
	if c.SessionToken != "" {
		at.S3["session_token"] = c.SessionToken
	}
	return at, nil
}

// localPath returns the absolute path that follows the scheme, taken literally,
// and creates its parent directory.
func localPath(scheme, path string) (string, error) {
	if rest, ok := strings.CutPrefix(path, "//"); ok && strings.HasPrefix(rest, "/") {
		path = rest
	}
	if path == "" || strings.HasPrefix(path, "//") || strings.Contains(path, "://") {
		return "", fmt.Errorf("%s: needs a local path, as in %[1]s:data/log", scheme)
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return path, os.MkdirAll(filepath.Dir(path), 0o700)
}
