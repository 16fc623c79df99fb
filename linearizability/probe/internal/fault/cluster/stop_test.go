package cluster

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// serve ends a node's script. The shell runs its traps between two sleeps.
const serve = "echo ready; while :; do sleep 0.05; done"

// running returns a cluster with a node for each shell script, once all have printed "ready".
func running(t *testing.T, scripts ...string) *Cluster {
	c, err := New(Options{Nodes: len(scripts), Logs: t.TempDir()})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	for i, n := range c.Nodes {
		n.Command.Args = []string{"sh", "-c", "ulimit -c 0; " + scripts[i]}
	}
	require.NoError(t, c.StartAll())
	for i := range scripts {
		require.Eventually(t, func() bool { return bytes.Contains(c.LogFrom(i, 0), []byte("ready")) }, time.Minute, time.Millisecond)
	}
	return c
}

func needsProc(t *testing.T) {
	if runtime.GOOS != "linux" {
		suite.Unsupported(t, "needs /proc")
	}
}

func TestOnlyAnAbortFailsAShutdown(t *testing.T) {
	for handler, aborts := range map[string]bool{
		"-": false, "exit 0": false, "exit 1": false, "exit 143": false, "echo panic: recovered; exit 0": false,
		"kill -ABRT $$": true, "kill -SEGV $$": true, "exit 134": true, "exit 2": true, "exit 101": true,
		`echo "Traceback (most recent call last):"; exit 1`: true, "echo fatal error: deadlock; exit 3": true,
	} {
		c := running(t, "echo panic: in an earlier run; trap '"+handler+"' TERM; "+serve)
		stopped, err := c.Stop(nil, []int{0}, syscall.SIGTERM)
		require.Equal(t, 1, stopped)
		if aborts {
			require.ErrorIs(t, err, ErrShutdown, handler)
		} else {
			require.NoError(t, err, handler)
		}
	}
}

func TestHangFailsAShutdown(t *testing.T) {
	c := running(t, "trap '' TERM; "+serve)
	c.stopTimeout = 20 * time.Millisecond
	_, err := c.Stop(nil, []int{0}, syscall.SIGTERM)
	require.EqualError(t, err, "node-1 did not shut down cleanly: it was still running 20ms after SIGTERM (--settle-timeout raises that limit); see the log node-1.log")
	require.Zero(t, c.Nodes[0].PID())
}

func TestNodeMayWaitForAPeerThatHasStopped(t *testing.T) {
	c := running(t, serve, "echo ready; exec sleep 600")
	c.stopTimeout = 20 * time.Millisecond
	c.Signal([]int{1}, syscall.SIGTERM)
	<-c.Nodes[1].process.Load().Done()
	require.NoError(t, c.awaitShutdown(nil, map[int]int64{0: 0, 1: 0}))
}

func TestServerBehindAShellGetsTimeToShutDown(t *testing.T) {
	needsProc(t)
	c := running(t, `sh -c 'trap "sleep 0.1; echo panic: late; exit 2" TERM; `+serve+`'; true`)
	_, err := c.Stop(nil, []int{0}, syscall.SIGTERM)
	require.ErrorContains(t, err, "it aborted at SIGTERM")
}

func TestSignalThatMissesTheServerIsAnError(t *testing.T) {
	needsProc(t)
	c := running(t, "echo ready; exec sleep 600")
	addrs, err := c.Addrs(1)
	require.NoError(t, err)
	c.SetClientAddrs(addrs)
	_, err = c.Stop(nil, []int{0}, syscall.SIGKILL)
	require.NoError(t, err)
	require.NoError(t, c.StartAll())

	daemon, err := net.Listen("tcp", addrs[0])
	require.NoError(t, err)
	defer daemon.Close()
	c.closeTimeout = 20 * time.Millisecond
	_, err = c.Suspend([]int{0})
	require.ErrorIs(t, err, ErrMissed)
	_, err = c.Stop(nil, []int{0}, syscall.SIGKILL)
	require.ErrorContains(t, err, "run the server in the foreground")
	require.ErrorIs(t, c.StartAll(), ErrMissed)
}

func TestHasData(t *testing.T) {
	c := running(t, "mkdir data/lost+found; "+serve)
	require.False(t, c.HasData())
	require.NoError(t, os.WriteFile(filepath.Join(c.Nodes[0].DataDir, "log"), nil, 0o644))
	require.True(t, c.HasData())
}
