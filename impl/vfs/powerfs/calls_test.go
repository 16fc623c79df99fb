package powerfs

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// openOnDisk returns a new disk with one durable, empty file, which is open.
func openOnDisk(t *testing.T) (*Disk, *os.File) {
	if !Available() {
		suite.Unsupported(t, ErrUnavailable)
	}
	d, err := Mount(t.TempDir())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Unmount()) })
	f, err := os.Create(filepath.Join(d.dir, "f"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = f.Close() }) // the test may have closed it
	require.NoError(t, d.Sync())
	return d, f
}

func TestFailedFsyncLeavesPagesClean(t *testing.T) {
	d, f := openOnDisk(t)
	d.Watch(Trap{Selector: Selector{Fsync, "f", 1}, Failure: EIO})
	_, err := f.WriteString(strings.Repeat("a", 4100))
	require.NoError(t, err)
	require.ErrorIs(t, f.Sync(), syscall.EIO)
	_, err = f.WriteString("b") // makes the second page dirty again
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	require.NoError(t, f.Close())
	_, err = d.LosePower(State{Rule: KeepNone}, nil)
	require.NoError(t, err)
	text, err := os.ReadFile(f.Name())
	require.NoError(t, err)
	require.Equal(t, strings.Repeat("\x00", 4096)+"aaaab", string(text))
}

func TestTrapFailsOnlyItsCall(t *testing.T) {
	for failure, want := range map[Failure]struct {
		written int
		err     error
	}{EIO: {-1, syscall.EIO}, ENOSPC: {-1, syscall.ENOSPC}, ShortWrite: {2, nil}} {
		d, f := openOnDisk(t)
		w := d.Watch(Trap{Selector: Selector{Write, "*", 2}, Failure: failure})
		for i := range 3 {
			n, err := syscall.Write(int(f.Fd()), []byte("abcd"))
			if i == 1 {
				require.Equal(t, []any{want.written, want.err}, []any{n, err})
			} else {
				require.Equal(t, 4, n)
			}
		}
		calls, _ := w.Close()
		require.Len(t, calls, 3)
		require.True(t, calls[1].Hit)
	}
}

func TestNothingChangesAfterAKill(t *testing.T) {
	d, f := openOnDisk(t)
	kills := 0
	w := d.Watch(Trap{Selector: Selector{Rename, "f", 1}, Kill: func() { kills++ }})
	require.Error(t, os.Rename(f.Name(), f.Name()+"2"))
	require.Error(t, os.Remove(f.Name()))
	calls, _ := w.Close()
	require.Len(t, calls, 1)
	require.Equal(t, 1, kills)
	require.FileExists(t, f.Name())
}
