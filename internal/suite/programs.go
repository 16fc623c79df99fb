package suite

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// These environment variables name current builds of purgelab's programs. The Makefile builds them
// before it starts a suite, so that no test's time limit includes the compiler.
const (
	PurgelabVariable  = "PURGELAB_TEST_PROGRAM"
	PurgelabdVariable = "PURGELAB_TEST_SERVER"
)

// Python returns the path of the interpreter itself. A version manager's python3 is a shell script that takes
// longer to start than a test's adapter does.
func Python() (string, error) {
	path, err := findPython()
	return string(path), err
}

// SetPath puts the given directories, and then that of Python, at the front of the test's PATH.
func SetPath(t *testing.T, dirs ...string) {
	if python, err := Python(); err == nil {
		dirs = append(dirs, filepath.Dir(python))
	}
	t.Setenv("PATH", strings.Join(append(dirs, os.Getenv("PATH")), string(filepath.ListSeparator)))
}

var findPython = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("python3", "-c", "import sqlite3, sys; print(sys.executable, end='')").Output()
})

// Purgelab returns the path of the program purgelab. Under a plain go test it builds the program itself.
func Purgelab(t testing.TB) string {
	t.Helper()
	return prebuilt(t, PurgelabVariable, "purgelab/cmd/purgelab")
}

// Purgelabd returns the path of the server. Under a plain go test it builds the server itself.
func Purgelabd(t testing.TB) string {
	t.Helper()
	return prebuilt(t, PurgelabdVariable, "purgelab/cmd/purgelabd")
}

func prebuilt(t testing.TB, variable, pkg string) string {
	t.Helper()
	program := os.Getenv(variable)
	if program == "" {
		return Program(t, pkg)
	}
	// This call also makes go test discard a cached result when the program changes.
	if _, err := os.Stat(program); err != nil {
		t.Fatalf("%s: %v", variable, err)
	}
	return program
}

// Program builds the main package with the import path pkg, such as a mock, and returns the path of the
// program. That path is always the same, so go links the program again only after a change.
func Program(t testing.TB, pkg string) string {
	t.Helper()
	dir := filepath.Join(checkout, "bin", "test", filepath.FromSlash(pkg))
	program := filepath.Join(dir, filepath.Base(dir))
	cmd := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-w", "-o", program, pkg)
	cmd.Dir = checkout
	return buildOnce(t, program, cmd)
}

const natsModule = "github.com/nats-io/nats-server/v2"

// NATSRelease builds a release of nats-server, such as 2.10.7, and returns the path of the program.
func NATSRelease(t testing.TB, version string) string {
	t.Helper()
	dir := ToolPath("nats", version)
	const unoptimized = "-gcflags=" + natsModule + "/server=-N -l -dwarf=false" // optimizing takes longer than it saves
	cmd := exec.Command("go", "install", unoptimized, "-ldflags=-s -w", natsModule+"@v"+version)
	cmd.Env = append(os.Environ(), "GOBIN="+dir)
	return buildOnce(t, filepath.Join(dir, "nats-server"), cmd)
}

// builds maps the path of a program to a function that builds it at its first call.
var builds sync.Map

// buildOnce runs the go command that builds a program, unless this process has done so.
func buildOnce(t testing.TB, program string, cmd *exec.Cmd) string {
	t.Helper()
	build, _ := builds.LoadOrStore(program, sync.OnceValue(func() error {
		dir := filepath.Dir(program)
		if err := os.MkdirAll(dir, 0o777); err != nil {
			return err
		}
		// Within one file system go replaces the program atomically, while another test program may be running it.
		cmd.Env = append(cmd.Environ(), "GOTMPDIR="+dir)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w\n%s", err, out)
		}
		return nil
	}))
	if err := build.(func() error)(); err != nil {
		t.Fatalf("build %s: %v", program, err)
	}
	return program
}
