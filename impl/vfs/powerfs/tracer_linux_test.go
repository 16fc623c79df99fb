package powerfs

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

const belowListener = "PURGELAB_TEST_BELOW_LISTENER"

// inChildBelowListener reports whether this process has a seccomp listener above it. If not, it runs the tests that match
// a pattern in a child that has one.
func inChildBelowListener(t *testing.T, pattern string) bool {
	if os.Getenv(belowListener) != "" {
		return true
	}
	mountOrSkip(t)
	child := exec.Command(os.Args[0], "-test.run", pattern, "-test.v")
	var printed strings.Builder
	child.Env, child.Stdout, child.Stderr = append(os.Environ(), belowListener+"=1"), &printed, &printed
	ended := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with its filter
		listener, err := filterSyncs(unix.SECCOMP_RET_ALLOW, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER)
		if err == nil {
			defer unix.Close(int(listener))
		} else if !errors.Is(err, unix.EBUSY) { // or else the machine has one
			ended <- err
			return
		}
		ended <- child.Run()
	}()
	err := <-ended
	require.NoError(t, err, printed.String())
	require.Equal(t, strings.Count(pattern, "|")+1, strings.Count(printed.String(), "\n--- PASS"), printed.String())
	return false
}

func TestSyncsAreServedBelowAListener(t *testing.T) {
	if !inChildBelowListener(t, "^(TestSyncsAreServedBelowAListener|TestSyncAndSyncfsSaveTheCallersDisk|TestSyncfsSelectsADiskOfAHost)$") {
		return
	}
	d := mountOrSkip(t)
	require.True(t, d.starter.traces)
	require.NoError(t, runIn(d.Start, d.dir, "printf old >file && sync -f . && sync"))
	require.Empty(t, d.Lacking())

	d.FailFsyncs(true)
	require.NoError(t, runIn(d.Start, d.dir, "sync"))
	require.Empty(t, d.Lacking(), "a sync never fails")
	require.NoError(t, runIn(d.Start, d.dir, "sync -f ."))
	require.Equal(t, FailingSyncfs, d.Lacking())
}

func TestATracedProgramKeepsItsSignalsAndItsStatus(t *testing.T) {
	if !inChildBelowListener(t, "^TestATracedProgramKeepsItsSignalsAndItsStatus$") {
		return
	}
	d := mountOrSkip(t)
	require.EqualError(t, runIn(d.Start, d.dir, "(exit 4); exit $(($? + 1))"), "exit status 5")
	require.EqualError(t, runIn(d.Start, d.dir, "kill -TERM $$"), "signal: terminated")
	require.ErrorIs(t, d.Start(exec.Command(filepath.Join(d.dir, "absent"))), os.ErrNotExist)

	threads := exec.Command(os.Args[0], "-test.run", "^$") // a Go program has threads, and signals itself
	threads.Env = append(os.Environ(), fmt.Sprint("GOMAXPROCS=", 2*runtime.NumCPU()))
	require.NoError(t, d.Start(threads))
	require.NoError(t, Wait(threads))

	ticks := filepath.Join(t.TempDir(), "ticks")
	size := func() int {
		text, _ := os.ReadFile(ticks)
		return len(text)
	}
	cmd := exec.Command("sh", "-c", `while echo >>"$0"; do sleep 0.01; done`, ticks)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, d.Start(cmd))
	defer func() {
		require.NoError(t, unix.Kill(-cmd.Process.Pid, unix.SIGKILL))
		require.EqualError(t, Wait(cmd), "signal: killed")
	}()
	require.Eventually(t, func() bool { return size() > 0 }, time.Minute, time.Millisecond)
	require.NoError(t, unix.Kill(-cmd.Process.Pid, unix.SIGSTOP))
	paused := size()
	time.Sleep(200 * time.Millisecond)
	require.LessOrEqual(t, size(), paused+1)
	require.NoError(t, unix.Kill(-cmd.Process.Pid, unix.SIGCONT))
	require.Eventually(t, func() bool { return size() > paused+1 }, time.Minute, time.Millisecond)
}
