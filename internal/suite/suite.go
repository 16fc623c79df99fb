// Package suite assigns purgelab's tests to their suites. Only tests import it.
//
// A test belongs to the quick suite, which a plain go test runs, unless it calls Integration, E2E
// or Nightly. The make target of a suite runs the tests that make such a call. To run one of them:
//
//	PURGELAB_SUITE=integration go test ./traces -run TestWorkedExample
//
// A suite allows the calls of those before it, so an integration test can have cases that need a
// server, or that run only nightly. No test skips itself in any other way; cmd/lint enforces that.
package suite

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"testing"
)

// Variable is the environment variable that names the running suite.
const Variable = "PURGELAB_SUITE"

// Name identifies a suite.
type Name string

// The suites.
const (
	QuickSuite       Name = "quick"
	IntegrationSuite Name = "integration"
	E2ESuite         Name = "e2e"
	NightlySuite     Name = "nightly"
)

// Names lists the suites in their order.
var Names = []Name{QuickSuite, IntegrationSuite, E2ESuite, NightlySuite}

// SkipReason is the message with which earlier suites skip a test of this one.
func (n Name) SkipReason() string { return "left to make test-" + string(n) }

// Integration assigns a test to the integration suite. Such a test is deterministic, and needs only
// the tools of the quick suite and FUSE.
func Integration(t testing.TB) {
	t.Helper()
	IntegrationSuite.assign(t)
}

// E2E assigns a test to the end-to-end suite, and skips it unless its server was requested. The test
// must fail if that server is missing.
func E2E(t testing.TB, server string) {
	t.Helper()
	requested := Requested(server)
	E2ESuite.assign(t)
	if !requested {
		t.Skipf("SERVERS does not name %s", server)
	}
}

// Nightly assigns a test to the nightly suite. Such a test is exhaustive, or needs luck in a race
// inside another project's server.
func Nightly(t testing.TB) {
	t.Helper()
	NightlySuite.assign(t)
}

// Exhaustive reports whether a test should run all its cases instead of a sample. It is true in
// the nightly suite, which therefore runs every test that calls it.
func Exhaustive() bool { return NightlySuite.allowed() }

// Unsupported skips a test for which the machine lacks something, such as FUSE or a privilege.
func Unsupported(t testing.TB, reason ...any) {
	t.Helper()
	t.Skip(append([]any{"not supported on this machine:"}, reason...)...)
}

func (n Name) assign(t testing.TB) {
	t.Helper()
	if !n.allowed() {
		t.Skip(n.SkipReason())
	}
}

// allowed reads the variable at each call, because go test caches a result under the variables that
// the tests have read, and not under those that initialization has read.
func (n Name) allowed() bool {
	running := cmp.Or(Name(os.Getenv(Variable)), QuickSuite)
	if !slices.Contains(Names, running) {
		panic(fmt.Sprintf("%s is %q, but the suites are %v", Variable, running, Names))
	}
	return slices.Index(Names, n) <= slices.Index(Names, running)
}
