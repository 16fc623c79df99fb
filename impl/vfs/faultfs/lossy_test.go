package faultfs

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/crashfs"
)

func TestLossySyncsLoseTheDataOfAFailedSync(t *testing.T) {
	for lossy, want := range map[bool]int64{false: 4, true: 0} {
		rule := New(FailBefore)
		rule.Op = "sync"
		disk, set := crashfs.New(), NewSet(rule)
		set.LossySyncs = lossy
		fs := set.Wrap(disk.FS())
		f, err := fs.Create("create", "file")
		require.NoError(t, err)
		require.NoError(t, fs.SyncDir("name", "."))
		_, err = f.WriteAt("write", []byte("data"), 0)
		require.NoError(t, err)
		require.ErrorIs(t, f.Sync("first"), ErrInjected)
		require.NoError(t, f.Sync("second"))

		disk.PowerLossAs(nil)
		f, err = disk.FS().Open("file")
		require.NoError(t, err)
		size, err := f.Size()
		require.NoError(t, err)
		require.Equal(t, want, size)
	}
}
