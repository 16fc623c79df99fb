package vectors_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/linearizability/suite"
	"purgelab/traces/replay"
	"purgelab/traces/tlc"
	"purgelab/traces/vectors"
)

// wantDigest identifies the bytes of both suites. After changing them on purpose, take the new value from
// the failure, and update the figures in docs/vectors.md.
const wantDigest = "8dba320c09a333df"

// cacheDir keeps the generated files, so that the end-to-end tests need not run TLC again.
func cacheDir() string { return suite.ToolPath("vectors") }

func cachedDigest(t *testing.T) string {
	files, err := filepath.Glob(filepath.Join(cacheDir(), "*"))
	require.NoError(t, err)
	hash := sha256.New()
	for _, file := range files {
		data, err := os.ReadFile(file)
		require.NoError(t, err)
		hash.Write(data)
	}
	return fmt.Sprintf("%x", hash.Sum(nil)[:8])
}

// generate writes both suites into the cache, and returns their cases.
func generate(t *testing.T) map[string][]vectors.Case {
	tool, err := tlc.Find(t.Context(), suite.ToolPath(), os.Stderr)
	require.NoError(t, err)
	require.NoError(t, os.RemoveAll(cacheDir()))
	require.NoError(t, os.MkdirAll(cacheDir(), 0o777))
	cases := map[string][]vectors.Case{}
	for _, name := range []string{vectors.PurgeSuite, vectors.DeleteRecordsSuite} {
		s, err := vectors.Generate(t.Context(), tool, "../../spec", name)
		require.NoError(t, err)
		cases[name] = s.Cases
		for i, c := range s.Cases {
			var text bytes.Buffer
			require.NoError(t, c.Write(&text))
			require.NoError(t, os.WriteFile(filepath.Join(cacheDir(), vectors.FileName(name, i)), text.Bytes(), 0o666))
		}
	}
	require.Equal(t, wantDigest, cachedDigest(t))
	return cases
}

func TestReplicaPassesGeneratedVectors(t *testing.T) {
	suite.Integration(t)
	suites := generate(t)
	for name, cases := range suites {
		variants := []replica.Variants{{}}
		if name == vectors.PurgeSuite && suite.Exhaustive() {
			variants = append(variants, replica.Variants{InPlace: true})
		}
		for i, c := range cases {
			for _, v := range variants {
				diff, err := replay.Vector(&c, v, 0)
				require.NoError(t, err)
				require.Nil(t, diff, "%s, %+v", vectors.FileName(name, i), v)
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

func TestGenerateNeedsModules(t *testing.T) {
	_, err := vectors.Generate(t.Context(), tlc.Tool{}, t.TempDir(), vectors.PurgeSuite)
	require.ErrorIs(t, err, vectors.ErrNoModule)
}
