package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/demo"
	"purgelab/cmd/internal/rundir"
	"purgelab/internal/tabular"
	"purgelab/linearizability/report"
	"purgelab/traces/tlc/models"
)

func newDemoCmd() *cobra.Command {
	var o demo.Options
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Check proofs, models, simulated runs and traces, and write a report",
		Long: `Check four topics (purge, retry, recovery and state transfer) in three layers:

  specification  TLC checks the models of the demo tier.
  runs           Clusters of all three purge designs run under all faults, with
                 settings drawn as by --vary. Their histories are checked for
                 linearizability and their replicas against the invariants.
  traces         TLC validates traces of some of those runs.

The demo also runs the proofs of 'spec prove', and checks two recordings of real
brokers, one healthy and one with a published bug. It prints a table of verdicts and
writes report.html, which compares the three designs and shows one bug step by step.
TLC and Z3 are downloaded on first use. What needs a missing tool is undecided.

A second table counts how often each topic occurred in each layer. A topic that did
not occur is undecided. An "expected violation" is a known limit of a design and
does not fail the demo.

Exit codes: 0 pass, 1 a check failed, 2 undecided, 3 bad usage.`,
		Example: "  purgelab demo --out out/demo",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return runDemo(cmd, o) },
	}
	cmd.Flags().IntVar(&o.Runs, "runs", demo.DefaultRuns, "total number of simulated runs")
	cmd.Flags().StringVar(&o.Out, "out", filepath.Join("out", "demo"), "`directory` for report.html and the runs that it shows")
	addSpecFlag(cmd)
	return cmd
}

func runDemo(cmd *cobra.Command, o demo.Options) (err error) {
	if o.Runs < 1 {
		return usageError("--runs %d: must be at least 1", o.Runs)
	}
	if err := makeDir("out", o.Out); err != nil {
		return err
	}
	if err := prepareOutput("out", filepath.Join(o.Out, rundir.ReportFile), report.Kind); err != nil {
		return err
	}
	if o.Spec, o.Models, err = loadSpec(cmd); err != nil {
		return err
	}
	if o.Models, err = models.Select(o.Models, "demo", nil); err != nil {
		return &exitError{exitUsage, err}
	}
	o.SpecFlag = cmd.Flag("spec").Value.String()
	if o.Tool, err = locateTLC(cmd); codeOf(err) == exitUsage {
		return err
	} else if err != nil {
		o.Missing = err.Error()
	} else if o.Z3, err = locateZ3(cmd); codeOf(err) == exitUsage {
		return err
	} else if err != nil {
		o.MissingZ3 = err.Error()
	}
	o.Stage = func(message string, steps int) (step, done func()) {
		fmt.Fprintln(cmd.ErrOrStderr(), message)
		b := newBar(cmd.ErrOrStderr(), steps, "")
		return b.step, b.done
	}
	manyRuns()
	r, err := demo.Run(cmd.Context(), o)
	if err != nil {
		return err
	}
	write := printDemo
	if jsonWanted(cmd) {
		write = demoJSON
	}
	if err := write(cmd.OutOrStdout(), r, cmp.Or(o.Missing, o.MissingZ3)); err != nil {
		return err
	}
	return exitAfterParts(cmd.Context(), r.Verdict.ExitCode())
}

// demoJSON prints one JSON line per check of the demo, and a last line with the overall verdict.
func demoJSON(w io.Writer, r *demo.Result, missing string) error {
	for _, c := range r.Checks {
		if err := writeJSON(w, c); err != nil {
			return err
		}
	}
	last := map[string]any{"verdict": r.Verdict, "report": r.Report, "seconds": r.Seconds}
	if missing != "" {
		last["missing"] = missing
	}
	return writeJSON(w, last)
}

// printDemo prints the table of checks, the table of coverage and the verdict.
func printDemo(w io.Writer, r *demo.Result, missing string) error {
	checks := tabular.Table{Header: []string{"layer", "check", "topics", "verdict", "detail"}}
	for _, c := range r.Checks {
		if c.Property != "" {
			c.Detail = c.Property + ": " + c.Detail
		}
		if c.Layer != demo.LayerCoverage {
			checks.Add(c.Layer, c.Name, cmp.Or(c.Topics, "-"), report.Label(c.Verdict), c.Detail)
		}
	}
	coverage := tabular.Table{Header: []string{"topic", "in the specification", "in runs", "in validated traces", "coverage"}}
	for _, c := range r.Coverage {
		coverage.Add(c.Topic, c.Models, c.Runs, c.Traces, c.Verdict)
	}
	var b bytes.Buffer
	for _, t := range []tabular.Table{checks, coverage} {
		if err := t.Write(&b); err != nil {
			return err
		}
		b.WriteByte('\n')
	}
	for _, c := range r.Checks {
		if c.Replay != "" {
			fmt.Fprintf(&b, "replay   %s\n", c.Replay)
		}
	}
	if missing != "" {
		fmt.Fprintf(&b, "missing  %s\n", missing)
	}
	fmt.Fprintf(&b, "report   %s\nverdict  %s, in %.0f s\n", r.Report, r.Verdict, r.Seconds)
	_, err := b.WriteTo(w)
	return err
}
