package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"purgelab/cmd/purgelabd/internal/server"
)

// restorePause precedes each restore. Its incarnation counts seconds, so even a restore that directly follows
// another stays above the first few incarnations of that one.
const restorePause = 5 * time.Second

// restoreCommand returns the command "restore". It sets parsed once the command line is known to be valid.
func restoreCommand(parsed *bool) *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "restore --data DIR",
		Short: "Mark a data directory as restored from a backup",
		Long: `restore marks a data directory that was copied from a backup. Run it on every node
before you start any. The cluster then refuses all earlier sessions, and every position
that the backup lacks. It needs the right time, and takes five seconds.

A directory that was only moved does not need it.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if dir == "" {
				return errors.New("--data must name the data directory")
			}
			*parsed = true
			select {
			case <-time.After(restorePause):
			case <-cmd.Context().Done():
				return fmt.Errorf("%s was not marked: %w", dir, cmd.Context().Err())
			}
			if err := server.MarkRestored(dir, time.Now()); err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%s is marked as restored; start the nodes once all are marked\n", dir)
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "data", "", "the restored data `directory` (required)")
	return cmd
}
