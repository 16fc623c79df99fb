package probe

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
)

// splitBroker returns the options for a broker that keeps one part of its state outside its data directory.
func splitBroker(t *testing.T, part string) Options {
	suite.Integration(t)
	if !powerfs.Available() {
		suite.Unsupported(t, powerfs.ErrUnavailable)
	}
	return pythonMock(t, fmt.Sprintf("split.py {port} {data} %s %s", t.TempDir(), part), "fwd.py")
}

func TestFaultOfTheDiskMustReachTheState(t *testing.T) {
	t.Parallel()
	const requests = "append m1 m2\ndelete-records at=m2\n"
	for name, c := range map[string]struct{ part, steps, unreached string }{
		"all state inside": {"nothing", requests + "power all keep=none", ""},
		"no disk fault":    {"messages", requests + "kill all", ""},
		"messages":         {"messages", requests + "power all keep=none", "power does not reach the broker's messages"},
		"start":            {"start", requests + "power all keep=none", "power does not reach the broker's removals"},
		"bookmarks":        {"bookmarks", requests + "power all keep=none", "power does not reach the broker's consumers' positions"},
		"fsync-error":      {"messages", "append m1 m2\nfsync-error all\ndelete-records at=m2", "fsync-error does not reach the broker's messages"},
		"power-call":       {"messages", "append m1 m2\npower-call all fsync *.tmp\ndelete-records at=m2", "power-call does not reach the broker's messages"},
		"error-call":       {"messages", "append m1 m2\nerror-call all fsync *.tmp\ndelete-records at=m2", "error-call does not reach the broker's messages"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := mustRun(t, withSteps(t, splitBroker(t, c.part), c.steps+"\n"))
			if c.unreached == "" {
				require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
				return
			}
			require.Equal(t, verdict.Undecided, r.Verdict, r.Reason)
			require.Contains(t, r.Reason, c.unreached)
		})
	}
}

func TestSearchNeedsTheStateOnItsDisk(t *testing.T) {
	t.Parallel()
	o := splitBroker(t, "messages")
	o.Faults, o.Without = []string{"power"}, []string{"bookmarks"}
	r := explore(t, &Exhaustive{Options: o, Steps: 1, TimeLimit: time.Nanosecond})
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, "power does not reach the broker's messages")
}

// The broker applies each purge long after the shortest wait for one, and each script goes on meanwhile.
func TestProbeSettlesOnlyAfterALatePurge(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	for name, steps := range map[string]string{
		"an append follows": "append m1\npurge\nappend m2\nread",
		"a race":            "append m1\npurge\n+100us append m2",
		"a second purge":    "append m1\npurge\nappend m2\nwait 600ms\npurge\ncatch-up\nappend m3\ncatch-up\nwait 1s\nread",
		"a settled period":  "append m1\npurge\ncatch-up\nread",
		"an empty log":      "purge\nappend m1\ncatch-up\nwait 1500ms\nread\npurge",
		"an emptied log":    "append m1\npurge\nwait 1200ms\npurge\nappend m2\ncatch-up\nwait 1500ms\nread",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := pythonMock(t, "late.py {port} 1", "fwd.py")
			o.SettleTimeout, o.ShrinkTimeout = 4*time.Second, time.Nanosecond
			r := mustRun(t, withSteps(t, o, steps+"\n"))
			require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
			require.Empty(t, r.Warnings)
		})
	}
}

func TestPurgeThatOutlastsTheSettleTimeoutFails(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	o := pythonMock(t, "late.py {port} 1000", "fwd.py")
	o.ShrinkTimeout = time.Nanosecond
	r := mustRun(t, withSteps(t, o, "append m1\npurge\nappend m2\nread\n"))
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	require.Contains(t, r.Reason, "purged message returned")
}
