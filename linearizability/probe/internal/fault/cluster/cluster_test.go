package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The script of a kill after a purge's last call needs no simulated disk.
func TestPlainDirectoryWasNotMapped(t *testing.T) {
	c, err := New(Options{Nodes: 1, Logs: t.TempDir()})
	require.NoError(t, err)
	require.False(t, c.WasMapped(0))
	require.NoError(t, c.Close())
}
