package bugreport

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/verdict"
)

func TestVerbatim(t *testing.T) {
	require.Equal(t, "`a 'b'`", verbatim("a 'b'"))
	require.Equal(t, "    a '`b`\n    c'\n\nThat command", verbatim("a '`b`\nc'"))
}

// A script of a batch has only the files of its broker, which another probe has started.
func TestFilesOfASharedBroker(t *testing.T) {
	p := probe{&Directory{Recording: &play.Recording{
		Config: config.Config{Options: config.Options{Nodes: 2, Out: t.TempDir(), ShareLogs: true}},
		Result: &result.Result{Topic: "topic", Verdict: verdict.Undecided},
	}}}
	require.NoError(t, os.CopyFS(p.Path(result.LogsDir), fstest.MapFS{
		"node-1.conf": {Data: []byte("store_dir: " + filepath.Join(os.TempDir(), "purgelab-probe-123", "node-1"))},
		"node-1.log":  {Data: []byte("ready\n")},
		"node-2.log":  {Data: []byte("ready\npanic: index out of range\n")},
	}))
	require.Contains(t, p.describeConfiguration(nil), "store_dir: ./node-1")

	require.NoError(t, p.writeReports())
	page, err := os.ReadFile(p.Path(result.ReportFile))
	require.NoError(t, err)
	require.Contains(t, string(page), "panic: index out of range")
	require.NotContains(t, string(page), "node-1.log")
}
