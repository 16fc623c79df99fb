package output

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPrivateDirectoryMirrorsTheOutput(t *testing.T) {
	t.Chdir(t.TempDir())
	p := PrivateBeside("out/probe/")
	for dir, want := range map[string]string{"out/probe": "out/.probe.private", "out/probe/seed-1": "out/.probe.private/seed-1", "other": "other"} {
		got, err := p.Mirror(dir)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	require.FileExists(t, "out/.probe.private/.gitignore")
}

func TestPrivateDirectoryFollowsNoLink(t *testing.T) {
	t.Chdir(t.TempDir())
	temporary := t.TempDir()
	require.NoError(t, os.Symlink(t.TempDir(), ".out.private"))
	t.Setenv("TMPDIR", temporary)
	dir, err := PrivateBeside("out").Create()
	require.NoError(t, err)
	require.Equal(t, temporary, filepath.Dir(dir))
}

func TestLogsOfAMovedOutputStay(t *testing.T) {
	t.Chdir(t.TempDir())
	create := func(force bool) string {
		dir, err := ExclusiveBeside("out", force).Create()
		require.NoError(t, err)
		return dir
	}
	require.Equal(t, create(false), create(false), "an unused directory is taken again")
	for _, want := range []string{".out.private", ".out.2.private", ".out.3.private"} {
		require.Equal(t, want, create(false))
		require.NoError(t, WriteFile(filepath.Join(want, "logs", "node-1.log"), []byte("text")))
		require.Equal(t, want, create(true))
	}
}
