package suite

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// ServersVariable is the environment variable that lists the requested servers, separated by spaces.
// The Makefile sets it to SERVERS. If it is not set, all servers are requested.
const ServersVariable = "PURGELAB_SERVERS"

// servers lists the programs that an end-to-end test can need. A broker's name may end in the size
// of its cluster.
var servers = []string{
	"nats", "nats:3", "kafka", "kafka:3", "rabbitmq", "pulsar", "redis", "valkey", "purgelabd",
	"memory", "libsql", "turso", "postgres", "s3", "slatedb", "slatedb-s3",
	"kafka-clients", "chromium", "rust", "itf-py",
	// These have no package. The tests of the track record name the variables that locate them.
	"iggy", "kfake", "nisshi", "nisshi-sqlite", "nisshi-postgres", "nisshi-s3", "nisshi-slatedb",
}

// CheckServers returns an error if a name is not that of a server.
func CheckServers(names ...string) error {
	for _, name := range names {
		if kind, _, _ := strings.Cut(name, ":"); !slices.Contains(servers, kind) {
			return fmt.Errorf("unknown server %q; the servers are %s", name, strings.Join(servers, ", "))
		}
	}
	return nil
}

// Servers returns the requested servers. The quick and integration suites have none.
func Servers() []string {
	if !E2ESuite.allowed() {
		return nil
	}
	if list, ok := os.LookupEnv(ServersVariable); ok {
		return strings.Fields(list)
	}
	return slices.Clone(servers)
}

// Requested reports whether Servers includes a server. An unknown name panics, because it would
// silently leave tests out.
func Requested(server string) bool {
	requested := Servers()
	if err := CheckServers(append(requested, server)...); err != nil {
		panic(err)
	}
	return slices.Contains(requested, server)
}

// checkout is the root of the module. It is found before a test can change the working directory.
var checkout = findCheckout()

// findCheckout returns the nearest directory above the working directory that has a go.mod.
func findCheckout() string {
	start, _ := os.Getwd()
	for dir := start; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	return start
}

// ToolPath returns the absolute path of a file that the Makefile installs in the directory .tools.
func ToolPath(path ...string) string {
	return filepath.Join(checkout, ".tools", filepath.Join(path...))
}

// Installed returns ToolPath, and fails the test if that file is missing.
func Installed(t testing.TB, path ...string) string {
	t.Helper()
	file := ToolPath(path...)
	if _, err := os.Stat(file); err != nil {
		t.Fatalf("a requested server is missing; make test-e2e installs it: %v", err)
	}
	return file
}
