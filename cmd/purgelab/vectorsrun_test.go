package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/suite"
)

// stuckAdapter writes its process ID and its directory to the file "opened", and then replies no more.
const stuckAdapter = `
read hello; echo '{"result":"ok","suites":["purge"],"features":["directory"]}'
read open || exit; dir=${open#*'"dir":"'}; dir=${dir%%'"'*}
echo "$$ $dir" >opened.tmp; mv opened.tmp opened
exec sleep 600`

func runStuckAdapter(t *testing.T) []string {
	file, err := filepath.Abs("../../traces/vectors/driver/testdata/cases/purge-009.itf.json.gz")
	require.NoError(t, err)
	return []string{"purgelab", "vectors", "run", file, "--", "sh", "-c", stuckAdapter}
}

func TestVectorsCleanUpAfterRepeatedSignals(t *testing.T) {
	if !powerfs.Available() {
		suite.Unsupported(t, powerfs.ErrUnavailable)
	}
	for _, signal := range []os.Signal{os.Interrupt, syscall.SIGHUP} {
		dir := t.TempDir()
		driver := startChild(t, dir, nil, runStuckAdapter(t)...)
		var opened []byte
		require.Eventually(t, func() bool {
			opened, _ = os.ReadFile(filepath.Join(dir, "opened"))
			return opened != nil
		}, time.Minute, 10*time.Millisecond)
		go func() {
			for driver.Process.Signal(signal) == nil {
				time.Sleep(100 * time.Microsecond)
			}
		}()
		require.NotEqual(t, exitPass, driver.exitCode())
		pid, disk, _ := strings.Cut(strings.TrimSpace(string(opened)), " ")
		require.NoDirExists(t, "/proc/"+pid, signal)
		_, err := os.Lstat(filepath.Dir(disk))
		require.ErrorIs(t, err, os.ErrNotExist, signal)
	}
}

// failsAndSticks loses every message, and replies no more after the given number of runs.
const failsAndSticks = `
import json, sys, time
runs = 0
for line in sys.stdin:
    do = json.loads(line)["do"]
    runs += do == "create"
    if runs > int(sys.argv[1]):
        open("stuck", "w")
        time.sleep(600)
    view = {"start": 0, "end": 0, "messages": []}
    print(json.dumps({"result": "ok", "suites": ["purge"], "view": view, "messages": []}), flush=True)`

func TestInterruptedVectorsReportWhatTheyHaveFound(t *testing.T) {
	cases, err := filepath.Abs("../../traces/vectors/driver/testdata/cases")
	require.NoError(t, err)
	for runs, want := range map[string]struct {
		code             int
		verdict, inJUnit string
	}{
		"0": {exitUndecided, "undecided", "the run was interrupted"},
		"1": {exitViolated, "fail", "a message is lost"},
	} {
		dir := t.TempDir()
		driver := startChild(t, dir, nil, "purgelab", "vectors", "run", cases, "--junit", "junit.xml", "--write-known", "known",
			"--", "python3", "-c", failsAndSticks, runs)
		require.Eventually(t, func() bool {
			_, err := os.Stat(filepath.Join(dir, "stuck"))
			return err == nil
		}, time.Minute, 10*time.Millisecond)
		require.NoError(t, driver.Process.Signal(syscall.SIGTERM))
		require.Equal(t, want.code, driver.exitCode(), driver.stderr.String())
		require.Contains(t, driver.stdout.String(), "verdict    "+want.verdict+"; faults at 0 of")
		require.NotContains(t, driver.stdout.String(), " held")
		junit, err := os.ReadFile(filepath.Join(dir, "junit.xml"))
		require.NoError(t, err)
		require.Contains(t, string(junit), want.inJUnit)
		list, err := os.ReadFile(filepath.Join(dir, "known"))
		if want.code == exitViolated {
			require.Contains(t, string(list), "a message is lost", "the list keeps what the run has found")
		} else {
			require.ErrorIs(t, err, os.ErrNotExist)
		}
	}
}

func TestVectorsWithoutFUSENameTheAlternative(t *testing.T) {
	// In a mount namespace of its own, the program finds no FUSE device.
	withoutFUSE := []string{"unshare", "--map-root-user", "--mount", "sh", "-ec",
		`[ ! -e /dev/fuse ] || mount --bind /dev/null /dev/fuse; exec "$@"`, "sh"}
	if out, err := exec.Command(withoutFUSE[0], append(withoutFUSE[1:], "true")...).CombinedOutput(); err != nil {
		suite.Unsupported(t, "cannot hide /dev/fuse:", err, string(out))
	}
	dir := t.TempDir()
	driver := startChild(t, dir, []string{"TMPDIR=" + dir}, append(withoutFUSE, runStuckAdapter(t)...)...)
	require.Equal(t, exitUndecided, driver.exitCode())
	require.Contains(t, driver.stderr.String(), "needs FUSE on Linux")
	require.Contains(t, driver.stderr.String(), `see "Adapters with their own faults"`)
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}
