package probe

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
)

// The embedded NATS loses a purge on every file system, and later messages only on the FUSE disk.
const (
	undonePurge  = "append m1 m2 m3\npurge\npower all\n"
	lostMessages = "append m1\npurge\nappend m2 m3\npower all\n"
)

func replayOnDisk(t *testing.T, disk, steps string) *Result {
	suite.Nightly(t)
	if err := powerfs.Check(powerfs.Ext4); err != nil || !powerfs.Available() {
		suite.Unsupported(t, "needs FUSE and ext4:", err)
	}
	o := Defaults("nats")
	o.Out, o.Disk, o.Replay = t.TempDir(), disk, filepath.Join(t.TempDir(), "script.txt")
	require.NoError(t, os.WriteFile(o.Replay, []byte("purgelab script 1\ntarget nats\nattempts 30\n\n"+steps), 0o644))
	r, err := Run(t.Context(), o)
	require.NoError(t, err)
	require.Equal(t, disk, r.Disk)
	return r
}

func TestPowerLossOnExt4(t *testing.T) {
	t.Parallel()
	r := replayOnDisk(t, powerfs.Ext4, undonePurge)
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	require.Nil(t, r.DiskReplay)
	require.Regexp(t, `(?s)--disk ext4.*Disk: ext4`, string(readFile(t, r.BugReport)))
}

func TestUnsyncedNameIsLostOnExt4(t *testing.T) {
	t.Parallel()
	if err := powerfs.Check(powerfs.Ext4); err != nil {
		suite.Unsupported(t, err)
	}
	o := fileOptions(t, neverSyncsNames)
	o.Disk, o.Replay = powerfs.Ext4, workload(t, "append m1\npower all")
	r := mustRun(t, o)
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	require.Equal(t, powerfs.Ext4, r.Disk)
	require.Nil(t, r.DiskReplay)
	require.Regexp(t, `(?s)--disk ext4.*Disk: ext4`, string(readFile(t, r.BugReport)))
}

func TestFailureOnFUSEIsReplayedOnExt4(t *testing.T) {
	for steps, says := range map[string]string{undonePurge: "also reproduced on ext4", lostMessages: "not reproduced on ext4 in 10 replays"} {
		r := replayOnDisk(t, powerfs.FUSE, steps)
		require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
		require.Contains(t, string(readFile(t, r.BugReport)), says)
	}
}

// No replay on ext4 can follow a fault at a call, so the script's comment must agree with the rules of ext4.
func TestScriptIsMarkedFUSEOnlyUnlessExt4CanLeaveItsState(t *testing.T) {
	if !powerfs.Available() {
		suite.Unsupported(t, powerfs.ErrUnavailable)
	}
	for name, marked := range map[string]bool{"nats-start-returns": false, "nats-power-sequence": true} {
		o := Defaults("nats")
		o.Out, o.Replay, o.ShrinkTimeout = t.TempDir(), name, time.Nanosecond
		r := mustRun(t, o)
		require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
		require.Equal(t, marked, strings.Contains(string(readFile(t, r.Reproduction.Script)), "# only on the FUSE disk"), name)
	}
}
