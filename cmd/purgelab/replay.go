package main

import (
	"encoding/csv"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"purgelab/internal/cmdline"
)

// A printed command repeats every flag that was set, unless the flag's declaration has one of these
// annotations.
const (
	notReplayed = "purgelab-not-replayed"
	secret      = "purgelab-secret"
)

// markNotReplayed declares that flags cannot change the verdict of a single result: they name output
// files, select which results to compute, or share out the work.
func markNotReplayed(fs *pflag.FlagSet, names ...string) { annotate(fs, notReplayed, names) }

// markSecret declares that the values of flags may hold credentials, and must never be printed.
func markSecret(fs *pflag.FlagSet, names ...string) { annotate(fs, secret, names) }

func annotate(fs *pflag.FlagSet, annotation string, names []string) {
	for _, name := range names {
		if err := fs.SetAnnotation(name, annotation, []string{"true"}); err != nil {
			panic(err) // the flag does not exist: a bug of the caller
		}
	}
}

func marked(f *pflag.Flag, annotation string) bool { return f.Annotations[annotation] != nil }

// replayCommand returns the command line that runs cmd on args again.
func replayCommand(cmd *cobra.Command, args []string) string {
	return replayLine(cmd).Args(args...).String()
}

// replayLine returns cmd with the flags that were set, and no arguments. inapplicable names flags
// that cmd would refuse with the arguments that the caller adds.
func replayLine(cmd *cobra.Command, inapplicable ...string) *cmdline.Line {
	line := cmdline.New(strings.Fields(cmd.CommandPath())[1:]...)
	cmd.Flags().Visit(func(f *pflag.Flag) {
		switch {
		case marked(f, notReplayed), slices.Contains(inapplicable, f.Name):
		case marked(f, secret):
			line.Withheld(f.Name, f.Name)
		case f.NoOptDefVal != "":
			line.Flags("--" + f.Name + "=" + f.Value.String())
		default:
			for _, value := range flagValues(f) {
				line.Flag(f.Name, value)
			}
		}
	})
	return line
}

// flagValues returns the values, one for each use of the flag, that give f its present value.
func flagValues(f *pflag.Flag) []string {
	if f.Value.Type() == "stringToString" {
		text := f.Value.String()
		return []string{text[1 : len(text)-1]} // without the brackets
	}
	list, ok := f.Value.(pflag.SliceValue)
	if !ok {
		return []string{f.Value.String()}
	}
	values := slices.Clone(list.GetSlice())
	if len(values) == 0 {
		return []string{""} // an empty list replaces a default, such as a file's allowances
	}
	if f.Value.Type() == "stringSlice" {
		for i, value := range values {
			values[i] = csvField(value)
		}
	}
	return values
}

// csvField quotes an element of a list flag, which pflag parses as CSV.
func csvField(value string) string {
	if value == "" {
		return `""`
	}
	var b strings.Builder
	_ = csv.NewWriter(&b).WriteAll([][]string{{value}}) // a Builder does not fail
	return strings.TrimSuffix(b.String(), "\n")
}
