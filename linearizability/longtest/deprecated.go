// Package longtest marks slow tests, and those that depend on a race in another project's server.
//
// Deprecated: Use package suite.
package longtest

import (
	"os"
	"testing"
)

// Enabled reports whether the long tests run: without -short, or if PURGELAB_LONG_TESTS is set.
func Enabled() bool { return !testing.Short() || os.Getenv("PURGELAB_LONG_TESTS") != "" }

// Mark skips a test unless the long tests run.
func Mark(t *testing.T) {
	t.Helper()
	if !Enabled() {
		t.Skip("takes long in real time; PURGELAB_LONG_TESTS=1 runs it")
	}
}

// Racy reports whether tests may depend on a race in another project's server.
func Racy() bool { return os.Getenv("PURGELAB_RACY_TESTS") != "" }

// MarkRacy skips a test unless Racy.
func MarkRacy(t *testing.T) {
	t.Helper()
	if !Racy() {
		t.Skip("depends on a race in another project's server; PURGELAB_RACY_TESTS=1 runs it")
	}
}
