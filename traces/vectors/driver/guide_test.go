package driver_test

import (
	"path/filepath"
	"strings"
	"testing"

	"purgelab/internal/doctest"
	"purgelab/internal/suite"
)

// followGuide does what docs/vectors.md says, in order, in an empty directory. Only the smoke run is cut to a sample,
// and to a small filling.
func followGuide(t *testing.T, dir string) {
	suite.SetPath(t, filepath.Dir(suite.Purgelab(t)))
	for _, step := range doctest.ReadGuide(t, "../../../docs/vectors.md") {
		if strings.HasPrefix(step.Text, "purgelab vectors run") {
			needFUSE(t)
			step.Text = strings.Replace(step.Text, "--smoke", "--smoke --segment-limit 1 --case delete-records-013,delete-records-030", 1)
		}
		step.Exact = true
		step.Follow(t, dir)
	}
}
