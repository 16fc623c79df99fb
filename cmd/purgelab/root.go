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
	ran := false
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		ran = true
		return checkFlags(cmd)
	}
	err := root.ExecuteContext(ctx)
	if err != nil && !ran {
		// cobra refused the command line itself.
		err = &exitError{exitUsage, err}
	}
	var e *exitError
	if err != nil && (!errors.As(err, &e) || e.err != nil) {
		fmt.Fprintln(stderr, "purgelab:", err)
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
		Long: `purgelab checks that purging a message broker's partition is correct. It
model-checks a TLA+ specification with TLC, runs replicas under injected faults and
checks their client histories for linearizability, and validates traces of those
runs against the specification. It also checks histories recorded from real brokers.
In the manual, start with docs/tutorial.md.

Exit codes: 0 pass, 1 a property is violated, 2 undecided, 3 bad usage.`,
		Example: `  purgelab demo
  purgelab run --seed 7 --replicas 3 --faults all --out out/seven
  purgelab check history.jsonl --semantics kafka
  purgelab spec check --tier demo`,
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
	addGroup(root, "everyday", "Everyday commands:",
		newDemoCmd(),
		newCheckCmd(),
		newProbeCmd(),
		newRunCmd(),
		newSweepCmd(),
		newWorkerCmd(),
		newMinimizeCmd(),
		newReportCmd(),
		newScenarioCmd(),
		newSpecCmd(),
		newTraceCmd(),
		newVectorsCmd(),
	)
	addGroup(root, "self-check", "Self-checks of purgelab:", newTeethCmd(), newDefectsCmd(), newPoliciesCmd(), newMatrixCmd())
	addGroup(root, "setup", "Setup and help:", newToolsCmd(), newAdapterCmd(), newVersionCmd())
	root.SetHelpCommandGroupID("setup")
	root.SetCompletionCommandGroupID("setup")
	exemplifyCompletion(root)
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages ", fmt.Sprintf(".FlagUsagesWrapped %d ", helpWidth)))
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
