package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/version"
)

func init() { cobra.EnableCommandSorting = false }

// execute runs one command line and returns its exit code.
func execute(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	stdout, stderr = &escapingWriter{raw: stdout}, &escapingWriter{raw: stderr}
	root := newRootCmd()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	ran, release := false, func() {}
	root.PersistentPreRunE = func(cmd *cobra.Command, args []string) error {
		ran, release = true, guardFiles(cmd, args)
		return checkFlags(cmd)
	}
	cmd, err := root.ExecuteContextC(ctx)
	release()
	if err != nil && !ran {
		// cobra refused the command line itself.
		err = &exitError{exitUsage, err}
	}
	var e *exitError
	if err != nil && (!errors.As(err, &e) || e.err != nil) {
		hint := ""
		if codeOf(err) == exitUsage {
			hint = suggestValues(cmd)
		}
		fmt.Fprintf(stderr, "purgelab: %v%s\n", err, hint)
		if name := entryOf(ctx, err); name != "" {
			fmt.Fprintln(stderr, helpPointer(name))
		}
	}
	return codeOf(err)
}

// helpWidth is the column at which the descriptions of flags wrap.
const helpWidth = 100

func newRootCmd() *cobra.Command {
	var showVersion, asJSON bool
	logLevel := newChoice("warn", "trace", "debug", "info", "warn", "error", "off")
	root := &cobra.Command{
		Use:   "purgelab",
		Short: "Check that purging a partition of a replicated log is correct",
		Long: `purgelab finds bugs in the way a log broker deletes messages. Begin with what you want to test:

` + firstCommandsHelp() + `
Each command tests a built-in subject. In the manual, docs/tutorial.md follows one bug, and
docs/troubleshooting.md explains errors and summaries.

Exit codes: 0 pass, 1 a property is violated, 2 undecided, 3 bad usage.`,
		Example: `  purgelab spec check --tier demo
  purgelab sweep --seeds 1..100
  purgelab trace generate --explore --seed 381 --out out/traces
  purgelab probe kafka --exhaustive --node-command 'my-broker --listen {addr} --data {data}'
  purgelab vectors run --smoke -- ./my-adapter`,
		Args:          rejectUnknownCommand,
		SilenceErrors: true,
		SilenceUsage:  true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if showVersion {
				return printVersion(cmd)
			}
			return cmd.Help()
		},
	}
	root.Flags().BoolVar(&showVersion, "version", false, "print the version, the revision and the Go and TLC versions")
	root.PersistentFlags().BoolVar(&asJSON, "json", false, "print results as JSON, one object per line")
	root.PersistentFlags().Var(logLevel, "log-level", "one of "+logLevel.list())
	markNotReplayed(root.PersistentFlags(), "json", "log-level")
	completeChoices(root, "log-level", logLevel)
	addGroup(root, "design", "Check a purge design:", newSpecCmd(), newSweepCmd(), newTraceCmd(), newDemoCmd())
	addGroup(root, "broker", "Test your own broker:", newProbeCmd(), newVectorsCmd(), newRecordCmd(), newCheckCmd(), newAdapterCmd())
	addGroup(root, "runs", "Work with runs:", newRunCmd(), newScenarioCmd(), newMinimizeCmd(), newReportCmd(), newWorkerCmd())
	addGroup(root, "self-check", "Self-checks of purgelab:", newTeethCmd(), newDefectsCmd(), newPoliciesCmd(), newMatrixCmd())
	addGroup(root, "setup", "Setup and help:", newToolsCmd(), newVersionCmd())
	addForce(root)
	root.SetHelpCommand(newHelpCmd())
	root.SetHelpCommandGroupID("setup")
	root.SetCompletionCommandGroupID("setup")
	exemplifyCompletion(root)
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages ", " | usages "))
	root.SetFlagErrorFunc(explainFlagError)
	return root
}

// addGroup adds commands that help lists under one title, in the given order.
func addGroup(root *cobra.Command, id, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: id, Title: title})
	for _, c := range commands {
		c.GroupID = id
	}
	root.AddCommand(commands...)
}

// exemplifyCompletion adds examples to cobra's completion command.
func exemplifyCompletion(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		if c.Name() == "completion" {
			c.Example = "  source <(purgelab completion bash)\n  purgelab completion zsh >~/.zfunc/_purgelab\n  purgelab completion fish | source"
		}
	}
}

func newVersionCmd() *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version, the revision and the Go and TLC versions",
		Example: "  purgelab version",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return printVersion(cmd) },
	}
}

// build is the output of the version command and of --version.
type build struct {
	Revision string `json:"revision"`
	Modified bool   `json:"modified"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
	TLC      string `json:"tlc"`
	Version  string `json:"version"`
}

func thisBuild() build {
	b := build{Version: version.Number, Revision: "unknown", Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}

func printVersion(cmd *cobra.Command) error {
	b := thisBuild()
	b.TLC = tlcVersion(cmd.Context())
	if jsonWanted(cmd) {
		return writeJSON(cmd.OutOrStdout(), b)
	}
	changed := ""
	if b.Modified {
		changed = " (modified)"
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "purgelab %s, revision %s%s\n%s %s\n%s\n", b.Version, b.Revision, changed, b.Go, b.Platform, b.TLC)
	return err
}
