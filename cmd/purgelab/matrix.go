package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"purgelab/internal/batch"
	"purgelab/internal/cmdline"
	"purgelab/internal/tabular"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/guarantee"
	"purgelab/linearizability/verdict"
)

// modelTimeout limits each TLC process; most take seconds.
const modelTimeout = 10 * time.Minute

func newMatrixCmd() *cobra.Command {
	var o guarantee.Options
	var out string
	var fresh, embedded bool
	var only partOfMatrix
	cmd := &cobra.Command{
		Use:   "matrix",
		Short: "Compute which properties each design keeps under each class of faults",
		Long: `Compute the guarantee matrix: whether each property holds for each design, variant
and durability policy under each class of faults. TLC checks models and the simulator
makes runs. The command fails if one finds a violation where the other finds none.
--embedded computes nothing, and shows the matrix that is built into the program.

--out NAME.md writes the full matrix, its data to NAME.json, and the fault plans that
it cites to NAME-plans/. The exception is ` + guarantee.Document + ` in a checkout: there
the command updates only the table of expected violations, and the data that the next
build embeds.

Repeat an interrupted command to resume it. TLC results stay in the --state directory
and are reused while the specification is unchanged. --design and --class repeat only
some of the runs, and take the others from the embedded matrix.

Exit codes: 0 TLC and the simulator agree, 1 they disagree, 2 undecided, 3 bad usage.`,
		Example: "  purgelab matrix --embedded --out out/matrix.md\n  purgelab matrix --out out/matrix.md\n  purgelab matrix --design reset-record --class topic-crash,second-crash",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.Runs < 1 {
				return usageError("--runs %d: must be at least 1", o.Runs)
			}
			for _, name := range []string{"runs", "jobs", "state", "fresh", "design", "class", "spec"} {
				if embedded && cmd.Flags().Changed(name) {
					return usageError("--%s: cannot be used with --embedded, which computes nothing", name)
				}
			}
			if err := only.choose(&o, cmd.Flags().Changed("runs")); err != nil {
				return err
			}
			output, err := prepareMatrixOutput(out)
			if err != nil {
				return err
			}
			if embedded {
				m := guarantee.Known()
				if err := output.write(m, cmdline.New("matrix").Flags("--embedded").Flag("out", out).String()); err != nil {
					return err
				}
				return reportMatrix(cmd, m, m.Summary(), output)
			}
			return computeMatrix(cmd, o, fresh, output)
		},
	}
	f := cmd.Flags()
	f.StringVar(&out, "out", "", "write the matrix to this Markdown `FILE`")
	f.BoolVar(&embedded, "embedded", false, "show the matrix that is built into the program instead of computing it")
	f.IntVar(&o.Runs, "runs", guarantee.DefaultRuns, "runs per configuration and fault class")
	f.IntVar(&o.Jobs, "jobs", 0, "parallel jobs (default: one per core)")
	f.StringVar(&o.State, "state", filepath.Join("out", "matrix"), "`DIR` for intermediate results")
	f.BoolVar(&fresh, "fresh", false, "discard the runs of an interrupted computation")
	f.StringSliceVar(&only.designs, "design", nil, "repeat only the runs of these designs")
	f.StringSliceVar(&only.classes, "class", nil, "repeat only the runs of these fault classes")
	markNotReplayed(f, "out", "jobs", "state", "fresh")
	addSpecFlag(cmd)
	completeList(cmd, "design", designNames())
	completeList(cmd, "class", matrixClasses())
	return cmd
}

// computeMatrix computes, writes and reports the guarantee matrix. Without TLC it makes only the
// simulated runs, and the verdict is undecided at best.
func computeMatrix(cmd *cobra.Command, o guarantee.Options, fresh bool, output matrixOutput) error {
	if err := makeDir("state", o.State); err != nil {
		return err
	}
	if fresh {
		if err := guarantee.Clear(o.State); err != nil {
			return err
		}
	}
	log := cmd.ErrOrStderr()
	dir, err := specDir(cmd)
	if err != nil {
		return err
	}
	tool, missing := locateTLC(cmd)
	switch {
	case missing == nil:
		o.Models = guarantee.NewModels(tool, guarantee.ModelOptions{Dir: dir, Timeout: modelTimeout, Keep: o.State}).Ask
	case codeOf(missing) == exitUsage, output.manual != "": // the embedded matrix must include the models
		return missing
	default:
		fmt.Fprintln(log, "purgelab: skipping the models:", missing)
	}
	if o.Weaknesses, err = guarantee.Weaknesses(); err != nil {
		return &exitError{exitUsage, err}
	}
	o.Build = batch.Build()
	manyRuns()
	b := newBar(log, 1, "matrix")
	o.Progress = func(done, all int) { b.of(done, all) }
	o.Resumed = func(done, all int) {
		fmt.Fprintf(log, "purgelab: resuming: %d of %d parts are already done\n", done, all)
	}
	m, err := guarantee.Make(cmd.Context(), o)
	b.done()
	switch {
	case err == nil:
	case interrupted(cmd.Context(), err):
		return undecidedError("interrupted; repeat the command to resume")
	case errors.Is(err, guarantee.ErrOther):
		return &exitError{exitUsage, err}
	default:
		return &exitError{exitViolated, err}
	}
	if err := output.write(m, replayLine(cmd).Flag("out", filepath.ToSlash(output.page)).String()); err != nil {
		return err
	}
	if err := guarantee.Clear(o.State); err != nil {
		return err
	}
	sum := m.Summary()
	if missing != nil {
		sum.Verdict = verdict.Worst(sum.Verdict, verdict.Undecided)
	}
	return reportMatrix(cmd, m, sum, output)
}

// partOfMatrix selects the designs and fault classes for which the guarantee matrix is recomputed.
// If both lists are nil, the whole matrix is.
type partOfMatrix struct{ designs, classes []string }

func designNames() []string {
	var out []string
	for _, s := range guarantee.Subjects {
		if !slices.Contains(out, s.Design) {
			out = append(out, s.Design)
		}
	}
	return out
}

// choose sets up o to recompute only part of the guarantee matrix: the designs and fault classes
// selected on the command line. Results for the rest are copied from the matrix embedded in the
// binary. Both parts must use the same number of runs, so a different --runs is an error.
func (p *partOfMatrix) choose(o *guarantee.Options, runsGiven bool) error {
	if p.designs == nil && p.classes == nil {
		return nil
	}
	for _, d := range p.designs {
		if !slices.Contains(designNames(), d) {
			return usageError("--design %s: must be one of %s", d, strings.Join(designNames(), ", "))
		}
	}
	for _, c := range p.classes {
		// A violation without faults counts under every class, so the class none cannot
		// be repeated alone.
		if !slices.Contains(faults.Matrix[1:], faults.Class(c)) {
			return usageError("--class %s: must be one of %s", c, strings.Join(matrixClasses(), ", "))
		}
		o.Classes = append(o.Classes, faults.Class(c))
	}
	for _, s := range guarantee.Subjects {
		if p.designs == nil || slices.Contains(p.designs, s.Design) {
			o.Subjects = append(o.Subjects, s)
		}
	}
	o.Base = guarantee.Known()
	if runsGiven && o.Runs != o.Base.Runs {
		return usageError("--runs %d: with --design or --class it must be %d, as in the embedded matrix", o.Runs, o.Base.Runs)
	}
	o.Runs = o.Base.Runs
	return nil
}

// reportMatrix prints the guarantee matrix and returns the exit status of its verdict.
func reportMatrix(cmd *cobra.Command, m *guarantee.Matrix, sum guarantee.Summary, output matrixOutput) (err error) {
	if jsonWanted(cmd) {
		err = matrixJSON(cmd.OutOrStdout(), m, sum)
	} else {
		err = printMatrix(cmd.OutOrStdout(), m, sum, output)
	}
	if err != nil {
		return err
	}
	return exitAfterParts(cmd.Context(), sum.Verdict.ExitCode())
}

// printMatrix prints how many properties each configuration violates under each class of faults.
func printMatrix(w io.Writer, m *guarantee.Matrix, s guarantee.Summary, output matrixOutput) error {
	var b bytes.Buffer
	t := tabular.Table{Header: []string{"properties violated by"}}
	row := map[guarantee.Subject][]any{}
	var order []guarantee.Subject
	for _, block := range m.Blocks {
		if row[block.Subject] == nil {
			order = append(order, block.Subject)
			row[block.Subject] = []any{block.Name()}
		}
		n := 0
		for _, p := range block.Properties() {
			if c := m.Cell(block, p); c.Violated() {
				n++
			}
		}
		cell := fmt.Sprint(n)
		if guarantee.Unasked(block.Subject, block.Class) != "" {
			cell = "-"
		}
		row[block.Subject] = append(row[block.Subject], cell)
	}
	for _, c := range faults.Matrix {
		t.Header = append(t.Header, string(c))
	}
	for _, s := range order {
		t.Add(row[s]...)
	}
	if err := t.Write(&b); err != nil {
		return err
	}
	for _, p := range m.Problems() {
		fmt.Fprintf(&b, "\n%s: %s\n", p.Verdict, &p)
	}
	fmt.Fprintf(&b, "\n%s in %d runs: %d violated, %d compared with a model, %d disagree, %d undecided\n", plural(s.Cells, "cell"), s.Runs, s.Violated, s.Compared, s.Disagree, s.Undecided)
	if output.page != "" {
		fmt.Fprintf(&b, "written to %s and %s\n", output.page, output.data)
	}
	fmt.Fprintf(&b, "verdict %s\n", s.Verdict)
	_, err := w.Write(b.Bytes())
	return err
}

// matrixJSON prints as JSON lines each cell of the guarantee matrix, each problem found in the
// matrix, and the summary.
func matrixJSON(w io.Writer, m *guarantee.Matrix, sum guarantee.Summary) error {
	for _, c := range m.Cells() {
		if err := writeJSON(w, c); err != nil {
			return err
		}
	}
	for _, p := range m.Problems() {
		if err := writeJSON(w, p); err != nil {
			return err
		}
	}
	return writeJSON(w, sum)
}
