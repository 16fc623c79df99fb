package guarantee

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path/filepath"

	"purgelab/internal/batch"
	"purgelab/traces/tlc/models"
)

// TLC results are cached under a hash of all inputs: the TLC build, the configuration, the
// module and every module that it imports. A result is reused while these are unchanged,
// even by another build of purgelab. Undecided results are not cached.

// cacheFormat must be raised when the format or the wording of cached results changes.
const cacheFormat = "1"

// cacheKey returns the key under which the result of a model is cached: a hash of the TLC build and
// of everything that TLC reads.
func (m *Models) cacheKey(l *level, c *config) (string, error) {
	h := sha256.New()
	fmt.Fprintf(h, "%q %q %q %q\n", cacheFormat, m.tool.Build, l.module, c.String())
	dirs := []string{filepath.Join(m.o.Dir, filepath.FromSlash(l.dir)), m.o.Dir}
	if err := models.HashModule(h, dirs, l.module); err != nil {
		return "", fmt.Errorf("models: %w", err)
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

// openCache opens the cache of TLC results in dir, or one in memory if dir is empty.
func openCache(dir string) (*batch.Store[*Model], error) {
	file := ""
	if dir != "" {
		file = filepath.Join(dir, "models.jsonl")
	}
	cache, err := batch.Open[*Model](file, "TLC")
	if err != nil {
		return nil, fmt.Errorf("models: %w (delete the file to check the models again)", err)
	}
	return cache, nil
}
