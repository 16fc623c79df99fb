package main

import (
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/effects"
	"purgelab/cmd/internal/tracefiles"
	"purgelab/impl/sim"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
	"purgelab/traces"
)

// newTraceCmd is "purgelab trace": the commands that tie the implementation to the
// specification.
func newTraceCmd() *cobra.Command {
	return group(&cobra.Command{
		Use:   "trace",
		Short: "Validate traces against the specification, or replay its behaviours",
	}, newTraceGenerateCmd(), newTraceValidateCmd(), newTraceBehavioursCmd(), newTraceReplayCmd(), newTraceCoverageCmd())
}

func newTraceGenerateCmd() *cobra.Command {
	var f runFlags
	var out string
	count := 1
	cmd := &cobra.Command{
		Use:   "generate --out DIR",
		Short: "Write traces of simulated runs",
		Long: `Simulate one run, or several with consecutive seeds, and write the steps of the
replicas to trace-<seed>.ndjson. 'purgelab trace validate' checks these files. In the
manual, docs/traces.md describes the format.

With --explore, each seed chooses its settings as in the default sweep. The line
"tested" counts the situations that 'purgelab sweep --help' describes.

A trace records what happened, correct or not, so with --defect it shows the bug. An
interrupt keeps the traces that are already complete.`,
		Example: "  purgelab trace generate --explore --seed 1 --count 20 --out out/traces",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if out == "" {
				return usageError("--out is required")
			}
			if count < 1 {
				return usageError("--count %d: must be at least 1", count)
			}
			s, err := f.settings(cmd)
			if err != nil {
				return err
			}
			if err := makeDir("out", out); err != nil {
				return err
			}
			worst, seen := verdict.Pass, sim.Effects{}
			for made := range count {
				r, err := generateTrace(cmd, s, out)
				if err != nil && interrupted(cmd.Context(), err) {
					return undecidedError("interrupted at seed %d: %d of %s written to %s", s.Seed, made, plural(count, "trace"), out)
				}
				if err != nil {
					return err
				}
				worst = verdict.Worst(worst, r.Verdict)
				seen.Add(r.Effects)
				s.Seed++
			}
			warnUncaught(cmd, &s, worst, &seen)
			return nil
		},
	}
	f.addSeed(cmd)
	f.add(cmd)
	cmd.Flags().StringVar(&out, "out", "", "`directory` for the traces")
	cmd.Flags().IntVar(&count, "count", count, "number of traces, with consecutive seeds")
	markNotReplayed(cmd.Flags(), "out", "count")
	return cmd
}

// generateTrace writes the trace of one run, and prints its path and what the run tested.
func generateTrace(cmd *cobra.Command, s run.Settings, dir string) (*run.Result, error) {
	g, err := tracefiles.Generate(cmd.Context(), s, dir)
	if err != nil {
		return nil, err
	}
	if g.Replaced {
		fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: replaced a different trace in %s\n", g.File)
	}
	events, err := g.TraceLen()
	if err != nil {
		return nil, err
	}
	w := cmd.OutOrStdout()
	if jsonWanted(cmd) {
		return g.Result, writeJSON(w, map[string]any{"file": g.File, "seed": s.Seed, "events": events, "coverage": g.Coverage, "replaced": g.Replaced})
	}
	_, err = fmt.Fprintf(w, "%s  seed %d, %s\n  tested: %s\n", g.File, s.Seed, plural(events, "event"), effects.Tested(&g.Settings, g.Coverage))
	return g.Result, err
}

func newTraceValidateCmd() *cobra.Command {
	o := traces.Options{Jobs: runtime.NumCPU()}
	var own moduleFlags
	cmd := &cobra.Command{
		Use:   "validate (FILE | DIR)...",
		Short: "Check with TLC that the specification accepts traces",
		Long: `Check with TLC that each trace is a behaviour of the specification. Every replica is
validated against the module of its design (Ordered.tla, ResetRecord.tla or
Advance.tla), including each durable step and crash. The replicas of a partition are
also validated together against the design's group module. Each such validation
counts as one "piece" of the trace.

A directory stands for the traces in it and in its subdirectories, which are
recognized by their content and may be compressed. Other files are named as skipped.

For a rejected trace, the output shows the first line that the specification does not
allow, the state before it, and the actions that were enabled there.

With --module, the traces follow a specification of your own, and have no header.
Each line names an action of the configuration's next-state relation, and may give
its arguments and any part of the state afterwards:

  {"action":"Probe","args":{"g":1,"o":2},"state":{"call":{"1":{"pc":"read"}}}}

What a line leaves out is inferred, and so are the steps of the --silent actions. The
configuration's invariants are checked, and its constraints are ignored. Raise a
constant that only bounds the model with --set. A rejection shows the conjunct that is
false, with its values. A pass lists the actions that never occurred and the variables
that were never compared. In the manual, docs/own-traces.md has the rules.

Exit codes: 0 accepted, 1 rejected, 2 undecided, 3 bad usage or a malformed file.`,
		Example: `  purgelab trace validate out/traces
  purgelab trace validate --module Gateway.tla --set MaxEnd=1000000 --silent Land run.ndjson`,
		Args: someOf("FILE"),
		RunE: func(cmd *cobra.Command, files []string) error {
			if err := own.checkUsage(cmd); err != nil {
				return err
			}
			if own.given() {
				return own.validate(cmd, files, o)
			}
			list, err := readTraces(cmd, files)
			if err != nil {
				return err
			}
			if o.Spec, err = specDir(cmd); err != nil {
				return err
			}
			tool, err := locateTLC(cmd)
			if err != nil {
				return err
			}
			for _, t := range list {
				if t.Ambiguous() {
					fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s: version 1 reports both offset 0 and none as 0, so a purged bookmark "+
						"that survives at 0 goes unnoticed; write version 2, and -1 for none\n", t.Name)
				}
			}
			begun := time.Now()
			b := newBar(cmd.ErrOrStderr(), 1, "steps")
			o.Progress = func(done, all int) { b.of(done, all) }
			reports, err := traces.Validate(cmd.Context(), tool, o, list)
			b.done()
			if err != nil {
				return undecidedError("%w", err)
			}
			return printReports(cmd, reports, tool, time.Since(begun))
		},
	}
	f := cmd.Flags()
	f.IntVar(&o.Jobs, "jobs", o.Jobs, "number of parallel TLC processes")
	f.DurationVar(&o.Timeout, "timeout", traces.Limit, "time limit per TLC process, after which the verdict is undecided")
	f.StringVar(&o.Keep, "keep", "", "keep the generated modules and TLC's output in this `directory`")
	addSpecFlag(cmd)
	own.add(cmd)
	return cmd
}

// findFiles replaces each directory with the wanted files below it, and names the others.
func findFiles(cmd *cobra.Command, paths []string, wanted ...tracefiles.Kind) ([]string, error) {
	files, skipped, err := tracefiles.Find(paths, wanted...)
	if err != nil {
		return nil, &exitError{exitUsage, err}
	}
	if len(skipped) > 0 {
		const most = 10
		names := strings.Join(skipped[:min(len(skipped), most)], ", ")
		if len(skipped) > most {
			names += fmt.Sprintf(", and %d more", len(skipped)-most)
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "skipped %s of another kind: %s\n", plural(len(skipped), "file"), names)
	}
	return files, nil
}
