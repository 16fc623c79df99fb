package vectordriver_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"purgelab/cmd/internal/doctest"
)

// followGuide does what docs/vectors.md says, in order, in an empty directory. Only the smoke run is cut to a sample.
func followGuide(t *testing.T, dir string) {
	bin := t.TempDir()
	prepare(t, "go", "build", "-buildvcs=false", "-o", bin, "purgelab/cmd/purgelab")
	t.Setenv("PATH", bin+string(filepath.ListSeparator)+os.Getenv("PATH"))
	for _, step := range doctest.ReadGuide(t, "../../../docs/vectors.md") {
		if strings.HasPrefix(step.Text, "purgelab vectors run") {
			needFUSE(t)
			step.Text = strings.Replace(step.Text, "--smoke", "--smoke --case delete-records-013,delete-records-030", 1)
		}
		step.Exact = true
		step.Follow(t, dir)
	}
}
