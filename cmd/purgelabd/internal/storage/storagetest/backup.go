package storagetest

import (
	"io/fs"
	"math"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/storage/objectstore"
)

const dumpFile = "dump.sql"

// Backup copies a database into a new directory, as its operator would: its files, its objects,
// or the output of pg_dump. No store may be open.
func Backup(t testing.TB, db Database, dir string) {
	if local := filesOf(db); local != "" {
		require.NoError(t, os.CopyFS(dir, os.DirFS(local)))
		return
	}
	write := func(name string, data []byte) {
		file := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(t, os.WriteFile(file, data, 0o644))
	}
	if d, ok := db.(*sqlDatabase); ok {
		write(dumpFile, d.dump(t))
		return
	}
	b := bucketOf(t, db)
	entries, err := b.List(t.Context(), "", "", math.MaxInt)
	require.NoError(t, err)
	for _, entry := range entries {
		data, _, err := b.Get(t.Context(), entry.Key)
		require.NoError(t, err)
		write(entry.Key, data)
	}
}

// Restore fills an empty database from the result of Backup.
func Restore(t testing.TB, db Database, backup fs.FS) {
	if local := filesOf(db); local != "" {
		require.NoError(t, os.CopyFS(local, backup))
		return
	}
	if d, ok := db.(*sqlDatabase); ok {
		statements, err := fs.ReadFile(backup, dumpFile)
		require.NoError(t, err)
		conn := d.connect(t)
		defer conn.Close()
		execute(t, conn, string(statements))
		return
	}
	b := bucketOf(t, db)
	require.NoError(t, fs.WalkDir(backup, ".", func(key string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := fs.ReadFile(backup, key)
		if err == nil {
			_, err = b.Put(t.Context(), key, data, objectstore.Any)
		}
		return err
	}))
}

// filesOf returns the directory of a local database, or "".
func filesOf(db Database) string {
	switch d := db.(type) {
	case slateDatabase:
		return d.at.Dir
	case *sqlDatabase:
		if d.proxy == nil {
			return filepath.Dir(strings.TrimPrefix(d.source, "file:"))
		}
	}
	return ""
}

func bucketOf(t testing.TB, db Database) objectstore.Bucket {
	d, ok := db.(slateDatabase)
	if !ok {
		return db.(s3Database).bucket
	}
	b, err := objectstore.NewS3(objectstore.S3Config{
		Endpoint: &url.URL{Scheme: "http", Host: d.proxy.addr}, Region: region,
		Bucket: bucket, Prefix: d.at.Path + "/", AccessKey: User, SecretKey: Password,
	})
	require.NoError(t, err)
	return b
}

// sessionLines matches the lines of a pg_dump that a backup omits: comments, psql commands, session
// settings and the creation of the schema.
var sessionLines = regexp.MustCompile(`(?m)^(--|\\|SET |SELECT pg_catalog|CREATE SCHEMA).*\n`)

// dump returns statements that create a Postgres schema's tables in the current schema.
func (d *sqlDatabase) dump(t testing.TB) []byte {
	source, schema, _ := strings.Cut(d.source, "&search_path=")
	program := filepath.Join(filepath.Dir(postgres.get(t).args[0]), "pg_dump")
	out, err := exec.Command(program, "--inserts", "--no-owner", "--schema", schema, source).Output()
	require.NoError(t, err)
	return []byte(strings.ReplaceAll(sessionLines.ReplaceAllString(string(out), ""), schema+".", ""))
}
