package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/rundir"
	"purgelab/internal/batch"
	"purgelab/internal/output"
	"purgelab/linearizability/minimize"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/lostwrite"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
)

// minimizeFlags are the flags of "purgelab minimize".
type minimizeFlags struct {
	jobs                   int
	out, scenario, defects string
	contractFlags
	force bool
}

func newMinimizeCmd() *cobra.Command {
	var f minimizeFlags
	cmd := &cobra.Command{
		Use:   "minimize RUN-DIR|FILE",
		Short: "Shrink a failing run or history to a few operations and faults",
		Long: `Remove faults, clients, operations, messages and --tune values from a failing run
while the same property is still violated. If the run has a defect enabled, the
property must also still hold without it. The result is a new run directory.

--scenario FILE also saves a regression test, after playing it. It fails in
'purgelab scenario FILE' until the bug is fixed. If the run has a defect enabled,
the test passes, and reproduces the bug with --defect.

Given a history file, in any format that 'purgelab check' reads, remove operations
while the history still fails for the same reason. The result is JSON lines.

--defects FILE [NAME...] is a self-check: it shrinks the first failing run of each
defect and writes a table of the sizes to FILE, and the runs to a directory named
after FILE.

An interrupt keeps the smallest result so far; repeat the command to resume.

Exit codes: 0 nothing more can be removed; 1 with --defects, fewer than 90% of the
runs shrank to 10 operations and 2 faults; 2 interrupted, or the result cannot be
saved as a scenario; 3 bad usage, or the input violates no property.`,
		Example: `  purgelab minimize out/failed-run
  purgelab minimize out/failed-run --out out/small --scenario small.txt
  purgelab minimize theirs.jsonl --semantics continue --out small.jsonl
  purgelab minimize jepsen/history.edn --semantics continue --allow holes`,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case f.jobs < 0:
				return usageError("--jobs %d: must not be negative", f.jobs)
			case f.defects != "":
				return f.table(cmd, args)
			case len(args) != 1:
				return usageError("purgelab minimize: requires exactly one run directory or history file, but got %d arguments", len(args))
			case fileExists(args[0]):
				return f.history(cmd, args[0])
			}
			return f.run(cmd, args[0])
		},
	}
	cmd.Flags().IntVar(&f.jobs, "jobs", 0, "number of parallel runs (default: one per core)")
	cmd.Flags().StringVar(&f.out, "out", "", "directory or file for the result (default: the input's name followed by -min)")
	cmd.Flags().StringVar(&f.scenario, "scenario", "", "also save the result as a scenario in `FILE`")
	cmd.Flags().StringVar(&f.defects, "defects", "", "shrink one run per defect and update their rows in the Markdown `FILE`")
	f.add(cmd)
	cmd.Flags().BoolVar(&f.force, "force", false, "overwrite an existing result, and restart instead of resuming")
	return cmd
}

// triedFile stores the results of the smaller runs that the minimizer has tried so far, so that an
// interrupted search can resume.
const triedFile = "minimize.tried"

func (f *minimizeFlags) run(cmd *cobra.Command, dir string) error {
	s, err := recordedRun(dir)
	if err != nil {
		return err
	}
	out := f.out
	if out == "" {
		out = strings.TrimRight(dir, "/") + "-min"
	}
	inputs, err := run.DirFiles(dir)
	if err != nil {
		return err
	}
	defer output.Protect(inputs...)()
	if err := prepareOutput("scenario", f.scenario, f.scenarioKind()); err != nil {
		return err
	}
	if err := f.claim(out); err != nil {
		return err
	}
	b := newBarOf(cmd.ErrOrStderr(), -1, "minimize", "runs")
	manyRuns()
	r, err := minimize.Run(cmd.Context(), s, minimize.Options{
		Jobs: f.jobs, State: filepath.Join(out, triedFile),
		Progress: func(p minimize.Progress) {
			b.say(fmt.Sprintf("minimize: %d of %d operations, %d of %d faults", p.Ops, p.FromOps, p.Faults, p.FromFaults))
			b.set(p.Runs)
		},
	})
	b.done()
	if err != nil {
		output.RemoveIfEmpty(out)
		if cmd.Context().Err() != nil {
			return undecidedError("%s: %w", dir, err)
		}
		return &exitError{exitUsage, fmt.Errorf("%s: %w", dir, err)}
	}
	rec, err := r.Run.Record()
	if err != nil {
		return err
	}
	lost := findLostWrites(cmd, r.Run.Settings, rec)
	if err := f.save(out, r, lost); err != nil {
		return err
	}
	if r.Ended == nil {
		if err := output.Remove(filepath.Join(out, triedFile), batch.Kind); err != nil {
			return err
		}
	}
	var said error
	if f.scenario != "" {
		said = f.saveScenario(cmd.Context(), r)
	}
	if jsonWanted(cmd) {
		err = minimizeJSON(cmd.OutOrStdout(), r, lost, out)
	} else {
		err = printMinimized(cmd.OutOrStdout(), r, lost, out)
	}
	switch {
	case err != nil:
		return err
	case said != nil:
		return undecidedError("--scenario %s: %w", f.scenario, said)
	case r.Ended != nil:
		return undecidedBecause(undecided.Interrupted, "interrupted")
	}
	return nil
}

// recordedRun reads the settings from a run directory, with the fault plan and the
// workload if it has those files.
func recordedRun(dir string) (run.Settings, error) {
	rec, err := run.ReadRecord(dir)
	if _, ok := errors.AsType[*os.PathError](err); ok {
		return run.Settings{}, usageError("%s: neither a history file nor a run directory: %w", dir, err)
	}
	if err != nil {
		return run.Settings{}, &exitError{exitUsage, err}
	}
	s := rec.Settings
	s.Branches = "" // the plan has their faults
	for file, to := range map[string]*string{run.PlanFile: &s.Faults, run.ScriptFile: &s.Workload} {
		if path := filepath.Join(dir, file); fileExists(path) {
			*to = path
		}
	}
	return s, nil
}

// claim prepares the output directory for minimizing a recorded run. The state of an
// interrupted minimization is kept, so that it resumes. Otherwise, files of an earlier run in the
// output directory are an error. With --force, claim deletes the state and the files instead.
func (f *minimizeFlags) claim(out string) error {
	if output.IsInput(filepath.Join(out, run.RecordFile)) {
		return usageError("--out %s: must differ from the directory of the run", out)
	}
	if err := makeDir("out", out); err != nil {
		return err
	}
	if fileExists(filepath.Join(out, triedFile)) && !f.force {
		return run.CheckDir(out)
	}
	own, err := run.DirFiles(out)
	if err != nil {
		return err
	}
	if len(own) > 0 && !f.force {
		return usageError("--out %s: already contains %s; use an empty directory or --force", out, filepath.Base(own[0]))
	}
	return errors.Join(run.ClearDir(out), output.Remove(filepath.Join(out, triedFile), output.Claimed))
}

// save writes the minimized run, with settings that refer to its own plan and workload
// files.
func (f *minimizeFlags) save(out string, r *minimize.Result, lost *lostwrite.Report) error {
	s := &r.Run.Settings
	s.Faults, s.Workload = filepath.Join(out, run.PlanFile), filepath.Join(out, run.ScriptFile)
	if r.Faults == 0 && r.Run.Plan.RushOps == 0 {
		s.Faults = "none"
	}
	return rundir.Write(out, r.Run, lost)
}

// scenarioKind says which file --scenario may replace.
func (f *minimizeFlags) scenarioKind() output.Kind {
	return output.Forceable(output.Sealed("a scenario of minimize"), f.force)
}

func (f *minimizeFlags) saveScenario(ctx context.Context, r *minimize.Result) error {
	name := strings.TrimSuffix(filepath.Base(f.scenario), filepath.Ext(f.scenario))
	text, err := minimize.Scenario(ctx, name, r.Property, r.Run)
	if err != nil {
		return err
	}
	return output.Write(f.scenario, f.scenarioKind(), output.Bytes(text))
}

func printMinimized(w io.Writer, r *minimize.Result, lost *lostwrite.Report, out string) error {
	var b bytes.Buffer
	line := func(name, format string, args ...any) {
		fmt.Fprintf(&b, "%-9s %s\n", name, fmt.Sprintf(format, args...))
	}
	line("violated", "%s: %s", r.Property, why(r.Property, r.Reason))
	printLostWrites(&b, "", lost)
	line("from", "%s, %s", plural(r.BeforeOps, "operation"), plural(r.BeforeFaults, "fault"))
	line("to", "%s, %s, in %s", plural(r.Ops, "operation"), plural(r.Faults, "fault"), plural(r.Runs, "run"))
	for _, l := range minimize.Lines(r.Run.Plan, r.Run.Workload) {
		fmt.Fprintf(&b, "  %s\n", l)
	}
	line("replay", "%s", r.Run.Settings.Replay())
	line("files", "%s", out)
	entries{violatedProperty, r.Property}.printRows(line)
	if r.Ended != nil {
		line("verdict", "%s: interrupted; repeat the command to shrink it further", verdict.Undecided)
	}
	_, err := w.Write(b.Bytes())
	return err
}

func minimizeJSON(w io.Writer, r *minimize.Result, lost *lostwrite.Report, out string) error {
	return writeJSON(w, struct {
		Property   string   `json:"property"`
		Reason     string   `json:"reason"`
		FromOps    int      `json:"fromOps"`
		FromFaults int      `json:"fromFaults"`
		Ops        int      `json:"ops"`
		Faults     int      `json:"faults"`
		Runs       int      `json:"runs"`
		Left       []string `json:"left"`
		Replay     string   `json:"replay"`
		Dir        string   `json:"dir"`
		Complete   bool     `json:"complete"`

		LostWrites *lostwrite.Report `json:"lostWrites,omitempty"`
	}{r.Property, r.Reason, r.BeforeOps, r.BeforeFaults, r.Ops, r.Faults, r.Runs,
		minimize.Lines(r.Run.Plan, r.Run.Workload), r.Run.Settings.Replay(), out, r.Ended == nil, lost})
}
