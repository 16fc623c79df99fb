package vectors_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/spec"
	"purgelab/traces/vectors"
)

func TestFingerprintCoversTheModulesOfASuite(t *testing.T) {
	want, err := vectors.Fingerprint(spec.Files, vectors.PurgeSuite)
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, spec.Files))
	for name, counts := range map[string]bool{
		"Purge.tla": true, "vectors/PurgeVectors.tla": true, "vectors/PurgeVectors.cfg": true, "vectors/Vectors.tla": true, "vectors/Outcomes.tla": true,
		"DeleteRecords.tla": false, "vectors/DeleteRecordsVectors.tla": false,
	} {
		original, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		changes := func(lineEnd string) bool {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(strings.ReplaceAll(string(original), "\n", lineEnd)), 0o644))
			got, err := vectors.Fingerprint(os.DirFS(dir), vectors.PurgeSuite)
			require.NoError(t, err)
			return got != want
		}
		require.Equal(t, counts, changes("\nMore == 1\n"), name)
		require.False(t, changes("  \\* a comment\r\n\r\n"), name)
	}
	_, err = vectors.Fingerprint(os.DirFS(t.TempDir()), vectors.PurgeSuite)
	require.ErrorIs(t, err, os.ErrNotExist)
}
