package main

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"purgelab/internal/spelling"
	"purgelab/linearizability/probe"
)

// didYouMean returns a line to append to an error message, or "" if there are no names to suggest.
func didYouMean(prefix string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "\nDid you mean '" + prefix + strings.Join(names, "' or '"+prefix) + "'?"
}

// topics maps the words under which users look for a command to the commands that they want.
var topics = []struct{ words, commands []string }{
	{[]string{"tlc", "tla", "tla+", "model", "models", "model-check", "modelcheck"}, []string{"spec check"}},
	{[]string{"proof", "z3"}, []string{"spec prove"}},
	{[]string{"linearizability", "linearizable", "porcupine", "jepsen"}, []string{"sweep", "check"}},
	{[]string{"simulate", "simulation", "sim", "fuzz"}, []string{"sweep", "run"}},
	{[]string{"test", "tests", "verify"}, []string{"spec check", "sweep", "probe", "vectors run"}},
	{[]string{"history"}, []string{"check"}},
	{[]string{"shrink"}, []string{"minimize"}},
}

// suggestCommand suggests subcommands of cmd. It also finds a command by its topic, a target of the probe, and a command
// whose parent was left out, as in "purgelab prove".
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
	found := append(nested, spelling.Similar(typed, names)...)
	if cmd.HasParent() {
		return didYouMean(cmd.CommandPath()+" ", found)
	}
	if slices.Contains(probe.Targets(), typed) {
		found = []string{"probe " + typed}
	}
	for _, topic := range topics {
		// A command's own spelling takes precedence over a topic that is only similar.
		if slices.Contains(topic.words, strings.ToLower(typed)) || found == nil && spelling.Similar(typed, topic.words) != nil {
			found = topic.commands
		}
	}
	return didYouMean(cmd.CommandPath()+" ", found)
}

// legalValues is the annotation of a flag that lists the names which it takes.
const legalValues = "purgelab-legal-values"

// suggestValues suggests names for the values of cmd's flags that are not legalValues. A value may be a list, and may
// have the form NAME=VALUE. A choice has refused such values while it was parsed.
func suggestValues(cmd *cobra.Command) (lines string) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if _, checked := f.Value.(*choice); checked {
			return
		}
		values, legal := strings.Split(f.Value.String(), ","), f.Annotations[legalValues]
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, value := range values {
			if name, _, _ := strings.Cut(value, "="); !slices.Contains(legal, name) {
				lines += didYouMean("--"+f.Name+" ", spelling.Similar(name, legal))
			}
		}
	})
	return lines
}

// flagSynonyms maps a name that users try to the flag that has its meaning.
var flagSynonyms = map[string]string{"nodes": "replicas", "replicas": "nodes", "contract": "semantics"}

// suggestFlag suggests flags of cmd if err is about an unknown flag, and names if it is about the value of a choice.
func suggestFlag(cmd *cobra.Command, err error) string {
	if bad, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		if c, ok := bad.GetFlag().Value.(*choice); ok {
			similar := didYouMean("--"+bad.GetFlag().Name+" ", spelling.Similar(bad.GetValue(), c.legal))
			return cmp.Or(similar, didYouMean("--", flagsThatTake(cmd, bad.GetValue())))
		}
	}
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
	return didYouMean("--", spelling.Similar(typed, names))
}

// flagsThatTake returns "NAME VALUE" for each flag of cmd that has the value among its legalValues.
func flagsThatTake(cmd *cobra.Command, value string) (uses []string) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if slices.Contains(f.Annotations[legalValues], value) {
			uses = append(uses, f.Name+" "+value)
		}
	})
	return uses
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
