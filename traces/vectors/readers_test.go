package vectors_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/suite"
	"purgelab/traces/vectors"
)

// generatedDir returns a directory with both suites.
func generatedDir(t *testing.T) string {
	if cachedDigest(t) != wantDigest {
		generate(t)
	}
	return cacheDir()
}

// output runs a program that must succeed, and returns its standard output.
func output(t *testing.T, program string, args ...string) string {
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%v\n%s%s", cmd, out, &stderr)
	return string(out)
}

func TestRustExample(t *testing.T) {
	suite.E2E(t, "rust")
	t.Setenv("PURGELAB_VECTORS", generatedDir(t))
	t.Setenv("CARGO_TARGET_DIR", suite.ToolPath("rust-example"))
	// Cargo writes a lock file, so it runs on a copy.
	crate := t.TempDir()
	for _, dir := range []string{"src", "tests"} {
		require.NoError(t, os.CopyFS(filepath.Join(crate, dir), os.DirFS("../rust-example/"+dir)))
	}
	manifest, err := os.ReadFile("../rust-example/Cargo.toml")
	require.NoError(t, err)
	t.Chdir(crate)
	require.NoError(t, os.WriteFile("Cargo.toml", manifest, 0o666))

	out := output(t, "cargo", "test", "--test", "vectors")
	require.Contains(t, out, "5 passed; 0 failed; 0 ignored")
	output(t, "cargo", "clippy", "--all-targets", "--", "--deny", "warnings")
}

func TestPythonReadsSameValues(t *testing.T) {
	suite.E2E(t, "itf-py")
	packages := t.TempDir()
	output(t, "python3", "-m", "pip", "install", "--quiet", "--target", packages, "itf-py==0.5.0", "frozendict==2.5.1")
	t.Setenv("PYTHONPATH", packages)
	pattern := "*[05]0" // itf-py builds a class for each record, which is slow
	if suite.Exhaustive() {
		pattern = "*"
	}
	files, err := filepath.Glob(filepath.Join(generatedDir(t), pattern+vectors.Extension))
	require.NoError(t, err)
	require.NotEmpty(t, files)

	var want strings.Builder
	for _, file := range files {
		data, err := os.ReadFile(file)
		require.NoError(t, err)
		c, err := vectors.Parse(data)
		require.NoError(t, err)
		for _, s := range c.Steps {
			fmt.Fprintln(&want, s.Action)
			for _, o := range s.Ops {
				fmt.Fprintln(&want, o.Number, o.Kind, o.Generation, o.Offset, strings.Join(o.Messages, ","))
			}
			for _, v := range s.Allowed {
				fmt.Fprintln(&want, v.Applied, v.Generation, v.Start, v.End, v.Bookmark, strings.Join(v.Messages, ","))
			}
		}
	}
	require.Equal(t, want.String(), output(t, "python3", append([]string{"testdata/read.py"}, files...)...))
}
