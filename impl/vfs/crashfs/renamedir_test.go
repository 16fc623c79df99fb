package crashfs

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs"
)

func TestRenameDirIsAtomic(t *testing.T) {
	for _, keep := range []bool{false, true} {
		d := New()
		for _, dir := range []string{"a", "b", "a/old"} {
			require.NoError(t, d.FS().Mkdir("t", dir))
		}
		d.PowerLossKeeping(func(Change) bool { return true })
		require.ErrorIs(t, d.RenameDir("a", "b"), vfs.ErrExist)
		require.ErrorIs(t, d.RenameDir("missing", "c"), vfs.ErrNotExist)
		require.ErrorContains(t, d.RenameDir("a", "a/old/a"), "into itself")

		require.NoError(t, d.RenameDir("a/old", "b/new"))
		d.PowerLossKeeping(func(Change) bool { return keep })
		_, errOld := d.FS().List("a/old")
		_, errNew := d.FS().List("b/new")
		require.Equal(t, keep, errOld != nil)
		require.Equal(t, keep, errNew == nil)
	}
}
