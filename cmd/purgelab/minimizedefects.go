package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/linearizability/minimize"
	"purgelab/linearizability/run"
	"purgelab/linearizability/selfcheck/teeth"
)

// knownBug lets the minimizer search for a failing run with the settings of the self-check.
func knownBug(t teeth.Tooth) minimize.KnownBug {
	firstRun := func(ctx context.Context) (*run.Result, string, error) { return t.Shown(ctx, teeth.DefaultRuns) }
	return minimize.KnownBug{Name: t.Name, Design: t.Design, FirstRun: firstRun}
}

// table implements "minimize --defects". It minimizes one failing run for each named defect (a
// known bug that can be switched on), or for every defect that random runs detect. It updates the
// output table after each defect, and saves interrupted searches in a directory beside it.
func (f *minimizeFlags) table(cmd *cobra.Command, names []string) error {
	list, err := teeth.Select(teeth.Table, names)
	if err != nil {
		return &exitError{exitUsage, err}
	}
	list = slices.DeleteFunc(slices.Clone(list), func(t teeth.Tooth) bool { return !t.ByRuns() })
	dir := strings.TrimSuffix(f.defects, filepath.Ext(f.defects))
	if dir == f.defects {
		return usageError("--defects %s: needs an extension such as .md, because the runs are saved in a directory named without it", f.defects)
	}
	if err := minimizeFile.prepare("defects", f.defects); err != nil {
		return err
	}
	state := dir + ".tried"
	if f.force {
		if err := minimize.ClearRows(state); err != nil {
			return err
		}
	}
	made, err := minimize.OpenRows(state)
	if err != nil {
		return &exitError{exitUsage, err}
	}
	left := slices.DeleteFunc(slices.Clone(list), func(t teeth.Tooth) bool { return made.Has(t.Name) })
	if n := len(list) - len(left); n > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: resuming: %d of %s are already minimized\n", n, plural(len(list), "defect"))
	}
	b := newBar(cmd.ErrOrStderr(), len(list), "minimize")
	manyRuns()
	var rows []minimize.Row
	for _, t := range list {
		row := minimize.Defect(cmd.Context(), knownBug(t), f.jobs, dir, made)
		if row.Interrupted {
			b.done()
			return undecidedError("interrupted at %s: %d of %s minimized; repeat the command to resume", t.Name, len(rows), plural(len(list), "defect"))
		}
		rows = append(rows, row)
		if err := minimizeFile.write(f.defects, func(old string) string {
			return minimize.Markdown(minimize.Merge(minimize.Read(old), []minimize.Row{row}))
		}); err != nil {
			return err
		}
		b.clear()
		if jsonWanted(cmd) {
			err = writeJSON(cmd.OutOrStdout(), row)
		} else {
			_, err = fmt.Fprintln(cmd.OutOrStdout(), row.String())
		}
		if err != nil {
			return err
		}
		b.step()
	}
	b.done()
	if err := made.Done(); err != nil {
		return err
	}
	return exitAfterParts(cmd.Context(), minimize.Verdict(rows).ExitCode())
}
