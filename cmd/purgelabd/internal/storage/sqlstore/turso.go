package sqlstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"

	turso "turso.tech/database/tursogo"
)

// OpenTurso opens or creates the database file at an absolute path.
func OpenTurso(ctx context.Context, path string) (*Store, error) {
	if strings.Contains(path, "?") {
		return nil, errors.New("turso: the driver does not support a path that contains ?")
	}
	if err := loadTurso(); err != nil {
		return nil, fmt.Errorf("turso: %w", err)
	}
	connector, err := turso.NewConnector(path + "?experimental=vacuum")
	if err != nil {
		return nil, err
	}
	return openSQLite(ctx, "turso", sqliteConnector{Connector: connector, path: path}, func(err error) bool {
		return errors.Is(err, turso.ErrTursoCorrupt) || errors.Is(err, turso.ErrTursoNotADb)
	})
}

// loadTurso loads the Turso driver's native library while it holds a lock on the cache directory.
// The driver unpacks the library there without locking, and panics if it reads a copy that another
// process has only partly written.
var loadTurso = sync.OnceValue(func() (err error) {
	userCache, _ := os.UserCacheDir() // empty if there is none
	dir := cmp.Or(os.Getenv("TURSO_GO_CACHE_DIR"), userCache, os.TempDir())
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("%w; set TURSO_GO_CACHE_DIR to a writable directory", err)
	}
	lock, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	_ = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX) // some network file systems cannot lock
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p)
		}
	}()
	return turso.Setup(turso.TursoConfig{})
})
