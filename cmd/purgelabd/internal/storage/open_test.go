package storage_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/cmd/purgelabd/internal/storage"
	"purgelab/cmd/purgelabd/internal/storage/sqlstore"
	"purgelab/cmd/purgelabd/internal/storage/storagetest"
	"purgelab/impl/storage/corrupt"
)

func TestOpenNamesTheMistakeButNotThePassword(t *testing.T) {
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_REGION", storage.SlateDBVariable} {
		t.Setenv(name, "")
	}
	closed := servertest.FreeAddr(t)
	t.Setenv("AWS_ENDPOINT_URL", "http://"+closed)
	for url, want := range map[string]string{
		"":                             "unknown kind of URL",
		"hunter2":                      "unknown kind of URL",
		"mysql://u:hunter2@ADDR/db":    "unknown kind of URL",
		"host=ADDR password=hunter2":   "unknown kind of URL",
		"memory:hunter2":               "nothing after the colon",
		"turso:":                       "needs a local path",
		"turso://ADDR?token=hunter2":   "needs a local path",
		"libsql://ADDR?token=hunter2":  "needs a local path",
		"libsql:http://u:hunter2@ADDR": "needs a local path",
		"slatedb:data":                 "library is missing",

		"postgres:password=hunter2":                    "malformed URL",
		"postgres://u:hunter2%zz@ADDR/db":              "malformed URL",
		"postgres://u:1/hunter2@ADDR/db":               "malformed URL",
		"postgres://u:1?hunter2@ADDR/db":               "malformed URL",
		"postgres://u:1#hunter2@ADDR/db":               "malformed URL",
		"postgres://u:x@hunter2@ADDR/db":               "malformed URL",
		"postgres://u:hunter2@ADDR/db?sslmode=maybe":   "sslmode is invalid",
		"postgres://u@ADDR/db?password=hunter2&port=x": "invalid port",
		"postgres://u:hunter2@ADDR/db":                 "connection refused",
		"postgresql://u@ADDR/db?password=hunter2":      "connection refused",

		"s3://bucket?region=r":                               "credentials are missing",
		"s3://k:hunter2@bucket":                              "region is missing",
		"s3://k:hunter2@/prefix?region=r":                    "must name a bucket",
		"s3://k:hunter2@ADDR/bucket?region=r":                "must name a bucket",
		"s3://k:hunter2/x@bucket?region=r":                   "malformed URL",
		"s3://k:hunter2@bucket/a/../b?region=r":              "must not contain",
		"s3://bucket?region=r&secret=hunter2":                "only parameters",
		"s3://k:hunter2@bucket?region=r&endpoint=ADDR":       "endpoint must be",
		"s3://k:hunter2@bucket?region=r&endpoint=ftp://ADDR": "endpoint must be",
		"s3://k:hunter2@bucket?region=r":                     "connection refused",
	} {
		url = strings.ReplaceAll(url, "ADDR", closed)
		_, err := storage.Open(t.Context(), url)
		require.ErrorContains(t, err, want, url)
		require.NotContains(t, err.Error(), "hunter2", url)
		require.NotContains(t, storage.Redact(url), "hunter2")
	}
}

func TestRedactKeepsTheLocation(t *testing.T) {
	for url, want := range map[string]string{
		"postgres://u:p@db.invalid:5432/logs?password=p": "postgres://db.invalid:5432/logs",
		"slatedb:s3://k:s@bucket/prefix?region=r":        "slatedb:s3://bucket/prefix",
		"turso:data/log.db":                              "turso:data/log.db",
		"memory:":                                        "memory:",
	} {
		require.Equal(t, want, storage.Redact(url))
	}
}

func TestOpenWithAWrongPassword(t *testing.T) {
	for _, e := range storagetest.Engines() {
		if e.Server != nil {
			_, err := storage.Open(t.Context(), strings.Replace(e.New(t).URL(), storagetest.Password, "hunter2", 1))
			require.Regexp(t, "(?i)password authentication failed|signature", err, e.Name)
			require.NotContains(t, err.Error(), "hunter2")
		}
	}
}

func TestOpenFiles(t *testing.T) {
	for _, scheme := range []string{"libsql:", "turso:"} {
		dir := t.TempDir()
		file := filepath.Join(dir, "new", "a b#%41'.db")
		s, err := storage.Open(t.Context(), scheme+file)
		if scheme == "libsql:" && !sqlstore.HasLibSQL {
			require.ErrorContains(t, err, "libSQL is missing from this build")
			continue
		}
		require.NoError(t, err)
		require.NoError(t, s.Close())
		require.FileExists(t, file, "a path is taken literally")

		other, text := filepath.Join(dir, "notes.txt"), bytes.Repeat([]byte("not a database\n"), 1000)
		require.NoError(t, os.WriteFile(other, text, 0o644))
		_, err = storage.Open(t.Context(), scheme+other)
		require.ErrorIs(t, err, corrupt.ErrCorrupt, scheme)
		after, err := os.ReadFile(other)
		require.NoError(t, err)
		require.Equal(t, text, after)

		_, err = storage.Open(t.Context(), scheme+dir)
		require.Error(t, err, "a directory")
	}
}

func TestOnlyLocalSlateDBSkipsFsync(t *testing.T) {
	for url, want := range map[string]bool{"slatedb:db": true, "slatedb:///db": true, "slatedb:s3://bucket": false, "turso:db": false} {
		require.Equal(t, want, storage.SkipsFsync(url), url)
	}
}
