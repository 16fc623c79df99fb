package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/tracefiles"
	"purgelab/traces/behaviours"
	"purgelab/traces/tlc/models"
)

// behavioursFlags are the flags of "purgelab trace behaviours".
type behavioursFlags struct {
	tracefiles.Selection
	model, out     string
	counterexample bool
	force          bool
}

func newTraceBehavioursCmd() *cobra.Command {
	var o behavioursFlags
	cmd := &cobra.Command{
		Use:     "behaviours --model NAME (--count N | --cover | --counterexample) --out DIR",
		Aliases: []string{"behaviors"},
		Short:   "Write behaviours of the specification for purgelab's replica",
		Long: `--model generates behaviours of a sim-* model (see 'purgelab spec list'). --count
writes random behaviours to <model>-<seed>.ndjson; the same --seed gives the same ones.
--cover writes a set that takes every transition to <model>-cover.ndjson. Each action
is recorded with its parameters and the resulting state. 'purgelab trace replay' runs
these files on the implementation. With --count, a model whose name ends in -long suits
one replica; its other models are sized for --cover, and have only two or three ops.

--counterexample takes a model that violates a property, either because of a defect
(defect-stale-read) or because of a limit of its design (limit-reset-record-offset).
It converts TLC's counterexample into a scenario, tlc-<defect>.txt, runs the scenario
with and without the defect of the same name, and validates the resulting traces. It
searches only the paths that replicas can follow, and is undecided if scenarios lack a step.`,
		Example: "  purgelab trace behaviours --model sim-ordered-long --count 100 --seed 7 --out out/behaviours\n" +
			"  purgelab trace behaviours --model sim-ordered --cover --out out/behaviours\n" +
			"  purgelab trace behaviours --model defect-marker-no-dirsync --counterexample --out out/behaviours",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.model == "" || o.out == "" {
				return usageError("--model and --out are required")
			}
			kinds := 0
			for _, x := range []bool{o.Count > 0, o.Cover, o.counterexample} {
				if x {
					kinds++
				}
			}
			if kinds != 1 {
				return usageError("exactly one of --count, --cover and --counterexample is required")
			}
			if o.Steps < 1 {
				return usageError("--steps %d: must be at least 1", o.Steps)
			}
			return writeBehaviours(cmd, o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.model, "model", "", "`name` of the model")
	f.IntVar(&o.Count, "count", 0, "number of random behaviours")
	f.IntVar(&o.Steps, "steps", 30, "maximum number of actions in a random behaviour; if not set, a sampled model uses its own")
	f.Int64Var(&o.Seed, "seed", 1, "seed for random behaviours")
	f.BoolVar(&o.Cover, "cover", false, "cover every transition of the model")
	f.BoolVar(&o.counterexample, "counterexample", false, "convert the model's counterexample into a scenario")
	f.StringVar(&o.out, "out", "", "`directory` for the output files")
	f.BoolVar(&o.force, "force", false, "with --counterexample: replace a scenario that differs")
	addSpecFlag(cmd)
	return cmd
}

func writeBehaviours(cmd *cobra.Command, o behavioursFlags) error {
	spec, list, err := loadSpec(cmd)
	if err != nil {
		return err
	}
	m, err := o.selectModel(list)
	if err != nil {
		return usageError("--model: %w", err)
	}
	if m.Steps > 0 && !cmd.Flags().Changed("steps") {
		o.Steps = m.Steps
	}
	tool, err := locateTLC(cmd)
	if err != nil {
		return err
	}
	if err := makeDir("out", o.out); err != nil {
		return err
	}
	if o.counterexample {
		return writeCounterexample(cmd, tool, spec, m, o.out, o.force)
	}
	total := o.Count
	if o.Cover {
		total = -1 // unknown in advance
	}
	b := newBarOf(cmd.ErrOrStderr(), total, m.Name, "behaviours")
	w, err := tracefiles.WriteBehaviours(cmd.Context(), tool, spec, m, o.Selection, o.out, b.step)
	b.done()
	switch {
	case err != nil && interrupted(cmd.Context(), err):
		return undecidedError("interrupted")
	case err != nil:
		return err
	case jsonWanted(cmd):
		return writeJSON(cmd.OutOrStdout(), w)
	}
	origin := fmt.Sprintf("seed %d", w.Seed)
	if o.Cover {
		origin = fmt.Sprintf("covering all %s between %s", plural(w.Transitions, "transition"), plural(w.States, "state"))
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s  %s, %s, %s\n", w.File, plural(w.Behaviours, "behaviour"), plural(w.Actions, "action"), origin)
	return err
}

// selectModel finds the model that --model names and checks that it suits the other flags.
func (o *behavioursFlags) selectModel(list []models.Model) (models.Model, error) {
	list, err := models.Select(list, models.Tiers[len(models.Tiers)-1], []string{o.model})
	if err != nil {
		return models.Model{}, err
	}
	m := list[0]
	if o.counterexample {
		return m, behaviours.Drivable(m)
	}
	if err = behaviours.Simulable(m); err == nil && o.Cover && m.Mode != "check" {
		err = fmt.Errorf("model %s has too many transitions for --cover; use --count", m.Name)
	}
	return m, err
}
