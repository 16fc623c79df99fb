// Package longtest marks the tests that are too slow for make test, but that CI must run.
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
