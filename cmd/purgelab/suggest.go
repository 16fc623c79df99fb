package main

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// maxTypos is the largest edit distance at which a name is suggested.
const maxTypos = 2

// similar returns the names that are closest to a mistyped one, and those that begin with it.
func similar(typed string, names []string) []string {
	// cobra compares only the names of commands, so each name becomes one.
	var parent cobra.Command
	for _, name := range names {
		parent.AddCommand(&cobra.Command{Use: name, Run: func(*cobra.Command, []string) {}})
	}
	for typos := 1; typos <= maxTypos && typos < len(typed); typos++ {
		parent.SuggestionsMinimumDistance = typos
		if found := parent.SuggestionsFor(typed); len(found) > 0 {
			return found
		}
	}
	return nil
}

// didYouMean returns a line to append to an error message, or "" if there are no names to suggest.
func didYouMean(prefix string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "\nDid you mean '" + prefix + strings.Join(names, "' or '"+prefix) + "'?"
}

// suggestCommand suggests subcommands of cmd. It also finds one whose parent was left out, as in
// "purgelab prove".
func suggestCommand(cmd *cobra.Command, typed string) string {
	var names, nested []string
	for _, child := range cmd.Commands() {
		if !child.Hidden {
			names = append(names, child.Name())
		}
		for _, grandchild := range child.Commands() {
			if grandchild.Name() == typed {
				nested = append(nested, child.Name()+" "+typed)
			}
		}
	}
	return didYouMean(cmd.CommandPath()+" ", append(nested, similar(typed, names)...))
}

// flagSynonyms pairs the flags that mean the same in different commands.
var flagSynonyms = map[string]string{"nodes": "replicas", "replicas": "nodes"}

// suggestFlag suggests flags of cmd if err is about an unknown flag.
func suggestFlag(cmd *cobra.Command, err error) string {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return ""
	}
	typed := unknown.GetSpecifiedName()
	if letters := unknown.GetSpecifiedShortnames(); letters != "" { // one dash, as in -seed
		typed, _, _ = strings.Cut(letters, "=")
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	if other := flagSynonyms[typed]; slices.Contains(names, other) {
		return didYouMean("--", []string{other})
	}
	return didYouMean("--", similar(typed, names))
}

// rejectUnknownCommand validates the arguments of the root command, which takes none.
func rejectUnknownCommand(cmd *cobra.Command, args []string) error {
	if err := cobra.NoArgs(cmd, args); err != nil {
		return usageError("%w%s\nSee '%s --help'", err, suggestCommand(cmd, args[0]), cmd.CommandPath())
	}
	return nil
}

// explainFlagError returns the usage error for flags that cannot be parsed. The flags after a mistyped
// command are unknown too, so it reports that command instead.
func explainFlagError(cmd *cobra.Command, err error) error {
	if cmd.HasSubCommands() {
		if err := cmd.ValidateArgs(cmd.Flags().Args()); err != nil {
			return err
		}
	}
	return usageError("%w%s\nSee '%s --help'", flagError(err), suggestFlag(cmd, err), cmd.CommandPath())
}
