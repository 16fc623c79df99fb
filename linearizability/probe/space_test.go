package probe

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
)

func TestPurgeOfNATSFreesTheDisk(t *testing.T) {
	o := testOptions(t, "nats")
	t.Setenv("TMPDIR", suite.DiskDir(t))
	o.Duration, o.MaxFreeDelay = time.Nanosecond, time.Minute
	r := mustRun(t, o)
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
	require.Greater(t, r.Space.Before, r.Space.Appended)
	require.Less(t, r.Space.After, r.Space.Appended/2)
	require.Contains(t, r.DescribeEvidence(), "before a purge of 2048 KiB of messages")

	o.Force, o.MaxFreeDelay, o.Settings = true, time.Millisecond, map[string]string{"storage": "memory"}
	r = mustRun(t, o)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, "no data directory grew")
}

// adapterWithData returns the example adapter, with its databases in the data directory of a node.
func adapterWithData(t *testing.T, edits ...string) Options {
	o := exampleAdapter(t, append(edits, "tempfile.gettempdir()", `os.path.realpath(__file__ + ".data")`)...)
	link := o.Command[1] + ".data"
	o.NodeCommand = `sh -c 'ln -sfn "$0" "$1" && exec sleep 1000' {data} ` + link
	o.Command = append([]string{"sh", "-c", `until test -d "$0"; do sleep 0.01; done; exec "$@"`, link}, o.Command...)
	return o
}

// SQLite keeps the pages of deleted rows in its file.
func TestPurgeThatFreesNothingFailsOnRequest(t *testing.T) {
	o := adapterWithData(t)
	o.Duration, o.ShrinkTimeout = time.Nanosecond, time.Minute
	r := mustRun(t, o)
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
	require.Greater(t, r.Space.After, r.Space.Appended)

	o.Force, o.MaxFreeDelay = true, 100*time.Millisecond
	r = mustRun(t, o)
	require.Equal(t, verdict.Fail, r.Verdict)
	require.Contains(t, r.Reason, "disk space not freed: node-1")
	require.Nil(t, r.Reproduction)

	o.NodeCommand = ""
	_, err := Run(t.Context(), o)
	require.ErrorContains(t, err, "needs a broker that the probe starts")
}
