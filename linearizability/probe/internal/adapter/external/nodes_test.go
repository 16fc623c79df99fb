package external

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
)

func TestSnapshotGoesToEachRunningNode(t *testing.T) {
	requests := filepath.Join(t.TempDir(), "requests")
	b, err := open(adapter.Config{
		Replicas: 3, Logs: t.TempDir(), Warn: t.Errorf,
		Command: []string{"sh", "-c", `while read -r line; do echo "$line" >>"$0"; echo '{"type":"ok"}'; done`, requests},
	})
	require.NoError(t, err)
	snapshotting, declared := adapter.AsSnapshotting(b)
	require.False(t, declared)
	require.NoError(t, snapshotting.Snapshots().Request(t.Context(), []int{1}))
	got, err := os.ReadFile(requests)
	require.NoError(t, err)
	require.Equal(t, `{"f":"snapshot","value":{"node":1}}`+"\n"+`{"f":"snapshot","value":{"node":3}}`+"\n", string(got))
}
