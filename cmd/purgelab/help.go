package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/docs"
	"purgelab/internal/excerpt"
	"purgelab/internal/manual"
)

func newHelpCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND | WORDS]",
		Short: "Explain a command, or words that purgelab has printed",
		Long: `Print the help of a command, or what the manual says about some words: a class of
violation, a reason for an undecided verdict, an allowance, a guarantee, a property or
a term of the glossary. The manual is built in, so a page such as docs/history.md, or
one of its sections, can be named too. For any other name of the specification, such
as a property that TLC reports, its definition is printed.

Exit codes: 0 found, 3 the manual lacks the words.`,
		Example: `  purgelab help vectors run
  purgelab help position reused
  purgelab help durable-removal
  purgelab help NoFreshLoss
  purgelab help docs/history.md#tables`,
		RunE:              runHelp,
		ValidArgsFunction: completeHelp,
	}
}

func runHelp(cmd *cobra.Command, args []string) error {
	command, rest, err := cmd.Root().Find(args)
	if err == nil && len(rest) == 0 {
		return printCommandHelp(command)
	}
	m, err := manual.Read(docs.Files)
	if err != nil {
		return err
	}
	words := strings.Join(args, " ")
	var texts []string
	for _, e := range m.Find(words) {
		texts = append(texts, e.String())
	}
	if texts == nil {
		texts, err = specDefinitions(words)
	}
	switch {
	case err != nil:
		return err
	case texts != nil:
		_, err = fmt.Fprint(cmd.OutOrStdout(), strings.Join(texts, "\n"))
		return err
	case command.HasParent(): // the rest are its arguments, as in "help probe nats"
		return printCommandHelp(command)
	}
	similar := didYouMean(cmd.CommandPath()+" ", m.Suggest(words, subcommandNames(cmd.Root())))
	return usageError("help: no command and no entry of the manual is named \"%s\"%s", excerpt.Message(words), similar)
}

func printCommandHelp(cmd *cobra.Command) error {
	cmd.InitDefaultHelpFlag()
	return cmd.Help()
}

func subcommandNames(cmd *cobra.Command) (names []string) {
	for _, c := range cmd.Commands() {
		if !c.Hidden {
			names = append(names, c.Name())
		}
	}
	return names
}

func completeHelp(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	command, rest, err := cmd.Root().Find(args)
	if err != nil || len(rest) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	names := slices.DeleteFunc(subcommandNames(command), func(name string) bool { return !strings.HasPrefix(name, typed) })
	return names, cobra.ShellCompDirectiveNoFileComp
}
