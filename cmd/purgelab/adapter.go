package main

import (
	"embed"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/internal/spelling"
	"purgelab/linearizability/probe"
)

//go:embed adapters/*.py
var exampleAdapters embed.FS

func newAdapterCmd() *cobra.Command {
	names := []string{"redis", "sqlite"}
	return &cobra.Command{
		Use:   "adapter NAME",
		Short: "Print an example adapter for 'purgelab probe exec'",
		Long: `Print an adapter program in Python, to run or to adapt to your own broker.

  redis   Redis or Valkey Streams: opaque ids, trimming and consumer groups
  sqlite  a log with consecutive offsets in a SQLite database; it needs no server

docs/adapters.md describes the protocol.`,
		Example: `  purgelab adapter sqlite >adapter.py
  purgelab probe exec -- python3 adapter.py`,
		ValidArgs: names,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && args[0] != "exec" && slices.Contains(probe.Targets(), args[0]) {
				return usageError("'purgelab probe %s' needs no adapter; for another broker, name one adapter: %s", args[0], strings.Join(names, " or "))
			}
			if len(args) != 1 || !slices.Contains(names, args[0]) {
				return usageError("name one adapter: %s%s", strings.Join(names, " or "), didYouMean("", spelling.Similar(strings.Join(args, " "), names)))
			}
			source, err := exampleAdapters.ReadFile("adapters/" + args[0] + ".py")
			if err == nil {
				_, err = cmd.OutOrStdout().Write(source)
			}
			return err
		},
	}
}
