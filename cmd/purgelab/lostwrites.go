package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"purgelab/linearizability/run"
	"purgelab/linearizability/run/lostwrite"
)

// findLostWrites returns the dropped writes that a failed run needs, or nil. A search that does not finish is only a
// warning, because the verdict does not depend on it.
func findLostWrites(cmd *cobra.Command, s run.Settings, rec *run.Record) *lostwrite.Report {
	lost, err := run.FindLostWrites(cmd.Context(), s, rec)
	if err != nil && !interrupted(cmd.Context(), err) {
		fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: seed %d: %v\n", s.Seed, err)
	}
	return lost
}

// printLostWrites prints nothing if lost is nil.
func printLostWrites(w io.Writer, indent string, lost *lostwrite.Report) {
	if lost == nil {
		return
	}
	for _, l := range lost.Lines() {
		fmt.Fprintf(w, "%s%-9s %s\n", indent, l.Name, l.Text)
		for _, place := range l.Places {
			fmt.Fprintf(w, "%s%-9s   %s\n", indent, "", place)
		}
	}
}
