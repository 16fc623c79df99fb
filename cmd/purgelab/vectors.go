package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/shipped"
)

// defaultVectors is the directory that "vectors generate" writes and "vectors run" reads.
const defaultVectors = "vectors"

func newVectorsCmd() *cobra.Command {
	return group(&cobra.Command{
		Use:   "vectors",
		Short: "Generate test vectors, and run them on your own log",
	}, newVectorsGenerateCmd(), newVectorsRunCmd())
}

func newVectorsGenerateCmd() *cobra.Command {
	suite := newChoice("", client.Suites...)
	var out string
	cmd := &cobra.Command{
		Use:   "generate",
		Short: "Write a suite of test vectors",
		Long: `Write each test case of the specification to a compressed ITF file. The suite purge is
for a purge that restarts offsets at 0, and delete-records for one that moves the start
offset. Both are built in. For a specification that you have edited, TLC computes the
cases, which needs Java. The same specification gives the same files.
In the manual, docs/vectors.md is the guide.`,
		Example: "  purgelab vectors generate --suite purge --out vectors",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, name := range client.Suites {
				if suite.value != "" && suite.value != name {
					continue
				}
				if err := generateVectors(cmd, name, out); err != nil {
					return err
				}
			}
			return nil
		},
	}
	cmd.Flags().Var(suite, "suite", "one of "+suite.list()+" (default both)")
	completeChoices(cmd, "suite", suite)
	cmd.Flags().StringVar(&out, "out", defaultVectors, "write the cases into this `directory`")
	addSpecFlag(cmd)
	return cmd
}

// writeSuite writes the shipped suite, unless the specification would generate another.
func writeSuite(cmd *cobra.Command, suite, out string) (vectors.Written, error) {
	spec, err := specDir(cmd)
	if err == nil {
		err = makeDir("out", out)
	}
	if err != nil {
		return vectors.Written{}, err
	}
	if shipped.IsOf(os.DirFS(spec), suite) {
		return shipped.WriteSuite(cmd.Context(), suite, out)
	}
	tool, err := locateTLC(cmd)
	if err != nil {
		return vectors.Written{}, err
	}
	b := newBar(cmd.ErrOrStderr(), -1, suite)
	defer b.done()
	gen := vectors.Generator{Tool: tool, Spec: spec, Progress: b.of}
	if b.b == nil && !jsonWanted(cmd) {
		gen.Progress = printQuarters(cmd.ErrOrStderr(), suite)
	}
	return gen.WriteSuite(cmd.Context(), suite, out)
}

// generateVectors writes a suite, and prints what it covers.
func generateVectors(cmd *cobra.Command, suite, out string) error {
	w, err := writeSuite(cmd, suite, out)
	switch {
	case errors.Is(err, vectors.ErrNoModule):
		return usageError("%w", err)
	case err != nil && interrupted(cmd.Context(), err):
		return undecidedError("interrupted")
	case err != nil:
		return err
	case jsonWanted(cmd):
		return writeJSON(cmd.OutOrStdout(), w)
	}
	var text strings.Builder
	text.WriteString("count  situation\n")
	for _, s := range w.Situations {
		fmt.Fprintf(&text, "%5d  %s\n", s.Count, s.Name)
	}
	fmt.Fprintf(&text, "\n%s  %s, %s, at most %d in a case\n", w.Files, plural(w.Cases, "case"), plural(w.Steps, "step"), w.Longest)
	fmt.Fprintf(&text, "covered: all %s, all %s of consecutive ones, and %s after each situation\n",
		plural(len(w.Situations), "situation"), plural(w.Pairs, "pair"), plural(w.Endings, "ending"))
	text.WriteString("not covered: concurrent requests, several consumers or partitions\n")
	fmt.Fprintf(&text, "the files take %.1f MB, and the quick run has %s\n", float64(w.Bytes)/1e6, plural(w.Quick, "case"))
	_, err = fmt.Fprint(cmd.OutOrStdout(), text.String())
	return err
}

// printQuarters returns a function that prints a line for each quarter of the work, where no bar is drawn.
func printQuarters(w io.Writer, what string) func(done, total int) {
	return func(done, total int) {
		if quarter := 4 * done / total; quarter > 4*(done-1)/total {
			fmt.Fprintf(w, "%s: %d%%\n", what, 25*quarter)
		}
	}
}
