package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/linearizability/probe"
	"purgelab/linearizability/verdict"
	"purgelab/linearizability/verdict/junit"
	"purgelab/model/undecided"
)

// shownSeeds is the most seeds that are printed for a group of equal violations. shownUndecided is
// the most undecided probes that are printed.
const shownSeeds, shownUndecided = 8, 10

// shownSteps is the length of the longest script that is printed.
const shownSteps = 12

// sweep runs one probe per seed, for "purgelab probe" with --seeds or --time-limit.
func (f *probeCommand) sweep(ctx context.Context, cmd *cobra.Command) (err error) {
	w := probe.Sweep{Options: f.Options, From: 1, To: math.MaxUint64, Jobs: f.jobs, TimeLimit: f.timeLimit, Known: f.known}
	if cmd.Flags().Changed("seed") {
		return usageError("--seed cannot be combined with --seeds or --time-limit")
	}
	if cmd.Flags().Changed("seeds") {
		if w.From, w.To, err = parseSeeds(f.seeds); err != nil {
			return err
		}
	}
	w.Finished = func(r *probe.Result) { fmt.Fprintln(cmd.ErrOrStderr(), probeLine(r)) }
	r, err := w.Run(ctx)
	return f.finishSweep(cmd, &sweepOutput{r, "probe", probe.SeedDir}, err)
}

// sweepOutput prints the result of a sweep or of an exhaustive probe.
type sweepOutput struct {
	*probe.SweepResult
	// unit names what the result counts, and dir returns the directory of one of those.
	unit string
	dir  func(out string, number uint64) string
}

// finishSweep prints a result and records it for JUnit. The argument err is that of the run.
func (f *probeCommand) finishSweep(cmd *cobra.Command, r *sweepOutput, err error) error {
	switch {
	case errors.Is(err, probe.ErrUsage):
		return &exitError{exitUsage, err}
	case err != nil:
		return err
	case jsonWanted(cmd):
		err = writeJSON(cmd.OutOrStdout(), r.SweepResult)
	default:
		err = r.print(cmd.OutOrStdout())
	}
	for _, g := range r.Groups {
		f.junit.record(junit.Case{Name: g.Title(), Verdict: verdict.Fail, Reason: g.Reason, Output: r.groupText(g)})
	}
	for _, g := range r.Known {
		f.junit.record(junit.Case{Name: "known: " + g.Title(), Verdict: verdict.Fail, Known: true, Reason: g.Reason, Output: r.groupText(g)})
	}
	for _, u := range r.Undecided {
		name := strings.Replace(filepath.Base(r.dir(r.Out, u.Seed)), "-", " ", 1)
		f.junit.record(junit.Case{Name: name, Verdict: verdict.Undecided, Reason: u.Reason})
	}
	if r.Reason != "" {
		f.junit.record(junit.Case{Name: "the whole run", Verdict: verdict.Undecided, Reason: r.Reason})
	}
	if r.Old > 0 {
		reason := plural(r.Old, r.unit) + " failed in the same way on " + r.Baseline
		f.junit.record(junit.Case{Name: "failures that the baseline has too", Verdict: verdict.Fail, Known: true, Reason: reason})
	}
	if r.Passed > 0 {
		var b bytes.Buffer
		r.printScopes(&b)
		f.junit.record(junit.Case{Name: r.unit + "s that passed", Verdict: verdict.Pass, Output: strings.TrimSpace(plural(r.Passed, r.unit) + "\n" + b.String())})
	}
	return errors.Join(err, exitWith(r.Verdict.ExitCode()))
}

// probeLine returns the line that describes the result of one probe in a sweep of many seeds.
func probeLine(r *probe.Result) string {
	line := fmt.Sprintf("seed %-4d %-9s %s, %s", r.Seed, r.Verdict, plural(r.Nodes, "node"), plural(r.Operations, "operation"))
	if faults := faultCounts(r); faults != "" {
		line += ", " + faults
	}
	if r.Verdict != verdict.Pass {
		line += ": " + r.Reason
	}
	return line
}

func (r *sweepOutput) print(out io.Writer) error {
	var b bytes.Buffer
	if r.Version != "" || r.Reason == "" {
		probeRow(&b, "broker", "%s", r.Version)
	}
	if r.Baseline != "" {
		probeRow(&b, "baseline", "%s", r.Baseline)
	}
	probeRow(&b, r.unit+"s", "%s", r.Tally())
	r.printScopes(&b)
	for _, g := range slices.Concat(r.Known, r.Groups) {
		fmt.Fprintf(&b, "\n%s", r.groupText(g))
	}
	if len(r.Known)+len(r.Groups) > 0 {
		b.WriteString("\n")
	}
	for _, u := range r.Undecided[:min(len(r.Undecided), shownUndecided)] {
		probeRow(&b, "undecided", "%s: %s", r.dir(r.Out, u.Seed), u.Reason)
	}
	if r.Reason != "" {
		probeRow(&b, "undecided", "%s", r.Reason)
	}
	for _, w := range r.Warnings {
		probeRow(&b, "warning", "%s", w)
	}
	probeRow(&b, "summary", "%s", filepath.Join(r.Out, probe.SweepFile))
	if r.Probes > r.Passed || r.Verdict != verdict.Pass {
		probeRow(&b, "logs", "%s", r.Logs)
	}
	probeRow(&b, "report", "%s", filepath.Join(r.Out, probe.ReportFile))
	r.entries().printRows(probeRows(&b))
	if r.Interrupted {
		probeRow(&b, "verdict", "%s; interrupted", r.Verdict)
	} else {
		probeRow(&b, "verdict", "%s", r.Verdict)
	}
	_, err := out.Write(b.Bytes())
	return err
}

// entries returns the headings of the manual that explain why a search does not pass.
func (r *sweepOutput) entries() (see entries) {
	for _, g := range r.Groups {
		see.addClass(g.Class)
	}
	for _, u := range r.Undecided {
		see.addReason(u.ReasonName)
	}
	see.addReason(r.ReasonName)
	if r.Interrupted {
		see.addReason(undecided.Interrupted)
	}
	return see
}

func (r *sweepOutput) groupText(g *probe.Group) string {
	var b bytes.Buffer
	if len(g.KnownAs) > 0 {
		probeRow(&b, "known", "%s", g.Title())
		probeRow(&b, "as", "%s", strings.Join(g.KnownAs, ", "))
	} else {
		probeRow(&b, "group", "%s", g.Title())
	}
	if len(g.Also) > 0 {
		probeRow(&b, "also", "%s", strings.Join(g.Also, ", "))
	}
	if r.Scopes != nil {
		if g.Failures > 0 { // a script with a known and a new bug counts under the new one
			probeRow(&b, "failures", "%s", plural(g.Failures, "script"))
		}
		if g.Skipped > 0 {
			probeRow(&b, "not run", "%s that would make the node fail too, or shared it with one that did", plural(g.Skipped, "script"))
		}
	} else {
		seeds := strings.Trim(fmt.Sprint(g.Seeds[:min(len(g.Seeds), shownSeeds)]), "[]")
		if len(g.Seeds) > shownSeeds {
			seeds += fmt.Sprintf(" and %d more", len(g.Seeds)-shownSeeds)
		}
		probeRow(&b, "seeds", "%s", seeds)
	}
	if len(g.KnownAs) > 0 {
		return b.String()
	}
	probeRow(&b, "violation", "%s", g.Reason)
	if g.Precedent() != "" {
		probeRow(&b, "resembles", "%s", g.Precedent())
	}
	if g.Command != "" {
		probeRow(&b, "script", "%s, not shrunk", plural(len(g.Steps), "step"))
		for _, step := range g.Steps {
			probeRow(&b, "", "  %s", step)
		}
		probeRow(&b, "replay", "%s", g.Command)
	}
	if len(g.Scripts) == 0 {
		probeRow(&b, "bug report", "%s", filepath.Join(r.dir(r.Out, g.Example), probe.BugFile))
	}
	for i, script := range g.Scripts {
		if i > 0 {
			summary := plural(script.Steps, "step")
			if parts := slices.Concat(script.Purges, script.Settings); len(parts) > 0 {
				summary += " with " + strings.Join(parts, ", ")
			}
			probeRow(&b, "variant", "%s: %s", script.Script, summary)
			continue
		}
		printReproduction(&b, script)
	}
	return b.String()
}

func printReproduction(b *bytes.Buffer, r *probe.Reproduction) {
	if r.Replays == 0 {
		probeRow(b, "script", "%s, not confirmed by a replay", plural(r.Steps, "step"))
	} else {
		probeRow(b, "script", "%s, reproduced in %d of %s", plural(r.Steps, "step"), r.Reproduced, plural(r.Replays, "replay"))
	}
	if steps := r.StepLines(); len(steps) <= shownSteps {
		for _, step := range steps {
			probeRow(b, "", "  %s", step)
		}
	}
	if r.DiskReplay != nil {
		printDiskReplay(b, "real disk", r.DiskReplay)
	}
	probeRow(b, "replay", "%s", r.Command)
	if r.Report != "" {
		probeRow(b, "bug report", "%s", r.Report)
	}
}

// printDiskReplay prints whether a real file system shows a failure of the FUSE disk.
func printDiskReplay(b *bytes.Buffer, label string, r *probe.DiskReplay) {
	probeRow(b, label, "%s", r)
	for _, caveat := range r.Caveats() {
		probeRow(b, "", "%s", caveat)
	}
}
