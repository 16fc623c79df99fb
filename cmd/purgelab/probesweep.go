package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/junit"
	"purgelab/linearizability/probe"
	"purgelab/linearizability/verdict"
)

// shownSeeds is the most seeds that are printed for a group of equal violations. shownUndecided is
// the most undecided probes that are printed.
const shownSeeds, shownUndecided = 8, 10

// sweep runs one probe per seed, for "purgelab probe" with --seeds or --time-limit.
func (f *probeCommand) sweep(ctx context.Context, cmd *cobra.Command) (err error) {
	w := probe.Sweep{Options: f.Options, From: 1, To: math.MaxUint64, Jobs: f.jobs, TimeLimit: f.timeLimit}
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
	switch {
	case errors.Is(err, probe.ErrUsage):
		return &exitError{exitUsage, err}
	case err != nil:
		return err
	case jsonWanted(cmd):
		err = writeJSON(cmd.OutOrStdout(), r)
	default:
		err = printProbes(cmd.OutOrStdout(), r)
	}
	for _, g := range r.Groups {
		f.junit.record(junit.Case{Name: g.Title(), Verdict: verdict.Fail, Reason: g.Reason, Output: groupText(g, r.Out)})
	}
	for _, u := range r.Undecided {
		f.junit.record(junit.Case{Name: fmt.Sprintf("seed %d", u.Seed), Verdict: verdict.Undecided, Reason: u.Reason})
	}
	if r.Passed > 0 {
		f.junit.record(junit.Case{Name: "probes that passed", Verdict: verdict.Pass, Output: plural(r.Passed, "probe")})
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

func printProbes(out io.Writer, r *probe.SweepResult) error {
	var b bytes.Buffer
	failed := r.Probes - r.Passed - len(r.Undecided)
	probeRow(&b, "broker", "%s", r.Version)
	probeRow(&b, "probes", "%d: %d pass, %d fail in %s, %d undecided", r.Probes, r.Passed, failed, plural(len(r.Groups), "group"), len(r.Undecided))
	for _, g := range r.Groups {
		fmt.Fprintf(&b, "\n%s", groupText(g, r.Out))
	}
	if len(r.Groups) > 0 {
		b.WriteString("\n")
	}
	for _, u := range r.Undecided[:min(len(r.Undecided), shownUndecided)] {
		probeRow(&b, "undecided", "%s: %s", probe.SeedDir(r.Out, u.Seed), u.Reason)
	}
	for _, w := range r.Warnings {
		probeRow(&b, "warning", "%s", w)
	}
	probeRow(&b, "summary", "%s", filepath.Join(r.Out, probe.SweepFile))
	if r.Interrupted {
		probeRow(&b, "verdict", "%s; interrupted", r.Verdict)
	} else {
		probeRow(&b, "verdict", "%s", r.Verdict)
	}
	_, err := out.Write(b.Bytes())
	return err
}

func groupText(g *probe.Group, out string) string {
	var b bytes.Buffer
	seeds := strings.Trim(fmt.Sprint(g.Seeds[:min(len(g.Seeds), shownSeeds)]), "[]")
	if len(g.Seeds) > shownSeeds {
		seeds += fmt.Sprintf(" and %d more", len(g.Seeds)-shownSeeds)
	}
	probeRow(&b, "group", "%s", g.Title())
	probeRow(&b, "seeds", "%s", seeds)
	probeRow(&b, "example", "%s: %s", probe.SeedDir(out, g.Example), g.Reason)
	for i, script := range g.Scripts {
		if i == 0 {
			printReproduction(&b, script)
		} else {
			probeRow(&b, "variant", "%s: %s with %s", script.Script, plural(script.Steps, "step"), strings.Join(script.Purges, ", "))
		}
	}
	return b.String()
}

func printReproduction(b *bytes.Buffer, r *probe.Reproduction) {
	if r.Replays == 0 {
		probeRow(b, "script", "%s, not confirmed by a replay", plural(r.Steps, "step"))
	} else {
		probeRow(b, "script", "%s, reproduced in %d of %s", plural(r.Steps, "step"), r.Reproduced, plural(r.Replays, "replay"))
	}
	if r.DiskReplay != nil {
		probeRow(b, "real disk", "%s", r.DiskReplay)
	}
	probeRow(b, "replay", "%s", r.Command)
	if r.Report != "" {
		probeRow(b, "bug report", "%s", r.Report)
	}
}
