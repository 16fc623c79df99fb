package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"purgelab/linearizability/selfcheck/teeth"
	"purgelab/linearizability/verdict"
)

// wrongHistories is how many failing histories "purgelab teeth --reasons" examines for each known
// bug, to test that the checker names the right kind of violation.
const wrongHistories = 10

// teethReasons implements "purgelab teeth --reasons". It switches on each known bug, checks that the
// history checker names the expected kind of violation, and writes the results to file as a table.
func teethReasons(cmd *cobra.Command, o teeth.Options, file string) error {
	if err := reasonsFile.prepare("reasons", file); err != nil {
		return err
	}
	b := newBar(cmd.ErrOrStderr(), 1, "reasons")
	manyRuns()
	list, err := teeth.ReasonsOf(cmd.Context(), o.Teeth, o.Runs, wrongHistories, o.Jobs, func(done, all int) { b.of(done, all) })
	b.done()
	if err != nil {
		return undecidedError("%w", err)
	}
	if err := reasonsFile.write(file, func(string) string { return teeth.ReasonTable(list) }); err != nil {
		return err
	}
	v := verdict.Pass
	for i := range list {
		x := &list[i]
		v = verdict.Worst(v, x.Verdict())
		switch {
		case jsonWanted(cmd):
			err = writeJSON(cmd.OutOrStdout(), x)
		case x.Wrong != "":
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s: expected one of the classes %q, but the checker reported: %s\n", x.Defect, x.Right, x.Wrong)
		case x.Verdict() != verdict.Pass:
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s: no classified violation in %s\n", x.Defect, plural(x.Runs, "run"))
		}
		if err != nil {
			return err
		}
	}
	if !jsonWanted(cmd) {
		fmt.Fprintf(cmd.OutOrStdout(), "verdict %s: %s\n", v, plural(len(list), "defect"))
	}
	return exitAfterParts(cmd.Context(), v.ExitCode())
}
