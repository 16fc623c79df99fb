package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"purgelab/internal/tabular"
	"purgelab/linearizability/run/scenario"
	"purgelab/linearizability/selfcheck/teeth"
	"purgelab/linearizability/verdict"
	"purgelab/traces/tlc"
)

func newTeethCmd() *cobra.Command {
	var names []string
	for _, l := range teeth.Layers {
		names = append(names, string(l))
	}
	layer := newChoice("", names...)
	var out, reasons string
	o := teeth.Options{Layers: teeth.Layers}
	cmd := &cobra.Command{
		Use:   "teeth [NAME...]",
		Short: "Enable each known defect and require the checks to catch it",
		Long: `Enable each known defect in turn, or only the named ones, and require every layer
that is expected to catch it to report a property that the defect is known to
violate. As a control, each layer must also pass with no defect enabled.

  spec      TLC finds a violation in the model that has the defect
  history   the client history of a simulated run is not linearizable
  trace     the specification rejects the trace of a simulated run
  boot      an invariant fails on the replicas, usually after a restart
  scenario  the scenarios written for the defect fail in the expected way

The output has one row per defect; a dash marks a layer that is not expected to
catch it. 'purgelab defects' describes the defects. With --out, a run of some
defects or layers updates only their cells, so a long run can be split up.

--reasons performs a different check: for each defect that clients can observe,
the history checker must classify the violation as that defect implies.

Exit codes: 0 all caught, 1 a defect was missed or a control failed, 2 undecided,
3 bad usage.`,
		Example: "  purgelab teeth\n  purgelab teeth --layer boot\n  purgelab teeth marker-no-dirsync duplicate-purge-wipes",
		RunE: func(cmd *cobra.Command, names []string) error {
			switch {
			case o.Runs < 1:
				return usageError("--runs %d: must be at least 1", o.Runs)
			case o.Jobs < 0:
				return usageError("--jobs %d: must not be negative", o.Jobs)
			}
			var err error
			if o.Spec, o.Models, err = loadSpec(cmd); err != nil {
				return err
			}
			o.SpecFlag = cmd.Flag("spec").Value.String()
			if o.Scenarios, err = scenario.Own(); err != nil {
				return err
			}
			if o.Teeth, err = teeth.Select(teeth.WithScenarios(teeth.WithModels(teeth.Table, o.Models), o.Scenarios), names); err != nil {
				return &exitError{exitUsage, err}
			}
			if layer.value != "" {
				o.Layers = []teeth.Layer{teeth.Layer(layer.value)}
			}
			if reasons != "" {
				return teethReasons(cmd, o, reasons)
			}
			if err := teethFile.prepare("out", out); err != nil {
				return err
			}
			o.Tool = func(context.Context) (tlc.Tool, error) { return locateTLC(cmd) }
			b := newBar(cmd.ErrOrStderr(), 1, "teeth")
			o.Progress = func(done, all int) { b.of(done, all) }
			m := teeth.Make(cmd.Context(), o)
			b.done()
			if out != "" {
				if err := teethFile.write(out, func(old string) string { return m.Markdown(old, len(names) > 0) }); err != nil {
					return err
				}
			}
			if jsonWanted(cmd) {
				err = teethJSON(cmd.OutOrStdout(), m)
			} else {
				err = printTeeth(cmd.OutOrStdout(), m, len(names) > 0)
			}
			if err != nil {
				return err
			}
			return exitAfterParts(cmd.Context(), m.Verdict().ExitCode())
		},
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			var all []string
			for _, t := range teeth.Table {
				all = append(all, t.Name)
			}
			return all, cobra.ShellCompDirectiveNoFileComp
		},
	}
	f := cmd.Flags()
	f.Var(layer, "layer", "check only this layer: "+layer.list())
	completeChoices(cmd, "layer", layer)
	f.IntVar(&o.Runs, "runs", teeth.DefaultRuns, "maximum number of runs per defect")
	f.IntVar(&o.Jobs, "jobs", 0, "number of parallel runs and models (default: one per core)")
	f.StringVar(&reasons, "reasons", "", "check how violations are classified instead, and write the table to the Markdown `FILE`")
	f.StringVar(&out, "out", "", "also write the table to the Markdown `FILE` (between its begin and end comments, if it has them)")
	addSpecFlag(cmd)
	return cmd
}

func printTeeth(w io.Writer, m *teeth.Matrix, replays bool) error {
	t := tabular.Table{Header: m.Header()}
	for i := range m.Rows {
		t.Rows = append(t.Rows, m.Rows[i].Text())
	}
	if err := t.Write(w); err != nil {
		return err
	}
	fmt.Fprintln(w)
	for i := range m.Rows {
		for _, c := range m.Rows[i].Cells {
			good := c.Outcome == teeth.Caught
			if c.Outcome == teeth.NotExpected || good && !replays {
				continue
			}
			fmt.Fprintf(w, "%s, %s: %s\n", c.Defect, c.Layer, c.Short())
			for _, line := range []string{why(c.Property, c.Reason), c.Replay} {
				if line != "" {
					fmt.Fprintf(w, "  %s\n", line)
				}
			}
		}
	}
	for i := range m.Controls {
		c := &m.Controls[i]
		fmt.Fprintf(w, "control (no defect), %s\n", c)
		for _, line := range []string{c.Reason, c.Replay} {
			if line != "" {
				fmt.Fprintf(w, "  %s\n", line)
			}
		}
	}
	must, caught, missed, undecided := m.Sum()
	_, err := fmt.Fprintf(w, "verdict %s: %s, %d of %d caught, %d missed, %d undecided\n",
		m.Verdict(), plural(len(m.Rows), "defect"), caught, must, missed, undecided)
	return err
}

// teethJSON prints as JSON lines the results of "purgelab teeth", which switches on each known bug to
// test that the checks catch it. It prints the result for each bug and check, then the result of each
// check with no bug switched on, and then the totals.
func teethJSON(w io.Writer, m *teeth.Matrix) error {
	for i := range m.Rows {
		for _, c := range m.Rows[i].Cells {
			if err := writeJSON(w, c); err != nil {
				return err
			}
		}
	}
	for _, c := range m.Controls {
		if err := writeJSON(w, c); err != nil {
			return err
		}
	}
	must, caught, missed, undecided := m.Sum()
	return writeJSON(w, struct {
		Verdict   verdict.Verdict `json:"verdict"`
		Defects   int             `json:"defects"`
		Must      int             `json:"mustCatch"`
		Caught    int             `json:"caught"`
		Missed    int             `json:"missed"`
		Undecided int             `json:"undecided"`
	}{m.Verdict(), len(m.Rows), must, caught, missed, undecided})
}
