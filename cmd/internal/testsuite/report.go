package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"purgelab/internal/suite"
)

// event is one line of go test -json.
type event struct{ Action, Package, Test, Output string }

// report prints what go test prints without -v, and then the skipped tests.
type report struct {
	suite   suite.Name
	members members
	out     io.Writer

	// output holds the lines of the tests that have not ended.
	output map[symbol][]string
	// skipped holds the skipped tests and subtests by their reason.
	skipped map[string][]symbol
	// ended counts the tests and subtests by their last action.
	ended map[string]int
	// unsuccessful holds the packages that have started and have not passed, each with the number of its failed tests.
	unsuccessful map[string]int
}

func newReport(name suite.Name, m members, out io.Writer) *report {
	return &report{
		suite: name, members: m, out: out,
		output: map[symbol][]string{}, skipped: map[string][]symbol{}, ended: map[string]int{}, unsuccessful: map[string]int{},
	}
}

func (r *report) read(events io.Reader) error {
	for decoder := json.NewDecoder(events); ; {
		var e event
		if err := decoder.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read the output of go test: %w", err)
		}
		if e.Test == "" {
			r.addPackageEvent(e)
		} else {
			r.addTestEvent(e)
		}
	}
}

func (r *report) addPackageEvent(e event) {
	if e.Output != "PASS\n" && !strings.HasSuffix(e.Output, "[no test files]\n") {
		fmt.Fprint(r.out, e.Output)
	}
	switch e.Action {
	case "start":
		r.unsuccessful[e.Package] = 0
	case "pass", "skip":
		delete(r.unsuccessful, e.Package)
	case "fail": // after a timeout or a crash, the cause is in a test that has not ended
		for test, lines := range r.output {
			if test.pkg == e.Package {
				fmt.Fprint(r.out, strings.Join(lines, ""))
			}
		}
	}
}

func (r *report) addTestEvent(e event) {
	test := symbol{e.Package, e.Test}
	switch e.Action {
	case "pass":
	case "fail":
		fmt.Fprint(r.out, strings.Join(r.output[test], ""))
		r.unsuccessful[e.Package]++
	case "skip":
		reason := skipReason(r.output[test])
		r.skipped[reason] = append(r.skipped[reason], test)
	default:
		if e.Output != "" && !strings.HasPrefix(e.Output, "=== ") {
			r.output[test] = append(r.output[test], e.Output)
		}
		return
	}
	r.ended[e.Action]++
	delete(r.output, test)
}

var logLine = regexp.MustCompile(`^\s+(\S+\.go):\d+: (.*)`)

// skipReason returns a test's last message. It ignores the transcript that testscript logs afterwards.
func skipReason(lines []string) string {
	for _, line := range slices.Backward(lines) {
		if m := logLine.FindStringSubmatch(line); m != nil && m[1] != "testscript.go" {
			return m[2]
		}
	}
	return "no reason given"
}

// summarize lists the skipped tests and the failed packages, and prints the totals. goTest is the
// result of the process. Whenever summarize returns an error, the totals include a failure.
func (r *report) summarize(goTest error) error {
	r.listSkipped()
	orphans := r.orphans()
	failed := r.ended["fail"] + len(orphans)
	for _, pkg := range slices.Sorted(maps.Keys(r.unsuccessful)) {
		if n := r.unsuccessful[pkg]; n > 0 {
			fmt.Fprintf(r.out, "\nFailed %d in %s\n", n, pkg)
			continue
		}
		fmt.Fprintf(r.out, "\nFailed %s: the package did not build, timed out or crashed\n", pkg)
		failed++
	}
	if goTest != nil {
		failed = max(failed, 1)
	}
	fmt.Fprintf(r.out, "\n%s: %d passed, %d failed, %d skipped\n", r.suite, r.ended["pass"], failed, r.ended["skip"])
	return errors.Join(append(orphans, goTest)...)
}

func (r *report) listSkipped() {
	for _, reason := range slices.Sorted(maps.Keys(r.skipped)) {
		fmt.Fprintf(r.out, "\nSkipped %d, %s:\n", len(r.skipped[reason]), reason)
		byPackage := map[string][]string{}
		for _, test := range r.skipped[reason] {
			byPackage[test.pkg] = append(byPackage[test.pkg], test.name)
		}
		for _, pkg := range slices.Sorted(maps.Keys(byPackage)) {
			slices.Sort(byPackage[pkg])
			fmt.Fprintf(r.out, "  %s: %s\n", pkg, strings.Join(byPackage[pkg], " "))
		}
	}
}

// orphans returns an error for each skipped test that no suite runs.
func (r *report) orphans() []error {
	var orphans []error
	for _, name := range suite.Names {
		for _, test := range r.skipped[name.SkipReason()] {
			if parent, _, _ := strings.Cut(test.name, "/"); !slices.Contains(r.members[name], symbol{test.pkg, parent}) {
				orphans = append(orphans, fmt.Errorf("%s: %s belongs to no suite: the %s suite cannot find its call of package suite", test.pkg, test.name, name))
			}
		}
	}
	return orphans
}
