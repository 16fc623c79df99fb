package tlc

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/java"
)

var compile = flag.Bool("compile", false, "rebuild launcher.jar with javac")

// The comment of launcher.jar is a hash of the source from which it was compiled.
func TestLauncherIsCurrent(t *testing.T) {
	sources, err := filepath.Glob("launcher/*.java")
	require.NoError(t, err)
	h := sha256.New()
	for _, file := range sources {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		fmt.Fprintf(h, "%s %q\n", filepath.Base(file), text)
	}
	hash, jar := fmt.Sprintf("%x", h.Sum(nil)), launcherJar
	if *compile {
		jar = compileLauncher(t, sources, hash)
		require.NoError(t, os.WriteFile("launcher.jar", jar, 0o666))
	}
	archive, err := zip.NewReader(bytes.NewReader(jar), int64(len(jar)))
	require.NoError(t, err)
	require.Equal(t, hash, archive.Comment, "the launcher's source has changed: run go generate ./traces/tlc")
}

func compileLauncher(t *testing.T, sources []string, comment string) []byte {
	classes := t.TempDir()
	found, err := findJar(t.Context(), cacheDir(t), os.Stderr)
	require.NoError(t, err)
	// Inline string concatenation starts faster than the default, which generates classes at run time.
	flags := []string{"--release", fmt.Sprint(java.Oldest), "-XDstringConcat=inline", "-cp", found.Jar, "-d", classes}
	out, err := exec.Command("javac", append(flags, sources...)...).CombinedOutput()
	require.NoError(t, err, "%s", out)

	var jar bytes.Buffer
	w := zip.NewWriter(&jar)
	files, err := fs.Glob(os.DirFS(classes), "purgelab/*.class")
	require.NoError(t, err)
	for _, file := range append(files, "PurgelabMarks.class", "tlc2/overrides/TLCOverrides.class") {
		class, err := os.ReadFile(filepath.Join(classes, file))
		require.NoError(t, err)
		entry, err := w.Create(file)
		require.NoError(t, err)
		_, err = entry.Write(class)
		require.NoError(t, err)
	}
	require.NoError(t, w.SetComment(comment))
	require.NoError(t, w.Close())
	return jar.Bytes()
}

func cacheDir(t *testing.T) string {
	dir, err := CacheDir()
	require.NoError(t, err)
	return dir
}

func TestDamagedLauncherIsReplaced(t *testing.T) {
	dir := t.TempDir()
	path, err := installLauncher(dir)
	require.NoError(t, err)
	write(t, path, "damaged", 0o666)
	path, err = installLauncher(dir)
	require.NoError(t, err)
	have, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, launcherJar, have)
}
