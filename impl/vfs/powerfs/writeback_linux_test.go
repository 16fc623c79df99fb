package powerfs

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

func TestWriteBackPassesOnEachStoreToAMapping(t *testing.T) {
	h := newHost(t)
	require.NotNil(t, h.passOn)
	require.False(t, h.WasMapped())
	d := h.Boot(nil)
	const program = `
import mmap, os, sys
fd = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT | os.O_DSYNC); os.ftruncate(fd, 1); m = mmap.mmap(fd, 0); os.close(fd)
for line in sys.stdin: m[0] = int(line); print(flush=True)`
	cmd := exec.Command("python3", "-c", program, filepath.Join(d.Dir(), "f"))
	requests, err := cmd.StdinPipe()
	require.NoError(t, err)
	replies, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	defer cmd.Wait()
	defer requests.Close()
	for lines, value := bufio.NewScanner(replies), 1; value < 100; value++ {
		fmt.Fprintln(requests, value)
		require.True(t, lines.Scan())
		require.NoError(t, h.WriteBack())
		s := d.Snapshot()
		require.Equal(t, string(rune(value)), s.tree()["f"])
		require.Len(t, s.Unsynced(), 2+value, "nothing has become durable, despite O_DSYNC")
	}
	h.passOn = nil
	require.ErrorIs(t, h.WriteBack(), errMappingsLost)
}

func TestCallThatPassesOnNothingIsNotChosen(t *testing.T) {
	h := newHost(t)
	h.passOn = func(int) error { return nil }
	require.False(t, h.keepsMappedStores())
	for _, h.passOn = range writeBackCalls[1:] {
		require.True(t, h.keepsMappedStores(), "the call for older kernels")
	}
}

func TestExportKeepsHoles(t *testing.T) {
	_, s := afterShell(t, "truncate -s 1G a")
	dir := suite.DiskDir(t)
	require.NoError(t, s.Export(dir))
	info, err := os.Stat(filepath.Join(dir, "a"))
	require.NoError(t, err)
	require.EqualValues(t, 1<<30, info.Size())
	require.Less(t, info.Sys().(*syscall.Stat_t).Blocks, int64(1000))
}
