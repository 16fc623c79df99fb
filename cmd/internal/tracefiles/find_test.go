package tracefiles

import (
	"bytes"
	"compress/gzip"
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestFind(t *testing.T) {
	const trace = `{"format":"purgelab-trace","version":2,"design":"ordered","replicas":1,"partitions":1}` + "\n"
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write([]byte(trace))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	t.Chdir(t.TempDir())
	require.NoError(t, os.CopyFS("out", fstest.MapFS{
		"a/trace.jsonl":   {Data: []byte(trace)},
		"b.gz":            {Data: packed.Bytes()},
		"c/history.jsonl": {Data: []byte(`{"process":1}`)},
		"damaged.NDJSON":  {},
		"notes.md":        {Data: []byte("A header is " + trace)},
		"steps.ndjson":    {Data: []byte(`{"format":"purgelab-behaviour"}`)},
		"vector.json":     {Data: []byte(`{"#meta":{}}`)},
	}))

	files, skipped, err := Find([]string{"named.txt", "out"}, Trace)
	require.NoError(t, err)
	require.Equal(t, []string{"named.txt", "out/a/trace.jsonl", "out/b.gz", "out/damaged.NDJSON"}, files)
	require.Equal(t, []string{"out/c/history.jsonl", "out/notes.md", "out/steps.ndjson", "out/vector.json"}, skipped)

	read, err := ReadTrace("out/b.gz")
	require.NoError(t, err)
	require.Equal(t, "ordered", read.Header.Design)

	files, _, err = Find([]string{"out"}, Behaviour, Vector)
	require.NoError(t, err)
	require.Equal(t, []string{"out/damaged.NDJSON", "out/steps.ndjson", "out/vector.json"}, files)

	_, _, err = Find([]string{"out", "out/c"}, Trace)
	require.EqualError(t, err, "out/c: the directory contains no trace")
}
