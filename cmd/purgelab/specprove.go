package main

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"purgelab/model/undecided"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/proof"
)

// proofTimeout is the default time limit of one step of a proof.
const proofTimeout = 5 * time.Minute

func newSpecProveCmd() *cobra.Command {
	var o proof.Options
	cmd := &cobra.Command{
		Use:   "prove [FILE.tla]...",
		Short: "Prove the theorems of the specification for every size, with Z3",
		Long: `Prove the theorems of Purge.tla, PurgeInPlace.tla and DeleteRecords.tla, or of the
named modules.

The proof is by induction, so it has no bounds: the module's invariant Inv holds
initially, every action preserves it, and it implies the theorems. A step that is
refuted is shown as a state, an action and the next state. That state need not be
reachable: either the action has a bug, or Inv is too weak. A step whose premise is
contradictory fails too.

A module must be self-contained, and define TypeOK, Inv and Spec. docs/spec.md lists
the operators that it may use. 'purgelab tools --help' says how Z3 is found.

Exit codes: 0 proved, 1 a step failed, 2 undecided, 3 bad usage or an unsupported module.`,
		Example: `  purgelab spec prove
  purgelab spec export my-spec
  purgelab spec prove my-spec/Purge.tla`,
		RunE: func(cmd *cobra.Command, files []string) error { return runSpecProve(cmd, files, o) },
	}
	addSpecFlag(cmd)
	cmd.Flags().IntVar(&o.Jobs, "jobs", 0, "steps to prove in parallel (default: processors)")
	cmd.Flags().DurationVar(&o.Timeout, "timeout", proofTimeout, "time limit per step, after which it is undecided")
	return cmd
}

func runSpecProve(cmd *cobra.Command, files []string, o proof.Options) error {
	switch {
	case o.Jobs < 0:
		return usageError("--jobs %d: must not be negative", o.Jobs)
	case o.Timeout <= 0:
		return usageError("--timeout %s: must be positive", o.Timeout)
	case len(files) > 0 && cmd.Flags().Changed("spec"):
		return usageError("--spec: cannot be combined with a FILE.tla, which is self-contained")
	case len(files) == 0:
		dir, err := specDir(cmd)
		if err != nil {
			return err
		}
		for _, name := range proof.Files() {
			files = append(files, relativeToWorkDir(filepath.Join(dir, name)))
		}
	}
	code, err := proveFiles(cmd, files, o, tlc.Fail)
	if err != nil {
		return err
	}
	if code == exitUndecided && !jsonWanted(cmd) {
		reason := undecided.Z3Undecided
		if cmd.Context().Err() != nil {
			reason = undecided.Interrupted
		}
		fmt.Fprintln(cmd.OutOrStdout(), helpPointer(reason))
	}
	return exitWith(code)
}

// proveFiles proves and prints the theorems of the files, and returns the exit code of their verdicts. A refuted step
// may start in an unreachable state, so the caller chooses the verdict that is printed for it.
func proveFiles(cmd *cobra.Command, files []string, o proof.Options, refuted tlc.Verdict) (int, error) {
	modules, err := loadModules(cmd, files)
	if err != nil {
		return 0, err
	}
	z3, err := locateZ3(cmd)
	if err != nil {
		return 0, err
	}
	code := exitPass
	for _, m := range modules {
		fmt.Fprintf(cmd.ErrOrStderr(), "proving %s in %s with %s\n", m.Name, plural(len(m.Steps()), "step"), z3)
		b := newBar(cmd.ErrOrStderr(), len(m.Steps()), m.Name)
		o.Done = func(proof.Result) { b.step() }
		results := m.Prove(cmd.Context(), z3, o)
		b.done()
		code = worse(code, map[tlc.Verdict]int{tlc.Pass: exitPass, tlc.Fail: exitViolated, tlc.Undecided: exitUndecided}[proof.Verdict(results)])
		for i := range results {
			if results[i].Verdict == tlc.Fail {
				results[i].Verdict = refuted
			}
		}
		write := printProof
		if jsonWanted(cmd) {
			write = proofJSON
		}
		if err := write(cmd.OutOrStdout(), m, results); err != nil {
			return 0, err
		}
	}
	return code, nil
}

// loadModules translates the theorems of all the TLA+ files for Z3, so that bad input is reported
// before any proof starts.
func loadModules(cmd *cobra.Command, files []string) ([]*proof.Module, error) {
	tool, err := locateTLC(cmd)
	if err != nil {
		return nil, err
	}
	var modules []*proof.Module
	for _, file := range files {
		m, err := proof.Load(cmd.Context(), tool, file)
		if errors.Is(err, proof.ErrInput) {
			return nil, &exitError{exitUsage, err}
		} else if err != nil {
			return nil, err
		}
		modules = append(modules, m)
	}
	return modules, nil
}

// proofJSON prints one JSON line per proof step, and one with the TLA+ module's verdict.
func proofJSON(w io.Writer, m *proof.Module, results []proof.Result) error {
	for _, r := range results {
		if err := writeJSON(w, r); err != nil {
			return err
		}
	}
	return writeJSON(w, map[string]any{"module": m.Name, "theorems": m.Theorems, "verdict": proof.Verdict(results)})
}

// printProof prints the proof steps that did not pass, and then the TLA+ module's verdict.
func printProof(w io.Writer, m *proof.Module, results []proof.Result) error {
	var b strings.Builder
	var proved, all int
	for _, r := range results {
		proved, all = proved+r.Proved, all+r.Obligations
		if r.Verdict == tlc.Pass {
			continue
		}
		fmt.Fprintf(&b, "%s!%s: %s: %s\n", m.Name, r.Step, r.Verdict, r.Problem)
		if r.Counterexample != nil {
			fmt.Fprintf(&b, "\n  %s\n\n", strings.ReplaceAll(strings.TrimSpace(r.Counterexample.String()), "\n", "\n  "))
		} else if r.Verdict == tlc.Fail && r.Property != "" {
			b.WriteString("  no counterexample that is small enough to print was found\n")
		}
	}
	verdict := proof.Verdict(results)
	fmt.Fprintf(&b, "%s: %s: %d of %s proved, in %s\n", m.Name, verdict, proved, plural(all, "obligation"), plural(len(results), "step"))
	if verdict == tlc.Pass {
		for _, theorem := range m.Theorems {
			fmt.Fprintf(&b, "  THEOREM %s\n", theorem)
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}
