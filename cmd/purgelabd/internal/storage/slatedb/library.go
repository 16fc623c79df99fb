package slatedb

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"sync"

	"github.com/ebitengine/purego"
)

// Version is the release of SlateDB whose ABI this package calls.
const Version = "0.17.0"

// checksums holds, for each platform, the SHA-256 of SlateDB's native library as shipped in the Python
// wheel of release Version. The ABI is not stable, and a call into another build could corrupt memory.
var checksums = map[string]string{
	"linux/amd64":  "33e22f38d5f157e4fc386d1d8fbfd72cd9605128ad818d465c1b0c0c176a01b8",
	"linux/arm64":  "ebb05c93e77814227acc618a30c63817c689656462a3423c646aeb64d24758af",
	"darwin/arm64": "c3c584384acf3b2d5a693255fd6085737ba32ee5de25c46819e6b1680b62dccd",
}

// library is the loaded library. A process loads it once and never unloads it.
var library struct {
	sync.Mutex
	handle uintptr
	wake   uintptr // the C callback that resumes a waiting future
}

// Load verifies and loads the native library. The path names the library, or
// the directory into which the wheel was installed. Load must succeed before
// any other function of this package is called.
func Load(path string) error {
	platform := runtime.GOOS + "/" + runtime.GOARCH
	want, ok := checksums[platform]
	if !ok {
		return fmt.Errorf("SlateDB %s has no native library for %s", Version, platform)
	}
	path, err := filepath.Abs(path) // dlopen would search for a bare name
	if err != nil {
		return err
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		name := "libslatedb_uniffi.so"
		if runtime.GOOS == "darwin" {
			name = "libslatedb_uniffi.dylib"
		}
		path = filepath.Join(path, "slatedb", "uniffi", "_slatedb_uniffi", name)
	}
	got, err := checksum(path)
	if err != nil {
		return fmt.Errorf("read the SlateDB library: %w", err)
	}
	if got != want {
		return fmt.Errorf("%s is not the library of SlateDB %s for %s: its SHA-256 is %s, want %s", path, Version, platform, got, want)
	}

	library.Lock()
	defer library.Unlock()
	if library.handle != 0 {
		return nil
	}
	handle, err := purego.Dlopen(path, purego.RTLD_NOW|purego.RTLD_LOCAL)
	if err != nil {
		return fmt.Errorf("load the SlateDB library: %w", err)
	}
	library.handle, library.wake = handle, purego.NewCallback(wake)
	return nil
}

func checksum(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return "", err
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}
