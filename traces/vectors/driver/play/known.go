package play

import (
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/internal/textfile"
	"purgelab/traces/vectors"
)

// Known is a set of failures that a user expects. A failure that differs from each of them in any field is new.
type Known map[knownFailure]bool

// A knownFailure is one line of a list of known failures.
type knownFailure struct {
	caseName  string
	step      int
	guarantee vectors.Guarantee
	symptom   string
	fault     string
	faultStep int
	call      string
}

func (f Failure) entry() knownFailure {
	k := knownFailure{f.Case, f.Step, f.Guarantee, f.Finding.Symptom, f.Fault, f.FaultStep, f.Call}
	if k.guarantee == vectors.TornWrites { // lists that are older than this guarantee must still match
		k.guarantee = f.Finding.Guarantee
	}
	if f.Finding.Reopening == OpensIntact { // its line must not excuse a log that stays closed
		k.symptom += ", but only once"
	}
	return k
}

// entries returns the lines that match a failure. A log that may stay closed may also fail only once.
func (f Failure) entries() []knownFailure {
	lasting := f
	lasting.Finding.Reopening = NotReopened
	return []knownFailure{f.entry(), lasting.entry()}
}

func (k knownFailure) String() string {
	line := fmt.Sprintf("%s step %d: %s: %s; fault %s", k.caseName, k.step, k.guarantee, k.symptom, k.fault)
	if k.faultStep > 0 {
		line += fmt.Sprint(" in step ", k.faultStep)
	}
	if k.call != "" {
		line += " at " + k.call
	}
	return line
}

var knownLine = regexp.MustCompile(`^(.+?) step (\d{1,9}): ([a-z-]+): (.+?); fault (\S+)(?: in step (\d{1,9}))?(?: at (.+))?$`)

func parseKnown(line string) (_ knownFailure, ok bool) {
	fields := knownLine.FindStringSubmatch(line)
	if fields == nil {
		return knownFailure{}, false
	}
	step, _ := strconv.Atoi(fields[2])
	faultStep, _ := strconv.Atoi(fields[6]) // 0 if the line has none
	return knownFailure{fields[1], step, vectors.Guarantee(fields[3]), fields[4], fields[5], faultStep, fields[7]}, true
}

// maxKnownMiB bounds the size of a list.
const maxKnownMiB = 256

// ReadKnown reads a list that WriteKnown wrote. It skips empty lines, and comments that begin with "#".
func ReadKnown(file string) (Known, error) {
	text, err := textfile.ReadFile(file, maxKnownMiB)
	if err != nil {
		return nil, err
	}
	known := Known{}
	for i, line := range textfile.Lines(string(text)) {
		line = strings.TrimSpace(strings.TrimPrefix(line, textfile.BOM)) // of lists that were concatenated
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		entry, ok := parseKnown(line)
		if !ok {
			return nil, fmt.Errorf("%s:%d: %s is not a line that --write-known writes", file, i+1, excerpt.Value(line))
		}
		known[entry] = true
	}
	return known, nil
}

const knownHeader = "# Known failures, for purgelab vectors run --known."

// IsWrittenList reports whether a text has only lines that WriteKnown writes. A run cannot restore any other, such as a comment.
func IsWrittenList(r io.Reader) bool {
	text, err := textfile.ReadAll(r, maxKnownMiB)
	lines := textfile.Lines(string(text))
	if err != nil || strings.TrimSpace(lines[0]) != knownHeader {
		return false
	}
	for _, line := range lines[1:] {
		if line := strings.TrimSpace(line); line != "" && (line[0] == '#' || !knownLine.MatchString(line)) {
			return false
		}
	}
	return true
}

// WithCalls returns the list with other names for its calls.
func (k Known) WithCalls(rename func(call string) string) Known {
	entries := Known{}
	for entry := range k {
		entry.call = rename(entry.call)
		entries[entry] = true
	}
	return entries
}

// WriteKnown lists every failure of the outcomes that is not waived. Their runs must have had Options.ListsFailures.
func WriteKnown(w io.Writer, outcomes ...Outcome) error {
	var lines []string
	for _, r := range outcomes {
		for _, f := range r.Failures {
			lines = append(lines, f.entry().String()+"\n")
		}
	}
	slices.Sort(lines)
	_, err := io.WriteString(w, knownHeader+"\n"+strings.Join(slices.Compact(lines), ""))
	return err
}

// withoutFault returns the entry without the kind and the call of a fault within a step.
func (k knownFailure) withoutFault() knownFailure {
	if k.call != "" {
		k.fault, k.call = "", ""
	}
	return k
}

// withoutFaults applies withoutFault to each entry.
func (k Known) withoutFaults() Known {
	entries := Known{}
	for entry := range k {
		entries[entry.withoutFault()] = true
	}
	return entries
}

// faultVaries reports whether another run may attribute the failure to another fault of the same step. The calls of
// threads have no fixed order, and a filling changes the calls.
func (f Failure) faultVaries() bool { return f.Concurrent || f.Variant.filled() }

func (o Options) isNew(f Failure) bool {
	known := slices.ContainsFunc(f.entries(), func(k knownFailure) bool { return o.Known[k] || f.faultVaries() && o.knownSteps[k.withoutFault()] })
	return !known && !slices.Contains(o.Waive, f.Guarantee)
}

// needsAttribution reports whether a list may name the failure by another fault, which leaves the same disk.
func (o Options) needsAttribution(f Failure) bool {
	if f.taken || f.Call == "" || f.faultVaries() || slices.Contains(o.Waive, f.Guarantee) {
		return false
	}
	return o.ListsFailures || o.isNew(f) && slices.ContainsFunc(f.entries(), func(k knownFailure) bool { return o.knownSteps[k.withoutFault()] })
}

// notSeen counts the known failures of the given cases that are not among failures.
func (k Known) notSeen(failures []Failure, cases map[string]bool) int {
	left, varying := maps.Clone(k), Known{}
	for _, f := range failures {
		for _, entry := range f.entries() {
			delete(left, entry)
			if f.faultVaries() {
				varying[entry.withoutFault()] = true
			}
		}
	}
	maps.DeleteFunc(left, func(entry knownFailure, _ bool) bool { return varying[entry.withoutFault()] || !cases[entry.caseName] })
	return len(left)
}
