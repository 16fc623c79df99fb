package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/effects"
	"purgelab/cmd/internal/rundir"
	"purgelab/linearizability/check"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/invariant"
	"purgelab/linearizability/run/lostwrite"
	"purgelab/linearizability/verdict"
)

func newRunCmd() *cobra.Command {
	var f runFlags
	var out string
	var force bool
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Simulate one cluster under faults and check it",
		Long: `Simulate one cluster under injected faults. The client history is checked for
linearizability against the sequential model, and the replicas are checked against
the invariants while they run. The same seed and flags reproduce the run exactly.

With --vary, the seed also chooses every setting that no flag fixes: design, variant,
policies, sizes, faults, journal compaction, limits, clock skew and fsync mode. The run
prints them as flags, which reproduce it without --vary. Add --variant= to leave out the
variant in-place. With --explore, the seed chooses as in the default sweep.

The line "tested" counts the situations that 'purgelab sweep --help' describes.

If the first violation needs a power loss, the lines "dropped" and "missing" name the
changes that must survive it and the fsyncs that would save them, with their source
lines. With --out, they are also saved in lost-writes.json.

With --out, the directory receives:

  run.json        settings, versions, digest and verdict
  history.jsonl   the client history, for 'purgelab check'
  trace.ndjson    the replicas' steps, for 'purgelab trace validate'
  faults.json     the fault plan, for --faults
  workload.jsonl  the client requests, for --workload
  report.html     the violations, a timeline and the replicas' states

--log-level debug logs every client operation, and trace adds every replica step.

A violation is marked "expected" if a known flaw of the design had shown in the run by
then, as when replicas of reset-record have purged up to different ops. It still fails
the run. A run in which no request gets a reply is undecided.

Exit codes: 0 pass, 1 a property is violated, 2 undecided, 3 bad usage.`,
		Example: `  purgelab run --seed 7 --replicas 3 --faults all --out out/seven
  purgelab run --seed 7 --vary --design ordered
  purgelab run --seed 7 --faults out/seven/faults.json --defect marker-no-dirsync`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := f.settings(cmd)
			if err != nil {
				return err
			}
			if err := s.Draw(); err != nil {
				return &exitError{exitUsage, err}
			}
			if out != "" {
				if err := claimRunDir(out, &s, force); err != nil {
					return err
				}
			}
			r, err := runOnce(cmd, s, out)
			if err != nil {
				return undecidedError("seed %d: %w", s.Seed, err)
			}
			defer r.Close()
			logRun(logger(cmd), r)
			rec, err := r.Record()
			if err != nil {
				return err
			}
			lost := findLostWrites(cmd, s, rec)
			if out != "" {
				if err := rundir.Write(out, r, lost); err != nil {
					return err
				}
			}
			if jsonWanted(cmd) {
				err = writeJSON(cmd.OutOrStdout(), struct {
					*run.Record
					// Listed says, for each violated property, whether a documented cause explains it.
					Listed     map[string]string `json:"listed,omitempty"`
					LostWrites *lostwrite.Report `json:"lostWrites,omitempty"`
				}{rec, listings(r.Causes, r.Violated()), lost})
			} else {
				err = printRun(cmd.OutOrStdout(), rec, r.Checked, lost, out, f.vary || f.explore)
			}
			if err != nil {
				return err
			}
			warnUncaught(cmd, &s, r.Verdict, &r.Effects)
			return exitWith(r.Verdict.ExitCode())
		},
	}
	f.addSeed(cmd)
	f.add(cmd)
	cmd.Flags().StringVar(&out, "out", "", "`directory` for the files of the run")
	cmd.Flags().BoolVar(&force, "force", false, "overwrite a different or an edited run in --out")
	markNotReplayed(cmd.Flags(), "out", "force")
	return cmd
}

// claimRunDir prepares dir as the output directory of the run that s describes, by creating it or
// deleting the run files in it. Unless force is set, it refuses to delete the files of another run.
func claimRunDir(dir string, s *run.Settings, force bool) error {
	if err := makeDir("out", dir); err != nil {
		return err
	}
	if !force {
		if err := rundir.CheckReusable(dir, s); err != nil {
			return usageError("--out: %w", err)
		}
	}
	return run.ClearDir(dir)
}

// printRun prints the settings, the injected faults and the verdicts of a run.
func printRun(w io.Writer, r *run.Record, partitions []check.Result, lost *lostwrite.Report, dir string, varied bool) error {
	var b bytes.Buffer
	line := func(name, format string, args ...any) {
		fmt.Fprintf(&b, "%-9s %s\n", name, fmt.Sprintf(format, args...))
	}
	s := r.Settings
	what := fmt.Sprintf("seed %d, design %s, %s, %s, faults %s", s.Seed, s.Design, plural(s.Replicas, "replica"), plural(s.Clients, "client"), s.Faults)
	if s.Partitions > 1 {
		what += ", " + plural(s.Partitions, "partition")
	}
	if s.Branches != "" {
		what += ", branches " + s.Branches
	}
	if s.Defect != "" {
		what += ", defect " + s.Defect
	}
	line("run", "%s", what)
	if varied {
		line("drew", "%s", cmp.Or(strings.Join(s.Flags(), " "), "the defaults"))
	}
	line("executed", "%s in %s of simulated time, digest %s", plural(r.Operations, "operation"), seconds(r.Millis), r.Digest)
	line("faults", "%s", faultWords(r.Faults))
	line("tested", "%s", effects.Tested(&s, r.Coverage))
	bad := r.Failures()
	count := map[verdict.Verdict]int{}
	for _, x := range r.Results {
		count[x.Verdict]++
		if x.Verdict == verdict.Undecided {
			bad = append(bad, x)
		}
	}
	line("checked", "%s: %d pass, %d fail, %d undecided", plural(len(r.Results), "property"), count[verdict.Pass], count[verdict.Fail], count[verdict.Undecided])
	for i := 0; i < len(bad); i++ {
		x, first := bad[i], i
		name := x.Property
		if x.Verdict == verdict.Fail {
			name += ", " + listing(r.Causes[x.Property])
		}
		// Merge undecided properties that have the same reason, as all do after an interrupt.
		for x.Verdict == verdict.Undecided && i+1 < len(bad) && bad[i+1].Verdict == x.Verdict && bad[i+1].Reason == x.Reason {
			i++
		}
		if i > first {
			name += fmt.Sprintf(" and %d more", i-first)
		}
		line(x.Verdict.String(), "%s", strings.TrimSuffix(name+": "+why(x.Property, x.Reason), ": "))
		if err := printShown(&b, strings.Repeat(" ", 10), x.Shown); err != nil {
			return err
		}
		if first == 0 {
			printLostWrites(&b, "", lost)
		}
	}
	for _, cause := range slices.Compact(slices.Sorted(maps.Values(r.Causes))) {
		line("cause", "%s", invariant.Explain(cause))
	}
	for _, v := range r.Waived {
		line("expected", "%s", v)
		line("cause", "%s", invariant.Explain(v.Cause))
	}
	if r.Checker != "" {
		line("checker", "%s", r.Checker)
	}
	if r.Verdict != verdict.Pass {
		line("replay", "%s", r.Replay)
	}
	if dir != "" {
		line("files", "%s", dir)
	}
	var see entries
	for _, x := range bad {
		see.addProperty(x)
	}
	for _, p := range partitions {
		if p.Verdict == verdict.Fail {
			see.addClass(string(p.Class))
		}
	}
	see.printRows(line)
	line("verdict", "%s", r.Verdict)
	_, err := w.Write(b.Bytes())
	return err
}

// faultWords lists the planned faults that took effect, by kind.
func faultWords(n map[faults.Kind]int) string {
	var w []string
	for _, k := range faults.Kinds {
		if n[k] > 0 {
			w = append(w, fmt.Sprintf("%d %s", n[k], k))
		}
	}
	if len(w) == 0 {
		return "none took effect"
	}
	return strings.Join(w, ", ") + " took effect"
}

func seconds(ms int64) string { return fmt.Sprintf("%.1f s", float64(ms)/1000) }

// interrupted reports whether an error only means that the user interrupted the command.
func interrupted(ctx context.Context, err error) bool {
	return ctx.Err() != nil || errors.Is(err, context.Canceled)
}
