package vectors_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
	"purgelab/traces/vectors"
)

// generatedDir returns a directory with both suites.
func generatedDir(t *testing.T) string {
	tool, err := tlc.Find(t.Context(), suite.ToolPath(), os.Stderr)
	require.NoError(t, err)
	dir := t.TempDir()
	for _, name := range []string{vectors.PurgeSuite, vectors.DeleteRecordsSuite} {
		s, err := vectors.Generator{Tool: tool, Spec: "../../spec"}.Generate(t.Context(), name)
		require.NoError(t, err)
		for i, c := range s.Cases {
			var text bytes.Buffer
			require.NoError(t, c.Write(&text))
			require.NoError(t, os.WriteFile(filepath.Join(dir, vectors.FileName(name, i)), text.Bytes(), 0o666))
		}
	}
	return dir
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
	files = append(files, "testdata/delete-records-2.itf.json.gz")
	files = append(files, releasedFiles(t)...)

	var want strings.Builder
	for _, file := range files {
		c, err := vectors.ReadFile(file, nil)
		require.NoError(t, err)
		for _, s := range c.Steps {
			fmt.Fprintln(&want, s.Action)
			for _, o := range s.Ops {
				fmt.Fprintln(&want, o.Number, o.Kind, o.Generation, o.Offset, strings.Join(o.Messages, ","))
			}
			for _, v := range s.Allowed {
				fmt.Fprintln(&want, v.Applied, v.Generation, v.Start, v.End, v.Bookmark, strings.Join(v.Messages, ","))
			}
			for _, o := range slices.Concat(s.Outcomes, s.Interrupted) {
				fmt.Fprintln(&want, o.Start, o.MaxStart, o.End, o.Bookmark, strings.Join(o.Messages, ","), len(o.Needs), len(o.Redo))
			}
		}
	}
	require.Equal(t, want.String(), output(t, "python3", append([]string{"testdata/read.py"}, files...)...))
}
