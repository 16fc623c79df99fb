// Package longtest marks the tests that are too slow for make test, but that CI must run.
package longtest

import (
	"os"
	"testing"
)

// Mark skips a test under -short, unless make test-long runs it.
func Mark(t *testing.T) {
	t.Helper()
	if testing.Short() && os.Getenv("PURGELAB_LONG_TESTS") == "" {
		t.Skip("takes long in real time; make test-long runs it")
	}
}
