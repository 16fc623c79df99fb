// Command testsuite runs one suite of purgelab's tests for the Makefile, and ends by listing what the
// suite skipped, and why.
//
//	go run ./cmd/internal/testsuite [-except PACKAGES] [-out DIR] SUITE PACKAGE... [FLAGS OF GO TEST]
//
// The quick suite is a plain go test. For a later suite the command finds the tests that call its
// functions in package suite, so that it repeats no others. It fails if a test skips itself in favour
// of a suite that would not find it. The events of go test stay in DIR/test-SUITE.json.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/internal/suite"
)

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "testsuite:", err)
		os.Exit(1)
	}
}

func run(args []string, out io.Writer) error {
	own := flag.NewFlagSet("testsuite", flag.ContinueOnError)
	except := own.String("except", "", "leave out these packages, separated by spaces")
	dir := own.String("out", "out", "the directory for the events of go test")
	if err := own.Parse(args); err != nil {
		return err
	}
	args = own.Args()
	if len(args) < 2 || !slices.Contains(suite.Names, suite.Name(args[0])) {
		return fmt.Errorf("usage: testsuite [-except PACKAGES] [-out DIR] SUITE PACKAGE... [FLAGS]; the suites are %v", suite.Names)
	}
	if err := suite.CheckServers(strings.Fields(os.Getenv(suite.ServersVariable))...); err != nil {
		return err
	}
	name, packages := suite.Name(args[0]), args[1:]
	var flags []string
	if i := slices.IndexFunc(packages, func(arg string) bool { return strings.HasPrefix(arg, "-") }); i >= 0 {
		packages, flags = packages[:i], packages[i:]
	}
	packages, err := listPackages(packages, strings.Fields(*except))
	if err != nil {
		return err
	}
	members, err := findMembers()
	if err != nil {
		return err
	}
	if name != suite.QuickSuite {
		var pattern string
		if packages, pattern, err = members.selection(name, packages); err != nil {
			return err
		}
		// The cache of go test does not see the servers and programs that these tests start.
		flags = append([]string{"-count=1", "-run", pattern}, flags...)
	}
	cmd := exec.Command("go", slices.Concat([]string{"test", "-json"}, packages, flags)...)
	cmd.Env = append(os.Environ(), suite.Variable+"="+string(name))
	if name == suite.NightlySuite && os.Getenv(suite.SeedVariable) == "" {
		seed := fmt.Sprintf("%s=%d", suite.SeedVariable, 2+rand.Uint64N(1<<32))
		fmt.Fprintln(out, "The property tests use", seed)
		cmd.Env = append(cmd.Env, seed)
	}
	return follow(cmd, newReport(name, members, out), *dir)
}

// listPackages returns the import paths that match some patterns, in their order, and match none of the excepted ones.
func listPackages(patterns, except []string) ([]string, error) {
	packages, err := goList("{{.ImportPath}}", patterns...)
	if err != nil || len(except) == 0 {
		return packages, err
	}
	excepted, err := goList("{{.ImportPath}}", except...)
	if err != nil {
		return nil, err
	}
	packages = slices.DeleteFunc(packages, func(pkg string) bool { return slices.Contains(excepted, pkg) })
	if len(packages) == 0 {
		return nil, errors.New("-except leaves no package")
	}
	return packages, nil
}

// follow runs go test, and passes its events to the report and to a file in dir.
func follow(cmd *exec.Cmd, r *report, dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(dir, fmt.Sprintf("test-%s.json", r.suite)))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	// Closing the pipe ends go test if the report could not read all its events.
	return r.summarize(errors.Join(r.read(io.TeeReader(events, log)), events.Close(), cmd.Wait()))
}
