package main

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/effects"
	"purgelab/cmd/internal/sweeps"
	"purgelab/impl/sim"
	"purgelab/internal/tabular"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/verdict"
)

func newPoliciesCmd() *cobra.Command {
	var seeds, out string
	var jobs, partitions, ops int
	var fresh bool
	cmd := &cobra.Command{
		Use:   "policies --seeds A..B",
		Short: "Sweep every durability policy and require the rare recovery paths to occur",
		Long: `Run a sweep under all faults for each combination of design (ordered, advance),
message policy, bookmark policy and cluster size (1, 3, 5). Each is run twice: without
journal compaction, and with journals so short that a lagging replica needs a snapshot.

The output counts the recovery and transfer events that these sweeps exist to
exercise. The command fails if one of them never occurred.

Repeating the command resumes interrupted sweeps and restarts finished ones.

Exit codes: 0 every run passed and every event occurred, 1 a property is violated or
an event never occurred, 2 a run is undecided or was not executed, 3 bad usage.`,
		Example: `  purgelab policies --seeds 1..1000
  purgelab policies --seeds 1..20 --jobs 1 --out out/few`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			from, to, err := parseSeeds(seeds)
			if err != nil {
				return err
			}
			p := &run.Policies{Settings: run.Settings{Partitions: partitions, Ops: ops, Faults: string(faults.All)}, From: from, To: to, Jobs: jobs, Out: out}
			if partitions < 1 || ops < 1 {
				return usageError("--partitions %d, --ops %d: both must be at least 1", partitions, ops)
			}
			if err := makeDir("out", out); err != nil {
				return err
			}
			if err := p.Clear(fresh); err != nil {
				return &exitError{exitUsage, err}
			}
			b := newBar(cmd.ErrOrStderr(), len(p.Sweeps())*int(to-from+1), "policies")
			p.Progress = func(done, _ int) { b.set(done) }
			manyRuns()
			all, err := p.Run(cmd.Context())
			b.done()
			if err != nil {
				return &exitError{exitUsage, err}
			}
			if jsonWanted(cmd) {
				err = policiesJSON(cmd.OutOrStdout(), all)
			} else {
				err = printPolicies(cmd.OutOrStdout(), all)
			}
			if err != nil {
				return err
			}
			return exitAfterParts(cmd.Context(), run.VerdictOf(all).ExitCode())
		},
	}
	cmd.Flags().StringVar(&seeds, "seeds", "", "inclusive range of seeds for each sweep, `A..B`")
	cmd.Flags().IntVar(&partitions, "partitions", 2, "number of partitions")
	cmd.Flags().IntVar(&ops, "ops", 300, "total number of client operations per run")
	cmd.Flags().IntVar(&jobs, "jobs", 0, "number of parallel runs (default: one per core)")
	cmd.Flags().StringVar(&out, "out", "out/policies", "`directory` for saved progress and runs that did not pass")
	cmd.Flags().BoolVar(&fresh, "fresh", false, "discard the saved progress of interrupted sweeps")
	return cmd
}

// printPolicyTable prints the results of "purgelab policies", one row for each combination of design,
// cluster size and durability policies. Some columns count events that the runs must exercise. Their
// names are long, so they are headed by letters, with a legend below the table.
func printPolicyTable(b *bytes.Buffer, of *run.PolicyTable) error {
	t := tabular.Table{Header: []string{"design", "replicas", "messages", "bookmarks", "runs", "fail", "undecided"}}
	var legend strings.Builder
	for i, name := range of.Met {
		letter := string(rune('A' + i))
		t.Header = append(t.Header, letter)
		fmt.Fprintf(&legend, "  %s  %s\n", letter, effects.Label(name))
	}
	t.Header = append(t.Header, "ticks to settle", "ticks to serve")
	row := func(list []run.PolicySweep, cells ...any) {
		total, sum := sweeps.Total(list...), run.Sum(list)
		cells = append(cells, total.Runs, len(total.Fail), len(total.Undecided))
		for _, name := range of.Met {
			cells = append(cells, effects.Count(&sum, name))
		}
		t.Add(append(cells, total.Rested, total.Served)...)
	}
	for i, sweep := range of.Sweeps {
		if s := sweep.Settings; sweep.Summary != nil {
			row(of.Sweeps[i:i+1], s.Design, s.Replicas, s.Messages, s.Bookmarks)
		}
	}
	row(of.Sweeps, "total", "", "", "")
	fmt.Fprintf(b, "journals: %s\n", of.Log)
	err := t.Write(b)
	fmt.Fprintln(b, legend.String())
	return err
}

func printPolicies(w io.Writer, all []run.PolicySweep) error {
	var b bytes.Buffer
	for _, t := range run.Tables(all) {
		if err := printPolicyTable(&b, &t); err != nil {
			return err
		}
	}
	total, v := sweeps.Total(all...), run.VerdictOf(all)
	for _, g := range slices.Concat(run.Groups(total.Fail), run.Groups(total.Undecided)) {
		printGroup(&b, &g)
		b.WriteByte('\n')
	}
	if v != verdict.Undecided {
		for _, name := range run.Unmet(all) {
			fmt.Fprintf(&b, "fail: a required event never occurred: %s\n", effects.Label(name))
		}
	}
	printTicks(&b, total.Rested, total.Served)
	if total.Unanswered > 0 {
		fmt.Fprintf(&b, "%s without a reply: %s\n", plural(total.Unanswered, "run"), whyUnanswered)
	}
	fmt.Fprintf(&b, "verdict %s: %d of %s started, %d of %d runs completed, %d fail, %d undecided\n",
		v, total.Started, plural(len(all), "sweep"), total.Runs, total.Planned, len(total.Fail), len(total.Undecided))
	_, err := b.WriteTo(w)
	return err
}

// printTicks prints the worst recovery times of simulated runs, in timer ticks, next to the maximum
// that a run is allowed. The parameter rested is the time from the last fault until the cluster was
// quiescent. The parameter served is the further time until it had served requests again.
func printTicks(w io.Writer, rested, served int64) {
	fmt.Fprintf(w, "after the last fault: settled within %s (limit %d), served an append and a purge on every partition within %d more (limit %d)\n",
		plural(int(rested), "tick"), run.RestTicks, served, run.ServeTicks)
}

// policiesJSON prints as JSON each run that did not pass, each sweep, and then the totals.
func policiesJSON(w io.Writer, all []run.PolicySweep) error {
	type line struct {
		Sweep   string          `json:"sweep"`
		Verdict verdict.Verdict `json:"verdict"`
		Runs    int             `json:"runs"`
		NotMade int             `json:"notMade"`
		Unmet   []string        `json:"unmet,omitempty"`
		Effects sim.Effects     `json:"effects"`
	}
	sum := line{Sweep: "all " + strconv.Itoa(len(all)), Verdict: run.VerdictOf(all), Unmet: run.Unmet(all), Effects: run.Sum(all)}
	for i := range all {
		s := all[i].Summary
		if s == nil {
			continue
		}
		for _, r := range append(s.Reds, s.Undecided...) {
			if err := writeJSON(w, r); err != nil {
				return err
			}
		}
		one := line{Sweep: all[i].Name(), Verdict: s.Verdict(), Runs: s.Runs, NotMade: len(s.Done) - s.Runs, Effects: s.Effects}
		sum.Runs, sum.NotMade = sum.Runs+one.Runs, sum.NotMade+one.NotMade
		if err := writeJSON(w, one); err != nil {
			return err
		}
	}
	return writeJSON(w, sum)
}
