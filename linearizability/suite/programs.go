package suite

import (
	"os"
	"os/exec"
	"testing"
)

// PurgelabdVariable is the environment variable that names a current build of purgelabd. The Makefile
// builds the server before it starts a suite, so that no test's time limit includes the compiler.
const PurgelabdVariable = "PURGELAB_TEST_SERVER"

// Purgelabd returns the path of the server. Under a plain go test it builds the server itself, always
// at the same path, so that go links it only once.
func Purgelabd(t testing.TB) string {
	t.Helper()
	if program := os.Getenv(PurgelabdVariable); program != "" {
		// This call also makes go test discard a cached result when the server changes.
		if _, err := os.Stat(program); err != nil {
			t.Fatalf("%s: %v", PurgelabdVariable, err)
		}
		return program
	}
	program := ToolPath("test-server", "purgelabd")
	out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-w", "-o", program, "purgelab/cmd/purgelabd").CombinedOutput()
	if err != nil {
		t.Fatalf("build purgelabd: %v\n%s", err, out)
	}
	return program
}
