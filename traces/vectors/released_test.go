package vectors_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/traces/replay"
	"purgelab/traces/vectors"
)

// releasedFiles returns the stored cases of version 1. Release 0.7.0 wrote them with
// 'purgelab trace behaviours --vectors SUITE'.
func releasedFiles(t *testing.T) []string {
	files, err := filepath.Glob("testdata/released/*")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	return files
}

func TestReplicaPassesReleasedVectors(t *testing.T) {
	suites := map[string][]vectors.Case{}
	for _, file := range releasedFiles(t) {
		c, err := vectors.ReadFile(file, nil)
		require.NoError(t, err)
		require.Equal(t, 1, c.Version, file)
		suites[c.Suite] = append(suites[c.Suite], *c)
	}
	for name, cases := range suites {
		variants := []replica.Variants{{}}
		if name == vectors.PurgeSuite {
			variants = append(variants, replica.Variants{InPlace: true})
		}
		for _, c := range cases {
			for _, v := range variants {
				diff, err := replay.Vector(&c, v, 0)
				require.NoError(t, err)
				require.Nil(t, diff, "%s, %+v", c.Description, v)
			}
		}
	}
	for bug, name := range map[string]string{
		"duplicate-purge-wipes":                vectors.PurgeSuite,
		"marker-no-dirsync":                    vectors.PurgeSuite,
		"replay-below-boundary":                vectors.PurgeSuite,
		"old-generation-bookmarks-transferred": vectors.PurgeSuite,
		"start-not-stored":                     vectors.DeleteRecordsSuite,
		"whole-batch-deleted":                  vectors.DeleteRecordsSuite,
	} {
		defects, err := defect.Parse(bug)
		require.NoError(t, err)
		caught := slices.ContainsFunc(suites[name], func(c vectors.Case) bool {
			diff, err := replay.Vector(&c, replica.Variants{}, defects)
			require.NoError(t, err)
			return diff != nil
		})
		if !caught {
			t.Errorf("the replica passes with the defect %s", bug)
		}
	}
}
