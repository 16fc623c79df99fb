package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// flagGroup lists the flags that a command's help shows under one title.
type flagGroup struct {
	title string
	flags []string
}

// mostUsedFlags is the title of a command's first group, which has the few flags that most users need.
const mostUsedFlags = "Most used flags"

// printFlagGroup describes the named flags under a title.
func printFlagGroup(cmd *cobra.Command, title string, names []string) {
	fmt.Fprintf(cmd.OutOrStdout(), "\n%s:\n%s", title, flagUsages(cmd, names))
}

// groupFlags makes a command's help show its flags in groups.
func groupFlags(cmd *cobra.Command, groups []flagGroup) {
	cmd.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		printIntroduction(cmd)
		for _, group := range groups {
			printFlagGroup(cmd, group.title, group.flags)
		}
	})
}

// printIntroduction prints a command's help without its flags.
func printIntroduction(cmd *cobra.Command) {
	fmt.Fprintf(cmd.OutOrStdout(), "%s\n\nUsage:\n  %s\n\nExamples:\n%s\n", cmd.Long, cmd.UseLine(), cmd.Example)
}

// flagUsages describes the named flags, in that order.
func flagUsages(cmd *cobra.Command, names []string) string {
	shown := pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	shown.SortFlags = false
	for _, name := range names {
		shown.AddFlag(cmd.Flag(name))
	}
	const shorthands = "    " // an empty column, because no flag has one
	var b strings.Builder
	for line := range strings.Lines(wrappedUsages(shown, helpWidth+len(shorthands))) {
		b.WriteString(strings.Replace(strings.TrimPrefix(line, shorthands), " (default [])", "", 1))
	}
	return b.String()
}

// wrappedUsages describes flags in lines of that width. It omits the "[=true|false]" that pflag puts after a switch.
func wrappedUsages(flags *pflag.FlagSet, width int) string {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	shown.SortFlags = false
	flags.VisitAll(func(original *pflag.Flag) {
		f := *original
		if f.Value.Type() == "bool" {
			f.Value = struct{ pflag.Value }{f.Value} // hides the method IsBoolFlag
		}
		shown.AddFlag(&f)
	})
	return shown.FlagUsagesWrapped(width)
}

func init() {
	cobra.AddTemplateFunc("usages", func(flags *pflag.FlagSet) string { return wrappedUsages(flags, helpWidth) })
}
