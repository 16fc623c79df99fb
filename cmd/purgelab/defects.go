package main

import (
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"purgelab/impl/defect"
)

func newDefectsCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "defects",
		Short: "List the bugs that --defect can switch on",
		Long: `List the defects: known bugs that can be switched on in the replica, one at a
time, to confirm that the checks detect them. Pass a name to the --defect flag of
run, sweep, trace generate or trace replay.

Many defects need particular settings to have an effect. For example, those of the
reset-record design need --design reset-record, and those of state transfer need
--compact-ops. A run or sweep that misses its defect prints a command that shows it.`,
		Example: "  purgelab defects\n  purgelab defects --json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if jsonWanted(cmd) {
				return defectsJSON(cmd.OutOrStdout())
			}
			return printDefects(cmd.OutOrStdout())
		},
	}
}

func defectsJSON(w io.Writer) error {
	for _, g := range defect.Catalog() {
		for _, d := range g.Defects {
			line := map[string]string{"name": d.Name, "group": g.Title, "description": d.Description}
			if err := writeJSON(w, line); err != nil {
				return err
			}
		}
	}
	return nil
}

func printDefects(w io.Writer) error {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for i, g := range defect.Catalog() {
		if i > 0 {
			fmt.Fprintln(tw)
		}
		fmt.Fprintf(tw, "%s:\n", g.Title)
		for _, d := range g.Defects {
			fmt.Fprintf(tw, "  %s\t%s\n", d.Name, d.Description)
		}
	}
	return tw.Flush()
}

// addDefect gives a command the flag --defect. The empty name selects no defect.
func addDefect(cmd *cobra.Command) *choice {
	c := newChoice("", defect.Names()...)
	c.other = func(name string) bool { // also accept a defect's former name, and the empty name
		_, err := defect.Parse(name)
		return err == nil
	}
	c.listedBy = "purgelab defects"
	cmd.Flags().Var(c, "defect", "switch on a known bug; 'purgelab defects' lists the names")
	completeChoices(cmd, "defect", c)
	return c
}
