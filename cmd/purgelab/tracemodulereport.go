package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/report"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
	"purgelab/traces/userspec"
)

// stepsBeforeRejection is the number of steps before a rejection that the text names. The page has more.
const stepsBeforeRejection = 5

// moduleReportText returns the verdict of a trace of any module, with its explanation or its coverage.
func moduleReportText(r userspec.Report) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s: %s\n", r.Trace, traceVerdicts[r.Verdict], plural(r.Events, "event"))
	if r.Reason != "" {
		fmt.Fprintf(&b, "  %s\n", r.Reason)
	}
	if r.Verdict == tlc.Pass {
		for _, line := range coverageLines(r.Coverage) {
			fmt.Fprintf(&b, "  %s\n", line)
		}
	}
	for _, x := range r.Rejections {
		fmt.Fprintf(&b, "  %s: %s\n", rejectionPlace(r, x), rejectionSummary(r, x))
		if x.Event != "" && x.Line > 0 {
			fmt.Fprintf(&b, "    %-9s %s\n", "event", x.Event)
		}
		for line := range strings.Lines(report.HarmText(x.Harm)) {
			b.WriteString("    " + line)
		}
		for _, d := range rejectionDetails(x) {
			fmt.Fprintf(&b, "    %-9s %s\n", strings.ToLower(d.Label), d.Text)
		}
		label := "state"
		for _, name := range x.Read {
			if value, ok := x.State[name]; ok {
				fmt.Fprintf(&b, "    %-9s %s = %s\n", label, name, excerpt.Message(value))
				label = ""
			}
		}
	}
	traceEntries(r.Verdict, r.ReasonName).printLines(&b, "  ")
	return b.String()
}

func coverageLines(c *userspec.Coverage) []string {
	lines := []string{"actions that never occurred: none", "variables that were never compared: none"}
	if len(c.Unused) > 0 {
		lines[0] = fmt.Sprintf("actions that never occurred: %s (%d of %d)", strings.Join(c.Unused, ", "), len(c.Unused), c.Actions)
	}
	if len(c.Uncompared) > 0 {
		lines[1] = "variables that were never compared: " + strings.Join(c.Uncompared, ", ")
	}
	if c.SilentSteps > 0 {
		lines = append(lines, "inferred: "+plural(c.SilentSteps, "silent step"))
	}
	add := func(label string, names []string) {
		if len(names) > 0 {
			lines = append(lines, label+": "+strings.Join(names, ", "))
		}
	}
	add("properties that hold", c.Checked)
	add("properties of which at most the safety part was checked, and not the liveness", c.Liveness)
	add("constraints that were ignored", c.Ignored)
	if c.Partial != "" && len(c.Checked)+len(c.Liveness) > 0 {
		lines = append(lines, "the properties were checked in only some of the behaviours that match: "+c.Partial)
	}
	return lines
}

func rejectionPlace(r userspec.Report, x userspec.Rejection) string {
	if x.Line == 0 {
		return r.Trace
	}
	return fmt.Sprintf("%s:%d", r.Trace, x.Line)
}

func rejectionSummary(r userspec.Report, x userspec.Rejection) string {
	if r.Verdict == tlc.Undecided && r.Judged < r.Events {
		return "in the behaviours that were found, " + x.Summary
	}
	return x.Summary
}

// rejectionDetails says what was allowed instead of a rejected event, and which steps have led to it.
func rejectionDetails(x userspec.Rejection) (list []report.Detail) {
	if x.Property == "" && len(x.Steps) > 0 {
		enabled := "nothing"
		if len(x.Enabled) > 0 {
			enabled = strings.Join(x.Enabled, ", ")
		}
		list = append(list, report.Detail{Label: "Enabled", Text: enabled})
	}
	var steps []string
	for i := max(0, len(x.Steps)-stepsBeforeRejection); i < len(x.Steps); i++ {
		steps = append(steps, traceStepText(x, i))
	}
	label := "Previous"
	if x.Property != "" {
		label = "Steps" // they include the one that violates it
	}
	if steps != nil {
		list = append(list, report.Detail{Label: label, Text: strings.Join(steps, ", ")})
	}
	if x.States > 1 {
		list = append(list, report.Detail{Label: "Inferred", Text: fmt.Sprintf("the event is possible in none of %d states; this one comes closest", x.States)})
	}
	return list
}

// traceStepText names a step before a rejection, with the line of its event.
func traceStepText(x userspec.Rejection, i int) string {
	action, initial := tlc.ActionText(x.Steps, i), x.Steps[i].Action == tlc.InitialStep
	if initial {
		action = "Init"
	}
	switch {
	case x.Lines[i] > 0:
		return fmt.Sprintf("%s on line %d", action, x.Lines[i])
	case initial:
		return action
	}
	return action + " silently"
}

// moduleReportPage shows the steps before each rejection as a counterexample.
func moduleReportPage(cmd *cobra.Command, reports []userspec.Report) report.Page {
	page := report.Page{Title: "purgelab trace validate: " + plural(len(reports), "trace"), Verdict: report.Pass}
	for _, r := range reports {
		if r.Verdict == tlc.Fail || r.Verdict == tlc.Undecided && page.Verdict == report.Pass {
			page.Verdict = r.Verdict.String()
		}
		replay := replayLine(cmd).Args(r.Trace).String()
		run := report.Run{Name: r.Trace, Reason: r.Reason, Replay: replay}
		if r.Verdict == tlc.Pass {
			run.Reason = strings.Join(coverageLines(r.Coverage), "; ")
		}
		for _, x := range r.Rejections {
			run = rejectionRun(r, x, replay)
		}
		run.Verdict = r.Verdict.String()
		page.Runs = append(page.Runs, run)
	}
	return page
}

func rejectionRun(r userspec.Report, x userspec.Rejection, replay string) report.Run {
	steps := slices.Clone(x.Steps)
	for i := range steps {
		steps[i].Caption = strings.TrimSuffix(traceStepText(x, i)+": "+steps[i].Caption, ": ")
	}
	result := &tlc.Result{Property: x.Property, Trace: steps}
	if x.Property == "" {
		result.Property = x.Spec
	}
	run := report.Counterexample(models.Outcome{Model: models.Model{Name: r.Trace}, Result: result, Verdict: tlc.Fail, Harm: x.Harm}, replay)
	v := &run.Violations[0]
	v.Reason = fmt.Sprintf("%s: %s.", rejectionPlace(r, x), rejectionSummary(r, x))
	if r.Reason != "" {
		v.Reason += " The trace is undecided: " + r.Reason + "."
	}
	if x.Property == "" {
		v.Promise = "Each event of a trace is a step of the specification."
	}
	if x.Event != "" {
		v.Harm = slices.Insert(v.Harm, 0, report.Detail{Label: "Event", Text: x.Event})
	}
	v.Harm = append(v.Harm, rejectionDetails(x)...)
	return run
}
