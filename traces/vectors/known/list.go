package known

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/internal/output"
	"purgelab/internal/textfile"
)

// maxMiB bounds the size of a list.
const maxMiB = 256

const header = "# Known failures, for purgelab vectors run --known."

// Kind recognizes a list by its first line.
var Kind = output.Beginning("a list of known failures", regexp.QuoteMeta(header)).Commented(output.LineComment)

// Line is one line of a list.
type Line struct {
	Failure
	// Case names a case that has shown the failure, or is empty. It takes no part in a match.
	Case string
	// BeyondSmoke is set if only the runs that a smoke run leaves out have shown the failure.
	BeyondSmoke bool
}

// List holds the failures that a user expects. Its zero value is the empty list.
type List struct {
	Lines []Line
	// Released holds the lines in the format of earlier releases, by their places.
	Released map[Place][]ReleasedLine
}

// Read reads a list that Write wrote, in this release or an earlier one. It skips empty lines, and comments that begin
// with "#".
func Read(file string) (List, error) {
	text, err := textfile.ReadFile(file, maxMiB)
	if err != nil {
		return List{}, err
	}
	var l List
	for i, line := range linesOf(text) {
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		if !l.parse(line) {
			return List{}, fmt.Errorf("%s:%d: %s is not a line that --write-known writes", file, i+1, excerpt.Value(line))
		}
	}
	return l, nil
}

func linesOf(text []byte) []string {
	lines := textfile.Lines(string(text))
	for i, line := range lines {
		lines[i] = strings.TrimSpace(strings.TrimPrefix(line, textfile.BOM)) // of lists that were concatenated
	}
	return lines
}

// parse adds a line of either format, and reports whether the text is one.
func (l *List) parse(text string) bool {
	if line, ok := parseLine(text); ok {
		l.Lines = append(l.Lines, line)
		return true
	}
	line, ok := parseReleased(text)
	if !ok {
		return false
	}
	if l.Released == nil {
		l.Released = map[Place][]ReleasedLine{}
	}
	l.Released[line.Place] = append(l.Released[line.Place], line)
	return true
}

// Covers reports whether one of the Lines covers a failure.
func (l List) Covers(f Failure) bool {
	f = f.normalized()
	return slices.ContainsFunc(l.Lines, func(line Line) bool { return line.covers(f) })
}

// WithSymptomOf returns those of the Lines that have the guarantee and the symptom of a failure.
func (l List) WithSymptomOf(f Failure) []Line {
	f = f.normalized()
	return slices.DeleteFunc(slices.Clone(l.Lines), func(line Line) bool { return !line.hasSymptomOf(f) })
}

// NotSeen returns those of the Lines that no failure shows with the line's own faults. Such a line may still cover a
// failure that needs more, such as what remains of a bug after a partial fix.
func (l List) NotSeen(failures []Failure) []Line {
	left, done := slices.Clone(l.Lines), map[Failure]bool{}
	for _, f := range failures {
		if !done[f] {
			done[f] = true
			normalized := f.normalized()
			left = slices.DeleteFunc(left, func(line Line) bool { return line.covers(normalized) && line.HasFaultsOf(normalized) })
		}
	}
	return left
}

// Add adds a line, unless another covers it. It removes those that the new one covers. A line that a smoke run can show
// never gives way to one that it cannot, so that such a run can tell when it has gone.
func (l *List) Add(added Line) {
	added.Failure = added.normalized()
	replaces := func(a, b Line) bool { return a.covers(b.Failure) && (b.BeyondSmoke || !a.BeyondSmoke) }
	if slices.ContainsFunc(l.Lines, func(line Line) bool { return replaces(line, added) }) {
		return
	}
	l.Lines = append(slices.DeleteFunc(l.Lines, func(line Line) bool { return replaces(added, line) }), added)
}

// Write writes the list, with its lines sorted.
func (l List) Write(w io.Writer) error {
	var texts []string
	for _, line := range l.Lines {
		texts = append(texts, line.String()+"\n")
	}
	for _, lines := range l.Released {
		for _, line := range lines {
			texts = append(texts, line.Text+"\n")
		}
	}
	slices.Sort(texts)
	_, err := io.WriteString(w, header+"\n"+strings.Join(slices.Compact(texts), ""))
	return err
}
