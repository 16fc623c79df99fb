package sqlstore

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCloseWaitsForEveryConnection(t *testing.T) {
	s, err := OpenTurso(t.Context(), filepath.Join(t.TempDir(), "log.db"))
	require.NoError(t, err)
	conn, err := s.db.Conn(t.Context())
	require.NoError(t, err)
	time.AfterFunc(50*time.Millisecond, func() { conn.Close() })
	require.NoError(t, s.Close())
	require.Zero(t, s.db.Stats().OpenConnections)
}
