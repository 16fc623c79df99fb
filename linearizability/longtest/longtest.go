// Package longtest marks the tests that are too slow for make test, and those that
// depend on a race in another project's server, which CI must not run.
package longtest

import (
	"os"
	"testing"
)

// Enabled reports whether the long tests run: without -short, or under make test-long.
func Enabled() bool { return !testing.Short() || os.Getenv("PURGELAB_LONG_TESTS") != "" }

// Mark skips a test unless the long tests run.
func Mark(t *testing.T) {
	t.Helper()
	if !Enabled() {
		t.Skip("takes long in real time; make test-long runs it")
	}
}

// Racy reports whether tests may depend on a race in another project's server, as under make test-full.
func Racy() bool { return os.Getenv("PURGELAB_RACY_TESTS") != "" }

// MarkRacy skips a test unless Racy.
func MarkRacy(t *testing.T) {
	t.Helper()
	if !Racy() {
		t.Skip("depends on a race in another project's server; make test-full or PURGELAB_RACY_TESTS=1 runs it")
	}
}
