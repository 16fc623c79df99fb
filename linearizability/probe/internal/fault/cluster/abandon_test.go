package cluster

import (
	"bytes"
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
	for name, leak := range map[string][]string{"descriptors": {"node", "512"}, "descriptors, stopped first": {"node", "512"}, "a child": {"child", "1"}} {
		t.Run(name, func(t *testing.T) {
			interrupt := make(chan struct{})
			c, err := New(Options{Nodes: 1, Logs: t.TempDir(), Disk: powerfs.FUSE, Interrupt: interrupt})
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
			if strings.HasSuffix(name, "stopped first") {
				_, _ = c.Stop(interrupt, []int{0}, syscall.SIGKILL)
			}
			require.NoError(t, c.Close())
			require.Less(t, time.Since(begin), 5*time.Second)
			require.NoDirExists(t, c.Dir())
			mounts, err := os.ReadFile("/proc/self/mounts")
			require.NoError(t, err)
			require.NotContains(t, string(mounts), c.Dir()+"/")
		})
	}
}
