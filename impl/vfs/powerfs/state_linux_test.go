package powerfs

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"purgelab/internal/suite"
)

func shell(t *testing.T, dir, commands string) {
	output, err := exec.Command("sh", "-ec", `cd "$0"; `+commands, dir).CombinedOutput()
	require.NoError(t, err, "%s", output)
}

// afterShell runs shell commands on a disk whose files a and b are durable, and returns the disk afterwards.
func afterShell(t *testing.T, commands string) (*Disk, *Snapshot) {
	d, f := openOnDisk(t)
	require.NoError(t, f.Close())
	shell(t, d.dir, "rm f; printf aaaa >a; printf bbbb >b")
	require.NoError(t, d.Sync())
	w := d.Watch(Trap{Records: true})
	shell(t, d.dir, commands)
	_, after := w.Close()
	return d, after
}

func contentsOf(t *testing.T, dir string) string {
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	var files []string
	for _, e := range entries {
		text, err := os.ReadFile(filepath.Join(dir, e.Name()))
		require.NoError(t, err)
		files = append(files, e.Name()+"="+strings.ReplaceAll(string(text), "\x00", "0"))
	}
	return strings.Join(files, " ")
}

func TestNamedStates(t *testing.T) {
	const overwrite = "printf xx 1<>a; "
	one := func(rule Rule, kind, pattern string, nth int) State { return State{rule, Selector{kind, pattern, nth}} }
	for name, c := range map[string]struct {
		commands string
		state    State
		files    string
		// The flags of the Loss, and one of its missing fsyncs.
		torn, onlyPOSIX bool
		fsync           string
	}{
		"all kept":    {commands: overwrite + "rm b", state: State{Rule: KeepAll}, files: "a=xxaa"},
		"all dropped": {commands: overwrite + "rm b", state: State{Rule: KeepNone}, files: "a=aaaa b=bbbb", fsync: "an fsync of the data directory after the removal of b"},
		"no barrier": {
			commands: overwrite + "rm b", state: one(DropOne, Write, "a", 1), files: "a=aaaa",
			fsync: "an fsync of a after the write of 2 bytes at offset 0 of a, and before the removal of b",
		},
		"an fsync is kept":       {commands: overwrite + "sync a; rm b", state: State{Rule: KeepNone}, files: "a=xxaa b=bbbb"},
		"reordered unlinks":      {commands: "rm a; rm b", state: one(KeepOne, Unlink, "*", 2), files: "a=aaaa", onlyPOSIX: true},
		"unlinks in order":       {commands: "rm a; rm b", state: one(KeepOne, Unlink, "*", 1), files: "b=bbbb"},
		"a name needs its past":  {commands: "mv a c; : >a", state: one(KeepOne, Create, "a", 1), files: "a= b=bbbb c=aaaa"},
		"a name ends its future": {commands: "mv a c; : >a", state: one(DropOne, Rename, "a", 1), files: "a=aaaa b=bbbb"},
		"name of a synced file":  {commands: "printf c >c; sync c", state: State{Rule: KeepNone}, files: "a=aaaa b=bbbb", onlyPOSIX: true},
		"fsync after a rename":   {commands: "mv b a; sync a", state: State{Rule: KeepNone}, files: "a=aaaa b=bbbb", onlyPOSIX: true},
		"journaled":              {commands: "printf c >c; sync c; rm a", state: State{Rule: KeepJournaled}, files: "a=aaaa b=bbbb c=c"},
		"empty replacement":      {commands: "printf c >c; mv c a", state: one(DropOne, Write, "c", 1), files: "a= b=bbbb", onlyPOSIX: true},
		"synced replacement":     {commands: "printf c >c; mv c a; sync .", state: State{Rule: KeepJournaled}, files: "a=c b=bbbb"},
		"lost replacement":       {commands: "printf c >c; mv c a; sync .", state: State{Rule: KeepNone}, files: "a= b=bbbb", onlyPOSIX: true},
		"torn append":            {commands: "printf xxxx >>a", state: one(TearOne, Write, "a", 1), files: "a=aaaaxx b=bbbb", torn: true, onlyPOSIX: true},
		"zeros":                  {commands: "printf x >>a; printf y >>a", state: one(ZeroOne, Write, "a", 1), files: "a=aaaa00 b=bbbb", torn: true},
		"committed append":       {commands: "printf x >>a; sync .", state: State{Rule: KeepJournaled}, files: "a=aaaa0 b=bbbb", torn: true},
		"committed rewrite":      {commands: "printf x >a; sync .", state: State{Rule: KeepJournaled}, files: "a=x b=bbbb"},
		"hole":                   {commands: "printf x >>a; printf y >>a", state: one(DropOne, Write, "a", 1), files: "a=aaaa0y b=bbbb", torn: true, onlyPOSIX: true},
	} {
		t.Run(name, func(t *testing.T) {
			d, snapshot := afterShell(t, c.commands)
			files, derived, err := snapshot.After(c.state)
			require.NoError(t, err)
			loss, err := d.LosePower(c.state, nil)
			require.NoError(t, err)
			require.Equal(t, c.files, contentsOf(t, d.dir))
			require.Equal(t, []bool{c.torn, c.onlyPOSIX}, []bool{loss.Torn, loss.OnlyPOSIX})
			require.Equal(t, loss, derived)
			if c.fsync != "" {
				require.Contains(t, loss.Fsyncs, c.fsync)
			}
			for _, simulated := range []bool{false, true} {
				require.NoError(t, d.Restore(files, simulated))
				require.Equal(t, c.files, contentsOf(t, d.dir), "the snapshot gives the state of the real power loss")
			}
		})
	}
}

func TestSectorIsNeverTorn(t *testing.T) {
	_, snapshot := afterShell(t, "printf xxxx 1<>a")
	_, _, err := snapshot.After(State{TearOne, Selector{Write, "a", 1}})
	require.ErrorIs(t, err, ErrNoChange)
}

func TestRandomLossReportsTornWrites(t *testing.T) {
	_, snapshot := afterShell(t, "printf xxxx >>a")
	seen := map[string]bool{}
	for seed := range uint64(32) {
		after := snapshot.aftermath(snapshot.random(rand.New(rand.NewPCG(seed, 0))))
		disk, loss := after.Disk.disk, after.Loss
		require.False(t, loss.OnlyPOSIX)
		disk.Walk(func(path string, _ uint64, _ bool, data []byte) {
			if path == "a" {
				seen[string(data)] = true
				require.Equal(t, string(data) == "aaaa\x00\x00\x00\x00", loss.Torn, "%q", data)
			}
		})
	}
	require.Len(t, seen, 3)
}

func TestUnnamedFileAndExchange(t *testing.T) {
	d, _ := afterShell(t, ":")
	at := func(name string) string { return filepath.Join(d.dir, name) }
	f, err := os.OpenFile(d.dir, os.O_WRONLY|unix.O_TMPFILE, 0o644)
	if err != nil {
		suite.Unsupported(t, "the kernel's FUSE has no O_TMPFILE:", err)
	}
	_, err = f.WriteString("cccc")
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	require.NoError(t, unix.Linkat(unix.AT_FDCWD, fmt.Sprint("/proc/self/fd/", f.Fd()), unix.AT_FDCWD, at("c"), unix.AT_SYMLINK_FOLLOW))
	require.NoError(t, f.Close())
	require.NoError(t, unix.Renameat2(unix.AT_FDCWD, at("a"), unix.AT_FDCWD, at("b"), unix.RENAME_EXCHANGE))
	require.Equal(t, "a=bbbb b=aaaa c=cccc", contentsOf(t, d.dir))
	_, err = d.LosePower(State{KeepOne, Selector{Link, "*", 1}}, nil)
	require.NoError(t, err)
	require.Equal(t, "a=aaaa b=bbbb c=cccc", contentsOf(t, d.dir))
}

func TestAnotherUserOwnsItsFiles(t *testing.T) {
	if os.Geteuid() != 0 || !Available() {
		suite.Unsupported(t, "needs root and FUSE")
	}
	const nobody = 65534
	dir, err := os.MkdirTemp("", "purgelab-test-") // the parent of t.TempDir is closed to others
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	v, err := MountKind(FUSE, dir, true)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, v.Unmount()) })
	w := v.(*Disk).Watch(Trap{Records: true})
	useAsNobody := func() {
		cmd := exec.Command("sh", "-ec", `cd "$0"; mkdir -p -m 700 own; test -O own; echo a >>own/log`, dir)
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
		output, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", output)
	}
	useAsNobody()
	_, snapshot := w.Close()
	files, _, err := snapshot.After(State{Rule: KeepAll})
	require.NoError(t, err)
	require.NoError(t, v.(*Disk).Restore(files, false))
	useAsNobody()
}

func TestChildDoesNotInheritTheDevice(t *testing.T) {
	openOnDisk(t)
	open, err := exec.Command("ls", "-l", "/proc/self/fd/").Output()
	require.NoError(t, err)
	require.NotContains(t, string(open), "/dev/fuse")
}
