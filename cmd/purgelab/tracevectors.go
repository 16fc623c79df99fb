package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/tracefiles"
	"purgelab/traces/vectors"
)

// writeVectors is "purgelab trace behaviours --vectors".
func writeVectors(cmd *cobra.Command, suite, out string) error {
	if suite != vectors.PurgeSuite && suite != vectors.DeleteRecordsSuite {
		return usageError("--vectors %q: must be %s or %s", suite, vectors.PurgeSuite, vectors.DeleteRecordsSuite)
	}
	for _, name := range []string{"model", "count", "steps", "seed", "cover", "counterexample"} {
		if cmd.Flags().Changed(name) {
			return usageError("--vectors cannot be combined with --%s", name)
		}
	}
	if out == "" {
		return usageError("--out is required")
	}
	spec, err := specDir(cmd)
	if err != nil {
		return err
	}
	tool, err := locateTLC(cmd)
	if err != nil {
		return err
	}
	if err := makeDir("out", out); err != nil {
		return err
	}
	w, err := tracefiles.WriteVectors(cmd.Context(), tool, spec, suite, out)
	switch {
	case errors.Is(err, vectors.ErrNoModule):
		return usageError("%w", err)
	case err != nil && interrupted(cmd.Context(), err):
		return undecidedError("interrupted")
	case err != nil:
		return outError(err)
	case jsonWanted(cmd):
		return writeJSON(cmd.OutOrStdout(), w)
	}
	var b strings.Builder
	b.WriteString("count  situation\n")
	for _, s := range w.Situations {
		fmt.Fprintf(&b, "%5d  %s\n", s.Count, s.Name)
	}
	fmt.Fprintf(&b, "\n%s  %s, %s, at most %d in a case\n", w.Files, plural(w.Cases, "case"), plural(w.Steps, "step"), w.Longest)
	fmt.Fprintf(&b, "covered: all %s, all %s of consecutive ones, and %s after each situation\n",
		plural(len(w.Situations), "situation"), plural(w.Pairs, "pair"), plural(w.Endings, "ending"))
	b.WriteString("not covered: concurrent requests, I/O errors, several consumers or partitions, deleted topics\n")
	_, err = fmt.Fprint(cmd.OutOrStdout(), b.String())
	return err
}
