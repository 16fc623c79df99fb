package explain

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/dustin/go-humanize"

	"purgelab/internal/excerpt"
	"purgelab/internal/text"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/play"
)

// Report is the result of running one suite on one adapter.
type Report struct {
	play.Outcome
	Kinds []Kind `json:"failures"` // of the guarantees that are not waived
}

// String returns the report for a terminal. The failures come first, so that the table is at the end.
func (r *Report) String() string {
	var b strings.Builder
	for _, k := range r.Kinds {
		if !k.Known {
			fmt.Fprintf(&b, "%s\n", k)
		}
	}
	fmt.Fprintf(&b, "%s: %s, %s\n\n", r.Suite, text.Plural(r.Cases, "case"), text.Plural(r.Runs, "run"))

	var rows strings.Builder
	table := tabwriter.NewWriter(&rows, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "guarantee\tresult\tcases\tshortest case")
	for _, row := range r.Guarantees {
		fmt.Fprintf(table, "%s\t%s\n", row.Guarantee, cellsOf(row))
	}
	_ = table.Flush() // a strings.Builder does not fail
	for line := range strings.Lines(rows.String()) {
		fmt.Fprintln(&b, strings.TrimRight(line, " \n"))
	}

	b.WriteString("\n")
	for _, line := range r.notes() {
		fmt.Fprintf(&b, "%-11s%s\n", line[0], line[1])
	}
	return b.String()
}

func cellsOf(row play.Row) string {
	status := string(row.Status)
	switch {
	case row.Status == play.NotTested, row.Status == play.Undecided:
		return status + "\t\t"
	case row.Status == play.Held:
		return fmt.Sprintf("%s\t%d\t", status, row.Tested)
	case row.Status == play.Violated && row.New == 0:
		status += " (known)"
	}
	return fmt.Sprintf("%s\t%d of %d\t%s, step %d", status, row.Broken, row.Tested, row.Shortest.Case, row.Shortest.Step)
}

// mostGone is the number of known failures that have gone which a terminal lists.
const mostGone = 40

// notes returns the labelled lines below the table.
func (r *Report) notes() [][2]string {
	var notes [][2]string
	add := func(label, format string, args ...any) {
		notes = append(notes, [2]string{label, fmt.Sprintf(format, args...)})
	}
	var injected []string
	for _, f := range r.Faults {
		if f.Runs > 0 {
			injected = append(injected, fmt.Sprintf("%s %d", f.Fault, f.Runs))
		}
	}
	if len(injected) > 0 {
		add("faults", "%s", strings.Join(injected, ", "))
	}
	if r.Installed+r.Refused > 0 {
		add("snapshots", "%d installed, %d refused", r.Installed, r.Refused)
	}
	if f := r.Filling; f != nil {
		add("filled", "some runs begin after %s (%s), so that a segment rolls", text.Plural(f.Messages, "message"), humanize.IBytes(uint64(f.Bytes)))
	}
	if r.SegmentsRead > 1 {
		add("segments", "a recovery has read %d, and a removal has unlinked %d", r.SegmentsRead, r.SegmentsUnlinked)
	}
	for _, gap := range r.NotTested {
		add("not tested", "%s", gap.Text)
	}
	if r.Smoke && !r.Interrupted && len(r.Kinds) > 0 {
		add("smoke", "the log's bugs may violate further guarantees at the calls that were left out; --quick tries those")
	}
	if r.FailedFast {
		add("stopped", "at the first failure")
	}
	if r.LeftOut > 0 {
		add("left out", "%s with a re-creation", text.Plural(r.LeftOut, "case"))
	}
	if r.Blocked > 0 {
		add("blocked", "%s not injected, because the case fails by then without one", text.Plural(r.Blocked, "fault"))
	}
	if known := r.knownKinds(); r.Fixed > 0 {
		add("known", "%s of failure occurred; %s of the list did not, so write it again", text.Plural(known, "kind"), text.Plural(r.Fixed, "line"))
	} else if known > 0 {
		add("known", "%s of failure occurred", text.Plural(known, "kind"))
	}
	for _, line := range r.Gone[:min(len(r.Gone), mostGone)] {
		add("gone", "%s", excerpt.Message(line))
	}
	if len(r.Gone) > mostGone {
		add("gone", "and %d more, which --json lists", len(r.Gone)-mostGone)
	}
	for _, reason := range r.Undecided {
		add("undecided", "%s", reason)
	}
	for _, words := range r.entries() {
		add("see", "purgelab help %s", words)
	}
	add("verdict", "%s", r.verdictText())
	return notes
}

// entries returns the headings under which the manual explains why the run does not pass.
func (r *Report) entries() (headings []string) {
	for _, row := range r.Guarantees {
		if row.New > 0 {
			headings = append(headings, string(row.Guarantee))
		}
	}
	for _, name := range r.ReasonNames {
		if !slices.Contains(headings, string(name)) {
			headings = append(headings, string(name))
		}
	}
	return headings
}

// verdictText returns the verdict, and what the run has not reached.
func (r *Report) verdictText() string {
	parts, unit := []string{string(r.Verdict)}, "step"
	if slices.Contains(r.Features, adapter.KillsOnly) {
		parts[0] += ", with kills and failed calls, but no power loss"
	} else if r.FileSystem != "" {
		parts[0] += ", with the crash states of " + r.FileSystem
	}
	if r.FileSystem != "" {
		unit = "call"
	}
	if r.Smoke || r.Interrupted {
		parts = append(parts, fmt.Sprintf("faults at %d of %s", r.CallsCovered, text.Plural(r.Calls, unit)))
	}
	for _, gap := range r.NotTested {
		if gap.Summary != "" {
			parts = append(parts, gap.Summary)
		}
	}
	return strings.Join(parts, "; ")
}

func (r *Report) knownKinds() int {
	known := 0
	for _, k := range r.Kinds {
		if k.Known {
			known++
		}
	}
	return known
}

// mostListed is the number of calls or changes that a kind of failure lists in a terminal.
const mostListed = 6

// nextLine continues a list below its first item.
const nextLine = "\n            "

// printList prints a labelled line, unless the list is empty.
func printList(b *strings.Builder, label, separator string, list []string) {
	if len(list) > mostListed {
		list = append(list[:mostListed:mostListed], fmt.Sprintf("and %d more", len(list)-mostListed))
	}
	items := make([]string, len(list))
	for i, item := range list {
		items[i] = excerpt.Message(item)
	}
	if len(items) > 0 {
		fmt.Fprintf(b, "  %-10s%s\n", label, strings.Join(items, separator))
	}
}

// printLine prints a labelled line, unless its text is empty.
func printLine(b *strings.Builder, label, text string) {
	if text != "" {
		printList(b, label, "", []string{text})
	}
}

func (v Violation) String() string {
	f := v.Shortest
	example := fmt.Sprintf("%s, step %d", f.Case, f.Step)
	if f.FailedFsync != "" {
		example += ", after a failed " + f.FailedFsync
	}
	if f.OnlyPOSIX {
		example += ", only under POSIX"
	}
	if f.Assumption != "" {
		example += ", if " + f.Assumption
	}
	return fmt.Sprintf("%s: %s (%s; %s)", f.Guarantee, f.Symptom, text.Plural(v.Cases, "case"), example)
}

func (k Kind) String() string {
	f := k.Shortest
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s (%s)\n", f.Guarantee, f.Symptom, text.Plural(k.Violations[0].Cases, "case"))
	printLine(&b, "cause", k.Cause)
	for _, cause := range k.OtherCauses {
		printLine(&b, "or", cause)
	}
	label := "also"
	for _, v := range k.Violations[1:] {
		printLine(&b, label, v.String())
		label = ""
	}
	fmt.Fprintf(&b, "  faults    %s\n", strings.Join(k.Faults, ", "))
	printList(&b, "calls", "; ", k.Calls)
	fmt.Fprintf(&b, "  shortest  %s, step %d, %s\n", f.Case, f.Step, f.Conditions)
	fmt.Fprintf(&b, "  requests  %s\n  expected  %s\n  found     %s\n", f.Requests, f.Expected, f.Found)
	printLine(&b, "failed", f.FailedFsync)
	printList(&b, "dropped", nextLine, f.Dropped)
	if len(f.Fsyncs) > 1 {
		printList(&b, "missing", nextLine, append([]string{"at least one of these:"}, f.Fsyncs...))
	} else {
		printList(&b, "missing", nextLine, f.Fsyncs)
	}
	printLine(&b, "fix", fixText(f))
	if f.OnlyPOSIX {
		b.WriteString("  disk      POSIX allows this power loss, but ext4 does not in its default mode\n")
	}
	printLine(&b, "assumes", f.Assumption)
	if len(f.Similar) > 0 {
		printLine(&b, "new", f.Entry.Failure.String())
		var lines []string
		for _, line := range f.Similar {
			lines = append(lines, line.Failure.String())
		}
		printList(&b, "known", nextLine, lines)
	}
	printLine(&b, "saved", k.Saved)
	printLine(&b, "private", k.Disks)
	return b.String()
}

// fixText says where the fault is if no fsync is missing. A request that overwrites data can lose it beyond any recovery.
func fixText(f play.Failure) string {
	const reason = "; the power failed before the log could fsync these changes"
	switch {
	case !f.NoFsyncInTime:
		return ""
	case f.Finding.RejectsOrInvents():
		return "in the recovery" + reason
	}
	return "in the recovery, or in how the request writes" + reason
}

// Summary describes a kind of failure that has just been found, in a few lines.
func (k Kind) Summary() string {
	f := k.Shortest
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s\n", f.Guarantee, f.Symptom)
	printLine(&b, "cause", k.Cause)
	fmt.Fprintf(&b, "  case      %s, step %d, %s\n", f.Case, f.Step, f.Conditions)
	fmt.Fprintf(&b, "  expected  %s\n  found     %s\n", f.Expected, f.Found)
	return b.String()
}
