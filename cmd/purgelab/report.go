package main

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/rundir"
)

// newReportCmd is "purgelab report".
func newReportCmd() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "report RUN-DIR...",
		Short: "Write an HTML report of saved runs",
		Long: `Write one self-contained HTML report from run directories. It shows the verdicts,
the faults that took effect and, for each run, a timeline of clients, replicas and
faults. Verdicts are read from run.json; nothing is checked again.`,
		Example: "  purgelab report out/seven --out seven.html",
		Args:    someOf("RUN-DIR"),
		RunE: func(cmd *cobra.Command, dirs []string) error {
			page, err := rundir.Page(dirs)
			if err != nil {
				return &exitError{exitUsage, err}
			}
			if err := makeFolder("out", filepath.Dir(out)); err != nil {
				return err
			}
			if err := rundir.WritePage(out, page); err != nil {
				return err
			}
			if jsonWanted(cmd) {
				return writeJSON(cmd.OutOrStdout(), map[string]string{"report": out})
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), out)
			return err
		},
	}
	cmd.Flags().StringVar(&out, "out", rundir.ReportFile, "`file` to write")
	return cmd
}
