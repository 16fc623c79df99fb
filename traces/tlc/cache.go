package tlc

import (
	"fmt"
	"os"
	"path/filepath"
)

const envCache = "PURGELAB_CACHE"

// CacheDir returns the directory that holds TLC and the unpacked specification:
// $PURGELAB_CACHE, or else "purgelab" in the user's cache directory. It need not exist,
// and it may be deleted whenever no command is running.
func CacheDir() (string, error) {
	if dir := os.Getenv(envCache); dir != "" {
		return filepath.Abs(dir)
	}
	dir, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("no cache directory (%w): set %s to a writable directory", err, envCache)
	}
	return filepath.Join(dir, "purgelab"), nil
}

// HasJar reports whether dir contains a file with the name of a supported TLC build.
// Find verifies its checksum.
func HasJar(dir string) bool {
	for _, b := range builds {
		if _, err := os.Stat(filepath.Join(dir, b.file)); err == nil {
			return true
		}
	}
	return false
}
