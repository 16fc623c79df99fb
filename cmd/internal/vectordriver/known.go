package vectordriver

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"purgelab/model/excerpt"
	"purgelab/traces/vectors"
)

// Known is a set of failures that a user expects. Each is named by its case, its step, its guarantee and
// symptom, and its fault and call, so that a failure that differs in any of these is new.
//
// A failure is attributed to the first fault that leaves its disk. In a log with concurrent calls that fault varies, so
// only its step counts.
type Known map[string]bool

// line returns the failure's entry in a list of known failures.
func (f Failure) line() string {
	guarantee := f.Guarantee
	if guarantee == vectors.TornWrites { // lists that are older than this guarantee must still match
		guarantee = f.finding.guarantee
	}
	line := fmt.Sprintf("%s step %d: %s: %s; fault %s", f.Case, f.Step, guarantee, f.Symptom, f.Fault)
	if f.FaultStep > 0 {
		line += fmt.Sprint(" in step ", f.FaultStep)
	}
	if f.Call != "" {
		line += " at " + f.Call
	}
	return line
}

var knownLine = regexp.MustCompile(`^(.+?) step \d+: [a-z-]+: .+; fault \S+`)

// ReadKnown reads a list that WriteKnown wrote. It skips empty lines, and comments that begin with "#".
func ReadKnown(file string) (Known, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	known, lines := Known{}, bufio.NewScanner(f)
	for n := 1; lines.Scan(); n++ {
		switch line := strings.TrimSpace(strings.TrimPrefix(lines.Text(), "\ufeff")); {
		case line == "", strings.HasPrefix(line, "#"):
		case knownLine.MatchString(line):
			known[line] = true
		default:
			return nil, fmt.Errorf("%s:%d: %s is not a line that --write-known writes", file, n, excerpt.Value(line))
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return known, nil
}

// WriteKnown lists every failure of the reports that is not waived.
func WriteKnown(w io.Writer, reports []*Report) error {
	known := Known{}
	for _, r := range reports {
		for _, f := range r.failures {
			known[f.line()] = true
		}
	}
	lines := append([]string{"# Known failures, for purgelab vectors run --known."}, slices.Sorted(maps.Keys(known))...)
	_, err := io.WriteString(w, strings.Join(lines, "\n")+"\n")
	return err
}

var faultOfLine = regexp.MustCompile(`; fault (?:crash|power-loss|io-error)\S*( in step \d+)? at .*`)

// withoutFault returns a line without the kind and the call of a fault within a step.
func withoutFault(line string) string { return faultOfLine.ReplaceAllString(line, "; fault$1") }

// withoutFaults applies withoutFault to each line.
func (k Known) withoutFaults() map[string]bool {
	lines := map[string]bool{}
	for line := range k {
		lines[withoutFault(line)] = true
	}
	return lines
}

// notSeen counts the known failures of the given cases that are not among failures.
func (k Known) notSeen(failures []Failure, cases map[string]bool) int {
	left, concurrent := maps.Clone(k), map[string]bool{}
	for _, f := range failures {
		delete(left, f.line())
		if f.concurrent {
			concurrent[withoutFault(f.line())] = true
		}
	}
	maps.DeleteFunc(left, func(line string, _ bool) bool {
		return concurrent[withoutFault(line)] || !cases[knownLine.FindStringSubmatch(line)[1]]
	})
	return len(left)
}
