package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/tracefiles"
	"purgelab/internal/output"
	"purgelab/internal/tabular"
	"purgelab/linearizability/selfcheck/coverage"
	"purgelab/traces"
	"purgelab/traces/tlc/models"
)

func newTraceCoverageCmd() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "coverage [FILE...]",
		Short: "Count the actions of the specification that occur in traces",
		Long: `Count how often each action of the specification occurs in traces, and each
situation that matters to a purge, such as a crash between two of its durable steps
or a duplicate purge after a leader change. The output names the first seed or file
that contains each. The traces are not validated; use 'purgelab trace validate'.

Without files, the command counts the traces of a fixed set of runs and fails if
they miss anything that a trace can contain. --out also runs TLC on the passing
smoke-tier models to count the actions that they take; those counts are cached.

Exit codes: 0 done, 1 the fixed runs miss an action or situation, 2 undecided,
3 bad usage or a malformed file.`,
		Example: "  purgelab trace coverage\n  purgelab trace coverage out/traces/trace-7.ndjson\n  purgelab trace coverage --out out/coverage.md",
		RunE: func(cmd *cobra.Command, files []string) error {
			if out != "" && len(files) > 0 {
				return usageError("--out reports on the fixed set of runs and cannot be combined with FILE arguments")
			}
			if err := prepareOutput("out", out, coverage.Kind); err != nil {
				return err
			}
			list, err := readTraces(cmd, files)
			if err != nil {
				return err
			}
			dir, err := specDir(cmd)
			if err != nil {
				return err
			}
			actions, err := models.Actions(dir)
			if err != nil {
				return &exitError{exitUsage, err}
			}
			if len(files) == 0 {
				if list, err = coverage.Traces(cmd.Context()); err != nil {
					return undecidedError("%w", err)
				}
			}
			rows := traces.Cover(list, actions)
			if out != "" {
				took, err := modelCoverage(cmd, dir)
				if err != nil {
					return err
				}
				if err := output.Write(out, coverage.Kind, output.Bytes(coverage.Page(rows, took, actions, len(list)))); err != nil {
					return usageError("--out: %w", err)
				}
			}
			missed, err := printCoverage(cmd, rows, len(list))
			if err == nil && missed > 0 && len(files) == 0 {
				err = exitWith(exitViolated)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "also write a Markdown report, including model coverage, to `FILE`")
	addSpecFlag(cmd)
	return cmd
}

func modelCoverage(cmd *cobra.Command, dir string) ([]models.Took, error) {
	tool, err := locateTLC(cmd)
	if err != nil {
		return nil, err
	}
	b := newBar(cmd.ErrOrStderr(), 1, "models")
	defer b.done()
	took, err := coverage.Models(cmd.Context(), tool, dir, b.of)
	if err != nil {
		return nil, undecidedError("%w", err)
	}
	return took, nil
}

// readTraces reads traces of the built-in designs.
func readTraces(cmd *cobra.Command, paths []string) ([]*traces.Trace, error) {
	return readEach(cmd, paths, tracefiles.ReadTrace)
}

// readEach reads trace files. A malformed one is a usage error that names the line.
func readEach[T any](cmd *cobra.Command, paths []string, read func(string) (T, error)) ([]T, error) {
	files, err := findFiles(cmd, paths, tracefiles.Trace)
	if err != nil {
		return nil, err
	}
	var list []T
	for _, name := range files {
		t, err := read(name)
		if err != nil {
			return nil, &exitError{exitUsage, err}
		}
		list = append(list, t)
	}
	return list, nil
}

// printCoverage prints how often the traces contain each action of the specification and each
// situation (a notable combination of events). It returns how many could have occurred but did not.
func printCoverage(cmd *cobra.Command, rows []traces.Shown, count int) (missed int, err error) {
	w := cmd.OutOrStdout()
	t := tabular.Table{Header: []string{"design", "action or situation", "count", "first"}}
	seen := 0
	var unseen []string
	for i := range rows {
		r := &rows[i]
		if r.Missed() {
			missed++
			unseen = append(unseen, fmt.Sprintf("never seen: %s of %s", r.What, r.Design))
		} else if r.Count > 0 {
			seen++
		}
		if jsonWanted(cmd) {
			if err := writeJSON(w, r); err != nil {
				return missed, err
			}
			continue
		}
		first := r.First
		if r.Never != "" && r.Count == 0 {
			first = "not traced: " + r.Never
		} else if r.Held != "" {
			first += "; checked against: " + r.Held
		}
		t.Add(r.Design, r.What, r.Count, first)
	}
	if jsonWanted(cmd) {
		return missed, nil
	}
	if err := t.Write(w); err != nil {
		return missed, err
	}
	for _, text := range unseen {
		if _, err := fmt.Fprintln(w, text); err != nil {
			return missed, err
		}
	}
	_, err = fmt.Fprintf(w, "\n%s: %d seen, %d never seen, %d not traced\n", plural(count, "trace"), seen, missed, len(rows)-seen-missed)
	return missed, err
}
