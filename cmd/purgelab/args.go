package main

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// subcommandPath is the command's path without the program name, which every error
// message already starts with.
func subcommandPath(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

// someOf returns a validator that requires at least one argument. The parameter what names the
// missing argument in the error message.
func someOf(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return usageError("%s: requires at least one %s\nSee '%s --help'", subcommandPath(cmd), what, cmd.CommandPath())
		}
		return nil
	}
}

// group makes cmd a parent of subcommands. By itself it prints its help, and it rejects an
// unknown subcommand.
func group(cmd *cobra.Command, of ...*cobra.Command) *cobra.Command {
	var names, examples []string
	for _, c := range of {
		names = append(names, c.Name())
		first, _, _ := strings.Cut(c.Example, "\n")
		examples = append(examples, first)
	}
	cmd.Example = strings.Join(examples, "\n")
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return usageError("%s %s: unknown subcommand; must be one of %s%s",
				subcommandPath(cmd), args[0], strings.Join(names, ", "), suggestCommand(cmd, args[0]))
		}
		return nil
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	cmd.AddCommand(of...)
	return cmd
}

// checkFlags rejects negative numbers and durations in any flag.
func checkFlags(cmd *cobra.Command) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if t := f.Value.Type(); err == nil && (t == "int" || t == "duration") && strings.HasPrefix(f.Value.String(), "-") {
			err = usageError("--%s %s: must not be negative", f.Name, f.Value)
		}
	})
	return err
}
