package tracefiles

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestFind(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.CopyFS("out", fstest.MapFS{"b.ndjson": {}, "a/trace.ndjson": {}, "c/history.jsonl": {}}))
	files, err := Find([]string{"named.txt", "out"})
	require.NoError(t, err)
	require.Equal(t, []string{"named.txt", filepath.Join("out", "a", "trace.ndjson"), filepath.Join("out", "b.ndjson")}, files)

	_, err = Find([]string{"out", "out/c"})
	require.EqualError(t, err, "out/c: the directory contains no trace (*.ndjson)")
}
