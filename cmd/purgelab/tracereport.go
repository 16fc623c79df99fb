package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"purgelab/model/undecided"
	"purgelab/traces"
	"purgelab/traces/tlc"
)

var traceVerdicts = map[tlc.Verdict]string{tlc.Pass: "accepted", tlc.Fail: "rejected", tlc.Undecided: "undecided"}

// validationTotal prints the reports of "purgelab trace validate", and adds them up.
type validationTotal struct {
	tool tlc.Tool
	took time.Duration

	code, traces, events int
}

// print prints the report of one trace, as JSON or else as the given text.
func (t *validationTotal) print(cmd *cobra.Command, report any, verdict tlc.Verdict, events int, text string) error {
	t.traces++
	t.events += events
	t.code = worse(t.code, map[tlc.Verdict]int{tlc.Pass: exitPass, tlc.Fail: exitViolated, tlc.Undecided: exitUndecided}[verdict])
	if jsonWanted(cmd) {
		return writeJSON(cmd.OutOrStdout(), report)
	}
	_, err := io.WriteString(cmd.OutOrStdout(), text)
	return err
}

func (t *validationTotal) speed() string {
	return fmt.Sprintf("validated in %.1f s, %.0f events/s", t.took.Seconds(), float64(t.events)/t.took.Seconds())
}

// finish prints the totals, with the given text after them, and returns the exit code of the worst verdict.
func (t *validationTotal) finish(cmd *cobra.Command, work string) error {
	if !jsonWanted(cmd) {
		fmt.Fprintf(cmd.OutOrStdout(), "\n%s, %s%s, by %s\n", plural(t.traces, "trace"), plural(t.events, "event"), work, t.tool)
	}
	return exitWith(t.code)
}

// printReports prints the verdict of each trace of a built-in design, and returns the exit code of the worst.
func printReports(cmd *cobra.Command, reports []traces.Report, tool tlc.Tool, took time.Duration) error {
	total := validationTotal{tool: tool, took: took}
	steps, judged := 0, 0
	for _, r := range reports {
		steps, judged = steps+r.Steps, judged+r.Judged
		if err := total.print(cmd, r, r.Verdict, r.Events, reportText(r)); err != nil {
			return err
		}
	}
	if judged < steps {
		return total.finish(cmd, fmt.Sprintf(": %d of %s validated in %.1f s", judged, plural(steps, "step"), took.Seconds()))
	}
	return total.finish(cmd, fmt.Sprintf(" (%s) %s", plural(steps, "step"), total.speed()))
}

// traceEntries returns the heading of the manual that explains why a trace is not accepted.
func traceEntries(v tlc.Verdict, reason undecided.Name) (see entries) {
	if v == tlc.Fail {
		see.add(traceVerdicts[v])
	}
	see.addReason(reason)
	return see
}

func reportText(r traces.Report) string {
	w := new(strings.Builder)
	fmt.Fprintf(w, "%s: %s: %s, %s\n", r.Trace, traceVerdicts[r.Verdict], plural(r.Events, "event"), plural(r.Pieces, "piece"))
	if r.Reason != "" {
		fmt.Fprintf(w, "  %s\n", r.Reason)
	}
	if r.Verdict == tlc.Pass {
		fmt.Fprintf(w, "  %s\n", r.Replies)
	}
	if r.Verdict == tlc.Pass && len(r.Unchecked) > 0 {
		fmt.Fprintf(w, "  not checked before version %d: %s\n", traces.RequestVersion, strings.Join(r.Unchecked, ", "))
	}
	if r.Verdict == tlc.Pass && len(r.Unrecorded) > 0 {
		fmt.Fprintf(w, "  not checked: the fsyncs and steps of the unrecorded replicas %v\n", r.Unrecorded)
	}
	for i, x := range r.Rejections {
		// Later rejections usually follow from the first, so they are only summarized.
		text := x.Explain(r.Trace)
		if i > 0 {
			text = fmt.Sprintf("  also rejected at line %d, %s: %s\n", x.Line, x.Piece, x.Reason)
		}
		w.WriteString(text)
	}
	traceEntries(r.Verdict, r.ReasonName).printLines(w, "  ")
	return w.String()
}
