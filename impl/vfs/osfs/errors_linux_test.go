package osfs

import (
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs"
	"purgelab/internal/suite"
)

// This test uses real kernel errors, which package os reports as three different Go types. All must
// be classified as I/O errors.
func TestErrorsOfTheKernelAreClassified(t *testing.T) {
	root := suite.DiskDir(t)
	require.NoError(t, os.Symlink("/dev/full", filepath.Join(root, "full")))
	require.NoError(t, os.WriteFile(filepath.Join(root, "file"), nil, 0o600))
	fs, err := New(root)
	require.NoError(t, err)
	full, err := fs.Open("full")
	require.NoError(t, err)
	defer full.Close()

	_, write := full.WriteAt("t", []byte("x"), 0)
	require.ErrorIs(t, write, vfs.ErrNoSpace)
	_, create := fs.Create("t", "file/below")
	_, list := fs.List("file")
	for call, err := range map[string]error{
		"write": write, "create": create, "list": list,
		"fdatasync": full.Sync("t"),
		"truncate":  full.Truncate("t", 1),
		"rename":    fs.Rename("t", "file", "file/below"),
		"link":      fs.Link("t", "file", "file/below"),
		"mkdir":     fs.Mkdir("t", "file/below"),
		"remove":    fs.Remove("t", "file/below"),
		"dirsync":   fs.SyncDir("t", "file/below"),
	} {
		require.True(t, vfs.Failed(err), "%s: %v", call, err)
		require.ErrorAs(t, err, new(syscall.Errno), call)
	}

	file, err := fs.Open("file")
	require.NoError(t, err)
	defer file.Close()
	_, end := file.ReadAt(make([]byte, 1), 0)
	require.Same(t, io.EOF, end)
	for _, err := range []error{fs.Rename("t", "absent", "other"), fs.Link("t", "file", "file")} {
		require.Error(t, err)
		require.False(t, vfs.Failed(err), "%v", err)
	}
}
