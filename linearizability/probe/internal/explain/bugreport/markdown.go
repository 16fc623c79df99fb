package bugreport

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/report"
	"purgelab/model/broker"
	"purgelab/model/operation"
)

// markdown renders the bug report.
func (f *failure) markdown() []byte {
	var out bytes.Buffer
	fmt.Fprintf(&out, "# %s\n\n%s\n\n", excerpt.Escape(f.title), f.harm())
	for _, s := range f.sections {
		writeSection(&out, s)
	}
	if calls := f.describeCalls(); calls != "" {
		writeSection(&out, report.Section{Title: f.callsTitle(), Listing: calls})
	}
	if program := f.program(); program != "" {
		fmt.Fprintf(&out, "## Program\n\n%s\n", f.anonymous(program))
	}
	s := f.Script
	if f.reproduction != nil && s != nil { // the transcript of a whole workload is too long
		s = result.ScriptOf(f.reproduction)
	}
	if s != nil {
		fmt.Fprintf(&out, "## Script\n\n%s runs these steps from the file below. It also makes further reads, with further consumers, "+
			"which this report leaves out.\n\n```\n%s```\n\n", verbatim(f.ReplayCommand(s, "FILE")), s)
	}
	fmt.Fprintf(&out, "## Configuration\n\n%s", f.anonymous(f.describeConfiguration(f.steps.Consumers)))
	return out.Bytes()
}

// program returns "" unless the broker's adapter can write a program that tells this failure from a correct run.
// A program sees only replies, the exit of a node, and the keys of replicas. It compares no timestamps, because they differ in each run.
func (f *failure) program() string {
	programming, ok := f.Topic.Broker.(adapter.Programming)
	v := f.violations[0]
	inReply := len(v.Shown) > 0 && v.Class != broker.WrongBoundaryTime && f.steps.HasRequest(func(o *operation.Op) bool { return o == f.decisive })
	if !ok || len(f.steps.Steps) == 0 || f.Script.Others != nil || !inReply && !f.steps.Exits && !f.steps.Has(adapter.CompareKeys) {
		return ""
	}
	text, err := programming.Program(f.steps)
	if err != nil {
		cmp.Or(f.Owner, f.Output).Warn("could not write the program of %s: %v", result.BugFile, err)
	}
	return text
}

func writeSection(out *bytes.Buffer, s report.Section) {
	if s.Title != "" {
		fmt.Fprintf(out, "## %s\n\n", s.Title)
	}
	for _, text := range s.Paragraphs {
		fmt.Fprintf(out, "%s\n\n", text)
	}
	if len(s.Rows) > 0 {
		fmt.Fprintf(out, "| %s |\n%s|\n", strings.Join(s.Columns, " | "), strings.Repeat("|---", len(s.Columns)))
		for _, row := range s.Rows {
			for i, cell := range row.Cells {
				if row.Wrong && i == 0 {
					cell.Text = "**" + cell.Text + "**"
				}
				fmt.Fprintf(out, "| %s ", strings.ReplaceAll(cell.Text, "|", `\|`))
			}
			out.WriteString("|\n")
		}
		out.WriteString("\n")
	}
	if s.Listing != "" {
		fmt.Fprintf(out, "    %s\n\n", strings.ReplaceAll(strings.TrimSpace(s.Listing), "\n", "\n    "))
	}
	for _, text := range s.Notes {
		fmt.Fprintf(out, "%s\n\n", text)
	}
}

// verbatim formats a command as the subject of a Markdown sentence. Unlike code, it alters no
// character, so a command that inline code cannot hold becomes an indented block.
func verbatim(command string) string {
	if !strings.ContainsAny(command, "`\r\n") {
		return "`" + command + "`"
	}
	indent := strings.NewReplacer("\r\n", "\r\n    ", "\n", "\n    ", "\r", "\r    ")
	return "    " + indent.Replace(command) + "\n\nThat command"
}

// code formats a broker's or a user's text as Markdown inline code, so that it cannot add markup.
func code(text string) string { return "`" + strings.ReplaceAll(excerpt.Message(text), "`", "'") + "`" }
