package vfs_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
)

// If listing a directory fails, RemoveAll must return an error that counts as an I/O error, because
// callers retry only those.
func TestRemoveAllReportsAFailedListing(t *testing.T) {
	rule := faultfs.New(faultfs.FailBefore)
	rule.Op = "list"
	fs := faultfs.NewSet(rule).Wrap(crashfs.New().FS())
	require.NoError(t, fs.Mkdir("test", "a"))
	_, err := fs.Create("test", "a/file")
	require.NoError(t, err)

	require.True(t, vfs.Failed(vfs.RemoveAll(fs, "test", "a")))
	require.NoError(t, vfs.RemoveAll(fs, "test", "a/"))
	require.NoError(t, vfs.RemoveAll(fs, "test", "a"))
	names, err := fs.List(".")
	require.NoError(t, err)
	require.Empty(t, names)
}
