package powerfs

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// This is the power loss of a kernel that cannot shut btrfs down.
func TestACopyLacksUnsyncedChanges(t *testing.T) {
	v, dir := mounted(t, Btrfs)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "synced"), []byte("kept"), 0o644))
	require.NoError(t, v.Sync())
	require.NoError(t, os.WriteFile(filepath.Join(dir, "unsynced"), []byte("lost"), 0o644))

	require.NoError(t, v.(*Image).continueOnCopy())
	text, err := os.ReadFile(filepath.Join(dir, "synced"))
	require.NoError(t, err)
	require.Equal(t, "kept", string(text))
	require.NoFileExists(t, filepath.Join(dir, "unsynced"))
}
