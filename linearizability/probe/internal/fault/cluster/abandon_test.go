package cluster

import (
	"bytes"
	"cmp"
	"errors"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/suite"
)

func TestInterruptWaitsForNothingThatANodeHasLeaked(t *testing.T) {
	suite.Integration(t)
	python, err := suite.Python()
	if err != nil || !powerfs.Available() {
		suite.Unsupported(t, "needs python3 and FUSE")
	}
	const program = `import os, sys, time
if sys.argv[1] == "child":
    if os.fork():
        time.sleep(600)
    os.setsid()
for _ in range(int(sys.argv[2])):
    os.write(os.open("data/file", os.O_WRONLY | os.O_CREAT | os.O_TRUNC), b"x")
print(os.getpid(), flush=True)
time.sleep(600)
`
	steps := map[string]func(*Cluster){
		"end":  func(*Cluster) {},
		"kill": func(c *Cluster) { _, _ = c.Stop(c.interrupt, []int{0}, syscall.SIGKILL) },
		"power loss": func(c *Cluster) {
			_, _ = c.CutPower([]int{0})
			_, _ = c.Stop(c.interrupt, []int{0}, syscall.SIGKILL)
			_, _ = c.LosePower([]int{0}, powerfs.State{Rule: powerfs.KeepNone}, nil)
		},
		"restore": func(c *Cluster) {
			_, _ = c.Stop(c.interrupt, []int{0}, syscall.SIGKILL)
			_ = c.Restore(0, nil, true, true)
		},
	}
	leaks := map[string][]string{"descriptors": {"node", "512"}, "a child": {"child", "1"}}
	for _, test := range [][3]string{
		{"descriptors", "end"}, {"descriptors", "kill"}, {"descriptors", "power loss"},
		{"a child", "end"}, {"a child", "power loss"}, {"a child", "restore"}, {"a child", "end", powerfs.Ext4}, {"a child", "power loss", powerfs.Ext4},
	} {
		name, leak, step, disk := test[0], leaks[test[0]], steps[test[1]], cmp.Or(test[2], powerfs.FUSE)
		t.Run(strings.Join(test[:], " "), func(t *testing.T) {
			t.Parallel()
			interrupt := make(chan struct{})
			c, err := New(Options{Nodes: 1, Logs: t.TempDir(), Disk: disk, Interrupt: interrupt})
			if errors.Is(err, powerfs.ErrUnavailable) || errors.Is(err, os.ErrPermission) {
				suite.Unsupported(t, err)
			}
			require.NoError(t, err)
			c.Nodes[0].Command.Args = append([]string{python, "-c", program}, leak...)
			require.NoError(t, c.StartAll())
			require.Eventually(t, func() bool { return bytes.HasSuffix(c.LogFrom(0, 0), []byte("\n")) }, time.Minute, time.Millisecond)
			pid, err := strconv.Atoi(strings.TrimSpace(string(c.LogFrom(0, 0))))
			require.NoError(t, err)
			if name == "a child" {
				defer syscall.Kill(pid, syscall.SIGKILL)
			}

			close(interrupt)
			begin := time.Now()
			step(c)
			require.NoError(t, c.Close())
			require.Less(t, time.Since(begin), 5*time.Second)
			require.NoDirExists(t, c.Dir())
			mounts, err := os.ReadFile("/proc/self/mounts")
			require.NoError(t, err)
			require.NotContains(t, string(mounts), c.Dir()+"/")
		})
	}
}
