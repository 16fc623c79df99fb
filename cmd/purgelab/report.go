package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/rundir"
	"purgelab/linearizability/probe"
	"purgelab/linearizability/report"
)

func newReportCmd() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "report RUN-DIR...",
		Short: "Write an HTML report of saved runs or a search",
		Long: `Write one self-contained HTML report from run directories. It opens at the first
violation, with a timeline of clients, replicas and faults and a stepper through the
replicas' states. Verdicts are read from run.json; nothing is checked again. In the
manual, docs/checking.md#the-failure-page describes the page.

For the directory of a probe's search, write the page of its probes.json, by default
into that directory.`,
		Example: "  purgelab report out/seven --out seven.html",
		Args:    someOf("RUN-DIR"),
		RunE: func(cmd *cobra.Command, dirs []string) error {
			var page report.Page
			var err error
			switch {
			case !slices.ContainsFunc(dirs, holdsSearch):
				page, err = rundir.Page(dirs)
			case len(dirs) > 1:
				err = errors.New("the directory of a search must be the only argument")
			default:
				if !cmd.Flags().Changed("out") {
					out = filepath.Join(dirs[0], probe.ReportFile)
				}
				page, err = probe.SearchPage(dirs[0], filepath.Dir(out))
			}
			if err != nil {
				return &exitError{exitUsage, err}
			}
			if err := prepareOutput("out", out, report.Kind); err != nil {
				return err
			}
			if err := rundir.WritePage(out, page); errors.As(err, &rundir.ReadError{}) {
				return &exitError{exitUsage, err}
			} else if err != nil {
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

func holdsSearch(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, probe.SweepFile))
	return err == nil
}

// writeHTML writes the page that --html asks for.
func writeHTML(cmd *cobra.Command, file string, page report.Page) error {
	fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: writing the timeline to %s\n", file)
	return rundir.WritePage(file, page)
}
