package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"purgelab/model/undecided"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
	"purgelab/traces/tlc/proof"
)

// newToolsCmd is "purgelab tools". make runs it before the long targets, so that a
// missing tool is reported at once.
func newToolsCmd() *cobra.Command {
	var withZ3 bool
	cmd := &cobra.Command{
		Use:   "tools",
		Short: "Locate Java, TLC and Z3, downloading TLC and Z3 if necessary",
		Long: `Locate Java (25 or newer) and the TLC model checker, and print which are used.

TLC is the first of:
  1. the jar that TLA2TOOLS_JAR names
  2. the jar in .tools/ of the enclosing checkout
  3. the jar in the cache directory, which Maven downloads on first use

The cache directory is $PURGELAB_CACHE, or "purgelab" in the user's cache
directory (~/.cache on Linux, ~/Library/Caches on macOS). The jar's checksum is
verified; set TLA2TOOLS_SHA256 to accept another build in TLA2TOOLS_JAR.

With --z3 it also locates the Z3 solver, which 'spec prove' and 'demo' need. That
is the z3 in PATH, else a pinned release in the same directories as TLC. On first use,
pip downloads it from the z3-solver package, and its checksum is verified.

Exit codes: 0 the tools are ready, 2 one is missing (the message says what to
install), 3 a file has the wrong checksum.`,
		Example: "  purgelab tools",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			tool, err := locateTLC(cmd)
			if err != nil {
				return err
			}
			fields := map[string]string{"java": tool.Java, "jar": tool.Jar, "tlc": tool.Build, "source": tool.Source}
			lines := fmt.Sprintf("java  %s\nTLC   %s\n", tool.Java, tool)
			if withZ3 {
				z3, err := locateZ3(cmd)
				if err != nil {
					return err
				}
				fields["z3"], fields["z3_version"] = z3.Path, z3.Version
				lines += fmt.Sprintf("Z3    %s\n", z3)
			}
			if jsonWanted(cmd) {
				return writeJSON(cmd.OutOrStdout(), fields)
			}
			_, err = io.WriteString(cmd.OutOrStdout(), lines)
			return err
		},
	}
	cmd.Flags().BoolVar(&withZ3, "z3", false, "also locate Z3, downloading it if necessary")
	return cmd
}

// locateTLC finds Java and TLC, downloading TLC on first use. A missing tool leaves the
// command undecided; a jar with the wrong checksum is bad input.
func locateTLC(cmd *cobra.Command) (tlc.Tool, error) {
	dir, err := toolDir()
	if err != nil {
		return tlc.Tool{}, undecidedBecause(undecided.ToolMissing, "%v", err)
	}
	tool, err := tlc.Find(cmd.Context(), dir, cmd.ErrOrStderr())
	return tool, toolError(cmd, err)
}

// locateZ3 finds the Z3 solver, in the same way as locateTLC finds TLC.
func locateZ3(cmd *cobra.Command) (proof.Z3, error) {
	dir, err := toolDir()
	if err != nil {
		return proof.Z3{}, undecidedBecause(undecided.ToolMissing, "%v", err)
	}
	z3, err := proof.FindZ3(cmd.Context(), dir, cmd.ErrOrStderr())
	return z3, toolError(cmd, err)
}

func toolError(cmd *cobra.Command, err error) error {
	switch {
	case err == nil:
		return nil
	case cmd.Context().Err() != nil:
		return undecidedBecause(undecided.Interrupted, "%v", err)
	case errors.Is(err, tlc.ErrMissing):
		return undecidedBecause(undecided.ToolMissing, "%v", err)
	}
	return &exitError{exitUsage, err}
}

// toolDir returns the directory for downloaded tools. Inside a checkout it is .tools, if that
// already holds TLC or the user has no cache directory. Otherwise it is the cache directory.
func toolDir() (string, error) {
	cache, err := tlc.CacheDir()
	if root, rootErr := models.Root(); rootErr == nil && (err != nil || tlc.HasJar(models.ToolFolder(root))) {
		return models.ToolFolder(root), nil
	}
	return cache, err
}

// tlcVersion describes the installed TLC without downloading one.
func tlcVersion(ctx context.Context) string {
	dir, err := toolDir()
	if err != nil {
		return "TLC: " + err.Error()
	}
	if os.Getenv("TLA2TOOLS_JAR") == "" && !tlc.HasJar(dir) {
		return "TLC is not installed yet: it is downloaded on first use, or by 'purgelab tools'"
	}
	tool, err := tlc.Find(ctx, dir, io.Discard)
	if err != nil {
		return "TLC: " + err.Error()
	}
	return tool.String()
}
