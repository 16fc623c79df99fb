package powerfs

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"purgelab/internal/suite"
)

// runIn runs a command in dir. sync(1) calls sync, or syncfs if it has the option -f.
func runIn(start func(*exec.Cmd) error, dir, command string) error {
	cmd := exec.Command("sh", "-c", `cd "$0" && `+command, dir)
	if err := start(cmd); err != nil {
		return err
	}
	return Wait(cmd)
}

func mountOrSkip(t *testing.T) *Disk {
	d, err := Mount(t.TempDir())
	if errors.Is(err, ErrUnavailable) {
		suite.Unsupported(t, err)
	}
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Unmount()) })
	return d
}

// afterPowerLoss returns what is left of a file when all unsynced changes are dropped.
func afterPowerLoss(t *testing.T, d *Disk, name string) string {
	_, err := d.LosePower(State{Rule: KeepNone}, nil)
	require.NoError(t, err)
	text, err := os.ReadFile(filepath.Join(d.dir, name))
	if errors.Is(err, os.ErrNotExist) {
		return "no file"
	}
	require.NoError(t, err)
	return string(text)
}

func TestSyncAndSyncfsSaveTheCallersDisk(t *testing.T) {
	for command, want := range map[string]string{"true": "no file", "sync": "saved", "sync -f log": "saved", "setsid -w sync -f /": "saved"} {
		t.Run(command, func(t *testing.T) {
			d, other := mountOrSkip(t), mountOrSkip(t)
			require.NoError(t, runIn(other.Start, other.dir, "printf unsynced >file"))
			for range 2 { // the second time after a power loss
				require.NoError(t, runIn(d.Start, d.dir, "mkdir -p log && printf saved >log/1 && "+command+" && printf ', but not this' >>log/1"))
				require.Equal(t, want, afterPowerLoss(t, d, "log/1"))
			}
			require.Equal(t, "no file", afterPowerLoss(t, other, "file"))
		})
	}
}

func TestFaultsHitSyncfsButSyncCannotFail(t *testing.T) {
	d := mountOrSkip(t)
	failing := Trap{Selector: Selector{Kind: Fsync, Pattern: AllFiles, Nth: 1}, Failure: EIO}
	require.NoError(t, runIn(d.Start, d.dir, "printf old >file && sync"))

	w := d.Watch(failing)
	require.NoError(t, runIn(d.Start, d.dir, "printf new 1<>file && ! sync -f . && sync -f ."))
	w.Close()
	require.Equal(t, "old", afterPowerLoss(t, d, "file"), "the pages count as clean after the failure")

	w = d.Watch(failing)
	d.FailFsyncs(true)
	require.NoError(t, runIn(d.Start, d.dir, "printf new 1<>file && ! sync -f . && sync"))
	calls, _ := w.Close()
	require.Equal(t, 1, d.FailFsyncs(false))
	require.Empty(t, calls[len(calls)-1].Failures())
	require.Equal(t, "new", afterPowerLoss(t, d, "file"))
}

func TestSyncfsSavesMappedPages(t *testing.T) {
	d := mountOrSkip(t)
	fd, err := unix.Open(filepath.Join(d.dir, "file"), unix.O_RDWR|unix.O_CREAT|unix.O_CLOEXEC, 0o600)
	require.NoError(t, err)
	_, err = unix.Pwrite(fd, make([]byte, page), 0)
	require.NoError(t, err)
	mapping, err := unix.Mmap(fd, 0, page, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	require.NoError(t, err)
	_, err = unix.Getrandom(mapping[:16], 0) // see keepsMappedStores
	require.NoError(t, err)
	stored := string(mapping)

	require.Zero(t, d.syncAll(true))
	require.NoError(t, errors.Join(unix.Munmap(mapping), unix.Close(fd)))
	require.Equal(t, stored, afterPowerLoss(t, d, "file"))
}

func TestSyncfsSelectsADiskOfAHost(t *testing.T) {
	h, err := MountHost()
	if errors.Is(err, ErrUnavailable) {
		suite.Unsupported(t, err)
	}
	require.NoError(t, err)
	defer h.Close()
	first, second := h.Boot(nil), h.Boot(nil)
	require.NoError(t, runIn(h.Start, first.dir, "echo 1 >file"))
	require.NoError(t, runIn(h.Start, second.dir, "echo 2 >file && sync -f file"))
	require.NotEmpty(t, first.Snapshot().Unsynced())
	require.Empty(t, second.Snapshot().Unsynced())

	require.NoError(t, runIn(h.Start, second.dir, "sync"))
	require.Empty(t, first.Snapshot().Unsynced())
}
