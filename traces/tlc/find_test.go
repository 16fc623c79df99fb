package tlc

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

func write(t *testing.T, path, text string, mode os.FileMode) string {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o777))
	require.NoError(t, os.WriteFile(path, []byte(text), mode))
	return path
}

// fakeTools sets PATH to a directory that holds only fake java and mvn programs, each if its flag
// is set. The fake mvn runs the shell commands mvnDoes.
func fakeTools(t *testing.T, java, mvn bool, mvnDoes string) {
	t.Helper()
	bin := t.TempDir()
	if java {
		write(t, filepath.Join(bin, "java"), javaSays(`openjdk version "25.0.3"`), 0o755)
	}
	if mvn {
		write(t, filepath.Join(bin, "mvn"), "#!/bin/sh\n"+mvnDoes+"\n", 0o755)
	}
	t.Setenv("PATH", bin)
	t.Setenv("JAVA_HOME", "")
	t.Setenv(envJar, "")
	t.Setenv(envSum, "")
	t.Setenv(envCache, t.TempDir())
}

func TestMissingJavaSaysWhatToInstall(t *testing.T) {
	fakeTools(t, false, true, "")
	_, err := Find(context.Background(), t.TempDir(), io.Discard)
	require.ErrorIs(t, err, ErrMissing)
	require.ErrorContains(t, err, "apt-get install openjdk-25-jre-headless")
	require.ErrorContains(t, err, "JAVA_HOME")

	t.Setenv("JAVA_HOME", t.TempDir())
	_, err = Find(context.Background(), t.TempDir(), io.Discard)
	require.ErrorIs(t, err, ErrMissing)
}

func javaSays(words string) string { return "#!/bin/sh\necho '" + words + "' >&2\n" }

func TestJavaMustWorkAndBeNewEnough(t *testing.T) {
	for words, want := range map[string]string{
		`openjdk version "21.0.2"`:  "is Java 21, but TLC needs 25 or newer",
		`java version "1.8.0_292"`:  "is Java 8, but TLC needs 25 or newer",
		"cannot open shared object": "did not print a version",
	} {
		fakeTools(t, true, false, "")
		write(t, filepath.Join(os.Getenv("PATH"), "java"), javaSays(words), 0o755)
		_, err := Find(context.Background(), t.TempDir(), io.Discard)
		require.ErrorIs(t, err, ErrMissing)
		require.ErrorContains(t, err, want)
	}
}

func TestMissingMavenSaysWhatToInstall(t *testing.T) {
	fakeTools(t, true, false, "")
	_, err := Find(context.Background(), t.TempDir(), io.Discard)
	require.ErrorIs(t, err, ErrMissing)
	require.ErrorContains(t, err, "apt-get install maven")
	require.ErrorContains(t, err, "TLA2TOOLS_JAR")
}

func TestFailingMavenShowsItsWords(t *testing.T) {
	fakeTools(t, true, true, "echo no network here; exit 1")
	_, err := Find(context.Background(), t.TempDir(), io.Discard)
	require.ErrorIs(t, err, ErrMissing)
	require.ErrorContains(t, err, "no network here")
}

func TestWrongChecksumIsAnError(t *testing.T) {
	sum := sha256.Sum256([]byte("not TLC"))
	have := hex.EncodeToString(sum[:])
	var wrong *ChecksumError

	fakeTools(t, true, false, "")
	tools := t.TempDir()
	jar := write(t, filepath.Join(tools, mavenBuild.file), "not TLC", 0o666)
	_, err := Find(context.Background(), tools, io.Discard)
	require.ErrorAs(t, err, &wrong)
	require.Equal(t, ChecksumError{File: jar, Want: mavenBuild.sum, Have: have}, *wrong)

	t.Setenv(envJar, jar)
	_, err = Find(context.Background(), t.TempDir(), io.Discard)
	require.ErrorAs(t, err, &wrong)
	require.Equal(t, have, wrong.Have)

	// Unless the caller vouches for it.
	t.Setenv(envSum, have)
	found, err := Find(context.Background(), t.TempDir(), io.Discard)
	require.NoError(t, err)
	require.Equal(t, jar, found.Jar)
	require.Equal(t, envJar, found.Source)

	// What Maven brings is verified too, and not kept.
	fakeTools(t, true, true, `for a; do case $a in -DoutputDirectory=*) printf 'not TLC' > "${a#*=}/`+mavenBuild.file+`";; esac; done`)
	tools = t.TempDir()
	_, err = Find(context.Background(), tools, io.Discard)
	require.ErrorAs(t, err, &wrong)
	left, err := os.ReadDir(tools)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestJarNamedByTheEnvironmentMustExist(t *testing.T) {
	fakeTools(t, true, false, "")
	t.Setenv(envJar, filepath.Join(t.TempDir(), "none.jar"))
	_, err := Find(context.Background(), t.TempDir(), io.Discard)
	require.ErrorIs(t, err, os.ErrNotExist)
	require.ErrorContains(t, err, envJar)
}

// An unsupported build of TLC is asked for its version. A jar that is not TLC stays unknown.
func TestJarSaysItsVersion(t *testing.T) {
	tool, err := Find(context.Background(), "../../.tools", io.Discard)
	require.NoError(t, err)
	require.Regexp(t, `^TLC 2\.\d+ of `, ask(context.Background(), tool))
	tool.Jar = filepath.Join(t.TempDir(), "none.jar")
	require.Equal(t, unknownBuild, ask(context.Background(), tool))
}

// Without a jar in the tool directory, Find uses the cached one and downloads nothing.
func TestCachedJarIsUsed(t *testing.T) {
	real := tool(t)
	if real.Source == envJar && filepath.Base(real.Jar) != officialBuild.file && filepath.Base(real.Jar) != mavenBuild.file {
		suite.Unsupported(t, "TLA2TOOLS_JAR names a jar that the cache would not hold")
	}
	fakeTools(t, true, false, "")
	cache, err := CacheDir()
	require.NoError(t, err)
	jar := filepath.Join(cache, filepath.Base(real.Jar))
	require.NoError(t, os.Symlink(real.Jar, jar))
	tools := filepath.Join(t.TempDir(), ".tools")
	found, err := Find(context.Background(), tools, io.Discard)
	require.NoError(t, err)
	require.Equal(t, jar, found.Jar)
	require.NoDirExists(t, tools)
}
