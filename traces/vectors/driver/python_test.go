package driver_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/vectors"
)

func TestPythonReadsSameValues(t *testing.T) {
	suite.E2E(t, "itf-py")
	packages := t.TempDir()
	prepare(t, "python3", "-m", "pip", "install", "--quiet", "--target", packages, "itf-py==0.5.0", "frozendict==2.5.1")
	t.Setenv("PYTHONPATH", packages)
	pattern := "*[05]0" // itf-py builds a class for each record, which is slow
	if suite.Exhaustive() {
		pattern = "*"
	}
	var files []string
	for _, glob := range []string{
		filepath.Join(writtenSuites(t), pattern+vectors.Extension+".gz"),
		"../testdata/delete-records-2.itf.json.gz",
		"../testdata/released/*",
	} {
		matches, err := filepath.Glob(glob)
		require.NoError(t, err)
		require.NotEmpty(t, matches, glob)
		files = append(files, matches...)
	}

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
	require.Equal(t, want.String(), outputIn(t, ".", "python3", append([]string{"../testdata/read.py"}, files...)...))
}
