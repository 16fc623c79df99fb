package main

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// outputFlags are the flags, of any command, that name something to write.
var outputFlags = []string{"certificate", "defects", "html", "junit", "keep", "out", "reasons", "scenario", "state", "write-known"}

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
