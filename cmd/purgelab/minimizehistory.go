package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/internal/batch"
	"purgelab/internal/output"
	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/minimize"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
)

// history minimizes a recorded history.
func (f *minimizeFlags) history(cmd *cobra.Command, name string) error {
	if f.scenario != "" {
		return usageError("--scenario %s: requires a run directory, but %s is a history", f.scenario, name)
	}
	out := f.out
	if out == "" {
		stem, _, _ := strings.Cut(filepath.Base(name), ".")
		out = filepath.Join(filepath.Dir(name), stem+"-min.jsonl")
	}
	tried := out + ".tried"
	if fileExists(out) && !fileExists(tried) && !f.force {
		return usageError("--out %s: already exists; use another name or --force", out)
	}
	if err := cmp.Or(prepareOutput("out", out, output.Unedited), prepareOutput("out", tried, batch.Kind)); err != nil {
		return err
	}
	recorded, c, err := f.read(cmd, []string{name})
	if err != nil {
		return err
	}
	h, write := minimize.RecordOf(c, recorded)
	h.Name = fmt.Sprintf("%s by %s", name, f.semantics)
	if recorded.Declared != nil || len(f.allow) > 0 {
		h.Name = fmt.Sprintf("%s by %s", name, c.Describe())
	}
	if f.force {
		if err := output.Remove(tried, batch.Kind); err != nil {
			return err
		}
	}
	b := newBarOf(cmd.ErrOrStderr(), -1, "minimize", "checks")
	manyRuns()
	r, err := minimize.History(cmd.Context(), h, minimize.HistoryOptions{
		Jobs: f.jobs, State: tried,
		Progress: func(p minimize.Progress) {
			b.say(fmt.Sprintf("minimize: %d of %d operations", p.Ops, p.FromOps))
			b.set(p.Runs)
		},
	})
	b.done()
	var e *minimize.NotWrongError
	switch {
	case errors.As(err, &e) && e.Result.Verdict == verdict.Undecided, err != nil && cmd.Context().Err() != nil:
		return undecidedError("%s: %w", name, err)
	case err != nil:
		return &exitError{exitUsage, fmt.Errorf("%s: %w", name, err)}
	}
	kind := output.Claimed
	if r.Ended != nil { // the command that resumes will replace the file without --force
		kind = output.Unedited
	}
	if err := output.Write(out, kind, func(w io.Writer) error { return write(w, r) }); err != nil {
		return err
	}
	// Check the minimized history to completion, even after an interrupt.
	if r.Result, err = again(context.WithoutCancel(cmd.Context()), c, out); err != nil {
		return err
	}
	if r.Ended == nil {
		if err := output.Remove(tried, batch.Kind); err != nil {
			return err
		}
	}
	if err := printHistory(cmd, r, out); err != nil {
		return err
	}
	if r.Ended != nil {
		return undecidedBecause(undecided.Interrupted, "interrupted")
	}
	return nil
}

// again re-checks the minimized history after it was written to the named file, to confirm that it
// still fails and to get the violation's line numbers in that file.
func again(ctx context.Context, c *contract.Contract, name string) (check.Result, error) {
	h, err := contract.Load(foreign.Purgelab, name)
	if err != nil {
		return check.Result{}, err
	}
	rep, err := c.Judge(ctx, h, contract.Options{})
	switch {
	case err != nil:
		return check.Result{}, err
	case rep.Total.Verdict != verdict.Fail || len(rep.Partitions) == 0:
		return check.Result{}, undecidedError("%s: the minimized history should fail, but its verdict is %s", name, rep.Total)
	}
	return rep.Partitions[0], nil
}

func printHistory(cmd *cobra.Command, r *minimize.HistoryResult, out string) error {
	w := cmd.OutOrStdout()
	if jsonWanted(cmd) {
		return writeJSON(w, struct {
			FromOps  int          `json:"fromOps"`
			Ops      int          `json:"ops"`
			Checks   int          `json:"checks"`
			File     string       `json:"file"`
			Complete bool         `json:"complete"`
			Result   check.Result `json:"result"`
		}{r.Before, len(r.Ops), r.Runs, out, r.Ended == nil, r.Result})
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, "violation %s\n", strings.ReplaceAll(r.Result.Reason, "\n", "\n          "))
	if err := printShown(&b, strings.Repeat(" ", 10), r.Result.Shown); err != nil {
		return err
	}
	fmt.Fprintf(&b, "from      %s\nto        %s, in %s\n", plural(r.Before, "operation"), plural(len(r.Ops), "operation"), plural(r.Runs, "check"))
	fmt.Fprintf(&b, "file      %s\n", out)
	var see entries
	see.addClass(string(r.Result.Class))
	see.printLines(&b, "")
	if r.Ended != nil {
		fmt.Fprintf(&b, "verdict   %s: interrupted; repeat the command to shrink it further\n", verdict.Undecided)
	}
	_, err := w.Write(b.Bytes())
	return err
}
