package main

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/suite"
)

// These edits of the guide's log.py are pairs of an old and a new text.
var (
	withoutItsBug = []string{"        self.unlink_deleted_batches()\n", "        fsync(self.start_file); self.unlink_deleted_batches()\n"}
	withSyncfs    = []string{"os.fsync(descriptor)", `assert __import__("ctypes").CDLL(None).syncfs(descriptor) == 0`}
)

const logCommand = "python3 log.py {port} {data}"

// useSmallBroker changes to a new directory that has the guide's adapter, its edited broker, and a script.
func useSmallBroker(t *testing.T, steps string, edits ...string) {
	suite.Integration(t)
	_, err := suite.Python()
	if err != nil || !powerfs.Available() {
		suite.Unsupported(t, "needs python3 and FUSE")
	}
	suite.SetPath(t)
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/small-broker")))
	t.Chdir(dir)
	source, err := os.ReadFile("log.py")
	require.NoError(t, err)
	for i := 0; i < len(edits); i += 2 {
		require.Contains(t, string(source), edits[i])
	}
	require.NoError(t, os.WriteFile("log.py", []byte(strings.NewReplacer(edits...).Replace(string(source))), 0o644))
	require.NoError(t, os.WriteFile("steps.txt", []byte("purgelab script 1\n"+steps), 0o644))
}

func probeExec(t *testing.T, want int, args ...string) string {
	var out bytes.Buffer
	code := execute(t.Context(), append([]string{"probe", "exec", "--out", "out", "--force"}, args...), &out, t.Output())
	require.Equal(t, want, code, out.String())
	return out.String()
}

func TestProbeHonoursSyncfs(t *testing.T) {
	useSmallBroker(t, "no-write-back\nappend m1 m2\ndelete-records at=m2\npower all keep=none\n", append(withSyncfs, withoutItsBug...)...)
	probeExec(t, exitPass, "--replay", "steps.txt", "--node-command", logCommand, "--", "python3", "adapter.py")
}

func TestSearchRequiresADurableCreation(t *testing.T) {
	for name, c := range map[string]struct {
		edits []string
		want  int
	}{
		"correct": {nil, exitPass},
		"its file": {[]string{
			"self.create(self.start_file, ", "self.start_file.write_text(", "in self.start_file, directory", "in directory",
			"except OSError", "except (OSError, ValueError)", // an exit is confirmed much sooner than a hang
		}, exitViolated},
		"its name": {[]string{"directory, directory.parent:", "directory:"}, exitViolated},
	} {
		t.Run(name, func(t *testing.T) {
			useSmallBroker(t, "", append(c.edits, withoutItsBug...)...)
			const unsyncedSetup = "mkdir -p {data}/topics && " + logCommand + "/topics"
			out := probeExec(t, c.want, "--exhaustive", "--steps", "1", "--faults", "power", "--settle-timeout", "2s", "--shrink-timeout", "1s",
				"--node-command", unsyncedSetup, "--", "python3", "adapter.py")
			require.Equal(t, c.want == exitViolated, strings.Contains(out, "no-write-back"), out)
		})
	}
}

func TestOnlyItsOwnerReachesTheDataDirectory(t *testing.T) {
	useSmallBroker(t, "append m1\npower all\n", withoutItsBug...)
	if _, err := exec.LookPath("setpriv"); err != nil || os.Geteuid() != 0 {
		suite.Unsupported(t, "needs root and setpriv")
	}
	const nobody, stranger = "setpriv --reuid 65534 --regid 65534 --clear-groups ", "setpriv --reuid 65533 --regid 65534 --clear-groups "
	const private = "! " + stranger + "ls {data} && ! " + stranger + "touch {data}/x && "
	probeExec(t, exitPass, "--replay", "steps.txt", "--node-command", private+"! "+nobody+"ls {data} && "+logCommand, "--", "python3", "adapter.py")
	const owns = nobody + "test -O {data} && " + nobody + "touch {data}/x && "
	probeExec(t, exitPass, "--replay", "steps.txt", "--data-owner", "65534", "--node-command", private+owns+logCommand, "--", "python3", "adapter.py")
	probeExec(t, exitUsage, "--replay", "steps.txt", "--data-owner", "no such user", "--node-command", logCommand, "--", "python3", "adapter.py")
}
