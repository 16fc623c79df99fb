// Command purgelabd runs purgelab's replica as a server, alone or in a cluster, with an HTTP
// API and a Kafka API. docs/server.md describes it.
//
// The log goes to standard error. The exit code is 0 after a clean stop, 1 if the node
// cannot start or fails, and 3 for bad usage.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/version"
	"purgelab/cmd/purgelabd/internal/daemon"
)

const (
	exitFailure = 1
	exitUsage   = 3 // as in purgelab
)

// main stops the node cleanly on the first signal. A second one ends the process at once.
func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	syscall.Umask(syscall.Umask(0) | 0o077) // the databases' native libraries create files for everyone to read
	daemon.PadHeap()
	os.Exit(execute(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// execute runs the command until ctx is done, and returns the exit code.
func execute(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	cmd := &cobra.Command{
		Use:   "purgelabd --data DIR",
		Short: "Serve replicated logs that can be purged",
		Long: `purgelabd runs purgelab's replica as a server, with an HTTP API and a Kafka API.
With only --data it is one node on loopback. With --id and --peers it is one of three
or five nodes, which must all be running when the cluster starts for the first time.

Listening beyond loopback needs mutual TLS or --insecure. SIGTERM stops the node cleanly.

Exit codes: 0 clean stop, 1 the node cannot start or has failed, 3 bad usage.`,
		Example: `  purgelabd --data data
  purgelabd --data n1 --id 1 --peers 127.0.0.1:9581,127.0.0.1:9582,127.0.0.1:9583`,
		Version: fmt.Sprintf("%s\n%s %s/%s", daemon.Version(), runtime.Version(), runtime.GOOS, runtime.GOARCH),
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return fmt.Errorf("unexpected argument %q: purgelabd takes flags, or the command restore", args[0])
			}
			return nil
		},
		SilenceErrors:     true,
		SilenceUsage:      true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	flags, parsed := daemon.NewFlags(cmd.Flags()), false
	cmd.RunE = func(*cobra.Command, []string) error {
		parsed = true
		d, err := daemon.Start(ctx, flags, stderr)
		if err != nil {
			return err
		}
		return d.Run(ctx)
	}
	cmd.AddCommand(restoreCommand(&parsed))
	cmd.SetVersionTemplate("purgelabd " + version.Number + ", revision {{.Version}}\n")
	cmd.SetArgs(args)
	cmd.SetOut(stdout)
	cmd.SetErr(stderr)
	switch err := cmd.ExecuteContext(ctx); {
	case err == nil:
		return 0
	case !parsed || errors.Is(err, daemon.ErrUsage):
		fmt.Fprintf(stderr, "purgelabd: %v\nRun 'purgelabd --help' for usage.\n", err)
		return exitUsage
	default:
		fmt.Fprintf(stderr, "purgelabd: %v\n", err)
		return exitFailure
	}
}
