package powerfs

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

func newHost(t *testing.T) *Host {
	if !Available() {
		suite.Unsupported(t, ErrUnavailable)
	}
	h, err := MountHost()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, h.Close()) })
	return h
}

func textOn(t *testing.T, d *Disk, name string) string {
	text, err := os.ReadFile(filepath.Join(d.Dir(), name))
	require.NoError(t, err)
	return string(text)
}

func TestDiskOfAHostContinuesFromItsSnapshot(t *testing.T) {
	h := newHost(t)
	old := h.Boot(nil)
	f, err := os.Create(filepath.Join(old.Dir(), "f"))
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, old.Sync())
	_, err = f.WriteString("a")
	require.NoError(t, err)
	unsynced := old.Snapshot()
	restarted := h.Boot(unsynced)
	require.NoError(t, f.Sync())
	require.NotEqual(t, unsynced.Digest(), old.Snapshot().Digest())
	_, err = f.WriteString("b")
	require.NoError(t, err)
	require.Equal(t, "a", textOn(t, restarted, "f"))

	after, loss, err := restarted.Snapshot().LosePower(Harshest(false))
	require.NoError(t, err)
	require.Equal(t, []string{"an fsync of f after the write of 1 bytes at offset 0 of f"}, loss.Fsyncs)
	require.Empty(t, textOn(t, h.Boot(after), "f"))
	h.Remove(restarted)
	require.NoDirExists(t, restarted.Dir())
}

func TestDigestTellsAFailedFsyncFromNone(t *testing.T) {
	d, f := openOnDisk(t)
	_, err := f.WriteString("a")
	require.NoError(t, err)
	before := d.Snapshot()
	d.Watch(Trap{Selector: Selector{Fsync, "f", 1}})
	require.Error(t, f.Sync())
	require.False(t, before.CachedOnly())
	require.True(t, d.Snapshot().CachedOnly())
	require.NotEqual(t, before.Digest(), d.Snapshot().Digest())
}

func TestPowerLossesOfAFileThatWasNotSynced(t *testing.T) {
	h := newHost(t)
	texts := func(replaces, posix bool) (all []string) {
		d := h.Boot(nil)
		if replaces {
			require.NoError(t, os.WriteFile(filepath.Join(d.Dir(), "f"), []byte("old"), 0o666))
			require.NoError(t, d.Sync())
		}
		require.NoError(t, os.WriteFile(filepath.Join(d.Dir(), "tmp"), []byte("new!"), 0o666))
		require.NoError(t, os.Rename(filepath.Join(d.Dir(), "tmp"), filepath.Join(d.Dir(), "f")))
		dir, err := os.Open(d.Dir())
		require.NoError(t, err)
		defer dir.Close()
		require.NoError(t, dir.Sync())
		for _, after := range d.Snapshot().PowerLosses(posix, nil) {
			all = append(all, textOn(t, h.Boot(after.Disk), "f"))
		}
		return all
	}
	const zeros = "\x00\x00\x00\x00"
	require.Equal(t, []string{"new!", zeros}, texts(true, false))
	require.Equal(t, []string{"", zeros, "new!"}, texts(false, false))
	require.Equal(t, []string{"", "new!", zeros, "ne"}, texts(true, true))
}

// A page fault on the disk would block the process that serves it, so another process maps the page.
func TestKillSparesTheWriteBackOfAMappedPage(t *testing.T) {
	d, f := openOnDisk(t)
	require.NoError(t, f.Truncate(page))
	kills := 0
	w := d.Watch(Trap{Selector: Selector{Write, "f", 1}, Kill: func() { kills++ }})
	const program = "import mmap, os, sys; m = mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0); m[0] = 97; m.close()"
	out, err := exec.Command("python3", "-c", program, f.Name()).CombinedOutput()
	require.NoError(t, err, "%s", out)
	_, err = f.WriteAt([]byte("b"), 0)
	require.Error(t, err, "an ordinary write comes too late")
	calls, _ := w.Close()
	require.Equal(t, 1, kills)
	require.True(t, calls[0].WriteBack)
	files, _, err := d.Snapshot().After(State{Rule: KeepAll})
	require.NoError(t, err)
	require.EqualValues(t, 'a', files[len(files)-1].data.Bytes()[0])
}

// A driver takes a snapshot before each write of a log that rewrites a large segment.
func TestSnapshotCopiesNoUnsyncedData(t *testing.T) {
	const unsynced = 16 << 20
	d := newHost(t).Boot(nil)
	require.NoError(t, os.WriteFile(filepath.Join(d.Dir(), "f"), bytes.Repeat([]byte("x"), unsynced), 0o600))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	d.Snapshot()
	runtime.ReadMemStats(&after)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(unsynced/4))
}
