package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/tracefiles"
	"purgelab/impl/defect"
	"purgelab/linearizability/verdict"
)

func newTraceReplayCmd() *cobra.Command {
	var chosen *choice
	cmd := &cobra.Command{
		Use:   "replay (FILE | DIR)...",
		Short: "Replay behaviours of the specification on the implementation",
		Long: `Drive the implementation through behaviours written by 'purgelab trace behaviours',
including their crashes and the exact unsynced writes that survive them. After every
action, the state of the replica and its disk must equal the specification's state,
field by field. Replay of a file stops at the first difference. In the manual,
docs/verify.md#replay-the-specification states the limits.

A directory stands for the behaviours and test vectors below it, which are recognized
by their content. The replica runs a test vector of version 1 once with process crashes
and once with power losses, and only what clients see is compared. A crash during a
step falls at one of its disk calls, not at each in turn.

Exit codes: 0 the states agree, 1 they differ, 2 undecided, 3 bad usage or a
malformed file.`,
		Example: "  purgelab trace replay out/behaviours/sim-ordered-long-7.ndjson",
		Args:    someOf("FILE"),
		RunE: func(cmd *cobra.Command, paths []string) error {
			defects, err := defect.Parse(chosen.value)
			if err != nil {
				return usageError("--defect: %w", err)
			}
			files, err := findFiles(cmd, paths, tracefiles.Behaviour, tracefiles.Vector)
			if err != nil {
				return err
			}
			b := newBarOf(cmd.ErrOrStderr(), -1, "replay", "behaviours")
			defer b.done()
			begun, all, code := time.Now(), tracefiles.Replayed{}, exitPass
			for _, file := range files {
				one, err := tracefiles.Replay(cmd.Context(), file, defects, b.step)
				if errors.Is(err, context.Canceled) {
					return undecidedError("interrupted after %s of %s", plural(one.Behaviours, "behaviour"), file)
				} else if err != nil {
					return &exitError{exitUsage, err}
				}
				b.clear()
				if err := printReplayed(cmd, one); err != nil {
					return err
				}
				if one.Difference != nil {
					code = exitViolated
				}
				all.Behaviours, all.Actions = all.Behaviours+one.Behaviours, all.Actions+one.Actions
			}
			b.done()
			if took := time.Since(begun).Seconds(); !jsonWanted(cmd) {
				fmt.Fprintf(cmd.OutOrStdout(), "\n%s, %s replayed in %.1f s, %.0f actions/s\n",
					plural(all.Behaviours, "behaviour"), plural(all.Actions, "action"), took, float64(all.Actions)/took)
			}
			return exitWith(code)
		},
	}
	chosen = addDefect(cmd)
	return cmd
}

// printReplayed prints the outcome of replaying one file of TLA+ behaviours on the implementation.
func printReplayed(cmd *cobra.Command, r tracefiles.Replayed) error {
	w := cmd.OutOrStdout()
	if jsonWanted(cmd) {
		v := verdict.Pass
		if r.Difference != nil {
			v = verdict.Fail
		}
		return writeJSON(w, struct {
			tracefiles.Replayed
			Verdict verdict.Verdict `json:"verdict"`
		}{r, v})
	}
	text := fmt.Sprintf("agree: %s, %s", plural(r.Behaviours, "behaviour"), plural(r.Actions, "action"))
	if r.Difference != nil {
		text = r.Difference.Error()
	}
	_, err := fmt.Fprintf(w, "%s: %s\n", r.File, text)
	return err
}
