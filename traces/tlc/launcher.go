package tlc

import (
	"bytes"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// launcherJar holds the compiled classes of the directory launcher, so that neither a build nor a run
// needs a Java compiler. TestLauncherIsCurrent fails if their source has changed.
//
//go:generate go test -run TestLauncherIsCurrent -compile
//go:embed launcher.jar
var launcherJar []byte

// installLauncher writes launcherJar into dir unless it is there, and returns its path without symbolic
// links. Concurrent calls are safe.
func installLauncher(dir string) (string, error) {
	sum := sha256.Sum256(launcherJar)
	path := filepath.Join(dir, "launcher-"+hex.EncodeToString(sum[:6])+".jar")
	if have, err := os.ReadFile(path); err == nil && bytes.Equal(have, launcherJar) {
		return filepath.EvalSymlinks(path)
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return "", err
	}
	if err := renameio.WriteFile(path, launcherJar, 0o666); err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}

func (t Tool) classPath() string { return t.path() + string(os.PathListSeparator) + t.launcher }
