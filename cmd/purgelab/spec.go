package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"purgelab/internal/tabular"
	"purgelab/spec"
	"purgelab/traces/tlc/models"
)

// newSpecCmd is "purgelab spec": the models of the specification.
func newSpecCmd() *cobra.Command {
	return group(&cobra.Command{
		Use:   "spec",
		Short: "List, model-check, prove or export the TLA+ specification",
	}, newSpecListCmd(), newSpecCheckCmd(locateTLC), newSpecProveCmd(), newSpecExportCmd())
}

func newSpecListCmd() *cobra.Command {
	subject := newChoice("", models.Subjects...)
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the bounded models with their descriptions and expected results",
		Example: "  purgelab spec list\n  purgelab spec list --subject retry",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, list, err := loadSpec(cmd)
			if err != nil {
				return err
			}
			if subject.value != "" {
				list = slices.DeleteFunc(list, func(m models.Model) bool { return !m.About(subject.value) })
			}
			if len(list) == 0 {
				return usageError("--subject %s: the manifest lists no such model; an export of an earlier release has no subjects", subject.value)
			}
			if jsonWanted(cmd) {
				for _, m := range list {
					if err := writeJSON(cmd.OutOrStdout(), m); err != nil {
						return err
					}
				}
				return nil
			}
			t := tabular.Table{Header: []string{"model", "module", "expected", "states", "tier", "description"}}
			for _, m := range list {
				if m.Aliases != "" {
					m.Why += " (also: " + m.Aliases + ")"
				}
				t.Add(m.Name, m.Module, m.Expect, orDash(m.Distinct), m.Tier, m.Why)
			}
			return t.Write(cmd.OutOrStdout())
		},
	}
	addSpecFlag(cmd)
	cmd.Flags().Var(subject, "subject", "list only the models of this subject: "+subject.list())
	completeChoices(cmd, "subject", subject)
	return cmd
}

func newSpecExportCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "export DIR",
		Short: "Copy the built-in specification to a directory, for reading or editing",
		Long: `Copy the built-in specification to DIR: modules, TLC configurations, trace modules and manifest.
Commands that are given --spec DIR then use your edits.

Existing files are never overwritten. If one differs from the built-in copy,
nothing is written and the exit code is 3.`,
		Example: "  purgelab spec export my-spec\n  purgelab spec check agreed-log --spec my-spec",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || args[0] == "" {
				return errors.New("spec export: requires exactly one DIR")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := models.Export(spec.Files, args[0])
			if err != nil {
				return &exitError{exitUsage, err}
			}
			if jsonWanted(cmd) {
				return writeJSON(cmd.OutOrStdout(), map[string]any{"dir": args[0], "written": n})
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "wrote %s to %s; start with README.md\n", plural(n, "file"), args[0])
			return err
		},
	}
}

// jsonWanted reads the flag --json, which every command has.
func jsonWanted(cmd *cobra.Command) bool {
	v, err := cmd.Flags().GetBool("json")
	return err == nil && v
}
