package main

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"purgelab/internal/output"
)

// outputFlags are the flags, of any command, that name something to write.
var outputFlags = []string{"certificate", "defects", "html", "junit", "keep", "out", "reasons", "scenario", "state", "write-known"}

// addForce gives --force to every command at or below cmd that has one of outputFlags, unless it has its own.
func addForce(cmd *cobra.Command) {
	flags := cmd.Flags()
	if flags.Lookup("force") == nil && slices.ContainsFunc(outputFlags, func(name string) bool { return flags.Lookup(name) != nil }) {
		flags.Bool("force", false, "replace output files that you have edited, or that have no checksum")
		markNotReplayed(flags, "force")
	}
	for _, below := range cmd.Commands() {
		addForce(below)
	}
}

// guardFiles tells package output which files the command must keep, until release is called.
func guardFiles(cmd *cobra.Command, args []string) (release func()) {
	unprotect, unforce := output.Protect(inputPaths(cmd, args)...), func() {}
	if forced, _ := cmd.Flags().GetBool("force"); forced { // a command without outputs lacks the flag
		unforce = output.Force()
	}
	return func() {
		unprotect()
		unforce()
	}
}

// inputPaths returns every word of the command line that may name an input file: the arguments, and
// the values of all flags but outputFlags.
func inputPaths(cmd *cobra.Command, args []string) []string {
	paths := slices.Clone(args)
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if list, ok := f.Value.(pflag.SliceValue); ok {
			paths = append(paths, list.GetSlice()...)
		} else if !slices.Contains(outputFlags, f.Name) {
			paths = append(paths, f.Value.String())
		}
	})
	return paths
}
