package main

import (
	"github.com/spf13/cobra"

	"purgelab/cmd/internal/defects"
	"purgelab/impl/defect"
)

// newDefectsCmd is "purgelab defects".
func newDefectsCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "defects",
		Short: "List the bugs that --defect can switch on",
		Long: `List the defects: known bugs that can be switched on in the replica, one at a
time, to confirm that the checks detect them. Pass a name to the --defect flag of
run, sweep, trace generate or trace replay.

Many defects need particular settings to have an effect. For example, the area
reset-record needs --design reset-record, and state transfer needs --compact-ops.
'purgelab teeth NAME' chooses suitable settings.`,
		Example: "  purgelab defects\n  purgelab defects --json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if jsonWanted(cmd) {
				for _, d := range defects.All() {
					if err := writeJSON(cmd.OutOrStdout(), d); err != nil {
						return err
					}
				}
				return nil
			}
			t := table{header: []string{"defect", "area", "description"}}
			for _, d := range defects.All() {
				t.add(d.Name, d.Area, d.Description)
			}
			return t.write(cmd.OutOrStdout())
		},
	}
}

// addDefect gives a command the flag --defect. The empty name selects no defect.
func addDefect(cmd *cobra.Command) *choice {
	c := newChoice("", defect.Names()...)
	c.other = func(name string) bool { return name == "" }
	c.listedBy = "purgelab defects"
	cmd.Flags().Var(c, "defect", "switch on a known bug; 'purgelab defects' lists the names")
	completeChoices(cmd, "defect", c)
	return c
}
