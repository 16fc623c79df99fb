package proof

import (
	"archive/zip"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/tlc"
)

func TestFindZ3(t *testing.T) {
	t.Setenv("PURGELAB_CACHE", t.TempDir())
	dir := t.TempDir()
	find := func(path string) (Z3, error) {
		t.Setenv("PATH", path)
		return FindZ3(t.Context(), dir, io.Discard)
	}
	z3, err := find(filepath.Dir(script(t, "z3", "echo Z3 version 4.8.12 - 64 bit")))
	require.NoError(t, err)
	require.Equal(t, "Z3 4.8.12 (PATH)", z3.String())

	for _, path := range []string{t.TempDir(), filepath.Dir(script(t, "z3", "exit 1")), filepath.Dir(script(t, "python3", "exit 1"))} {
		_, err = find(path)
		require.ErrorIs(t, err, tlc.ErrMissing)
	}

	// A download with another program is neither run nor kept.
	wheel, err := os.Create(filepath.Join(t.TempDir(), "z3.whl"))
	require.NoError(t, err)
	w := zip.NewWriter(wheel)
	_, err = w.Create(z3InWheel)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	require.NoError(t, wheel.Close())
	var checksum *tlc.ChecksumError
	_, err = find(filepath.Dir(script(t, "python3", "/bin/cp '"+wheel.Name()+"' .")))
	require.ErrorAs(t, err, &checksum)
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)

	require.NoError(t, os.WriteFile(filepath.Join(dir, z3File), []byte("changed"), 0o777))
	_, err = find("")
	require.ErrorAs(t, err, &checksum)
	require.ErrorContains(t, err, "delete the file")
}
