package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"purgelab/cmd/internal/queue"
	"purgelab/internal/batch"
	"purgelab/linearizability/run"
)

func newWorkerCmd() *cobra.Command {
	var f queueFlags
	var worker queue.Worker
	cmd := &cobra.Command{
		Use:   "worker --queue URL",
		Short: "Run the seeds of sweeps that a NATS queue hands out",
		Long: `Run the seeds that 'purgelab sweep --queue' publishes on a NATS server with
JetStream, one sweep after another, until interrupted. Workers can join and leave
at any time. A worker must be the same executable as the sweep.

If the sweep dies, repeat its command, and it resumes. Give concurrent sweeps different
queues, as in nats://HOST/NAME. The sweep trusts its workers' verdicts, so admit only
your own machines.

The login comes from PURGELAB_USER and PURGELAB_PASSWORD, PURGELAB_TOKEN or
PURGELAB_NATS_CREDS.

Exit codes: 0 interrupted, 2 the server is unreachable, 3 bad usage, or the login
or the build was refused.`,
		Example: `  purgelab worker --queue nats://localhost:4222
  purgelab worker --queue nats://nats.example.com/nightly --tls-ca ca.pem --jobs 8`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.url == "" {
				return usageError("--queue is required")
			}
			q, err := f.connect(cmd)
			if err != nil {
				return err
			}
			defer q.Close()
			worker.Validator = func() (*run.TraceJudge, error) { return traceValidator(cmd) }
			manyRuns()
			runs, err := worker.Run(cmd.Context(), q)
			if err != nil {
				return queueError(err)
			}
			if jsonWanted(cmd) {
				return writeJSON(cmd.OutOrStdout(), map[string]int{"runs": runs})
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s completed\n", plural(runs, "run"))
			return err
		},
	}
	f.add(cmd, "take seeds from the queue at this `URL`, nats://HOST[:PORT][/NAME]")
	cmd.Flags().IntVar(&worker.Jobs, "jobs", 0, "number of parallel runs (default: one per core)")
	addSpecFlag(cmd)
	return cmd
}

// queueFlags are the flags with which the commands sweep and worker connect to a NATS queue.
type queueFlags struct {
	url string
	tls tlsFlags
}

func (f *queueFlags) add(cmd *cobra.Command, usage string) {
	cmd.Flags().StringVar(&f.url, "queue", "", usage)
	f.tls.add(cmd.Flags())
	markNotReplayed(cmd.Flags(), "queue", "tls", "tls-ca", "tls-cert", "tls-key") // a replay is local
}

func (f *queueFlags) connect(cmd *cobra.Command) (q *queue.Queue, err error) {
	o := queue.Options{
		URL: f.url, User: os.Getenv("PURGELAB_USER"), Password: os.Getenv("PURGELAB_PASSWORD"),
		Token: os.Getenv("PURGELAB_TOKEN"), CredentialsFile: os.Getenv("PURGELAB_NATS_CREDS"),
		Notify: func(format string, args ...any) {
			fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: "+format+"\n", args...)
		},
	}
	if o.TLS, err = f.tls.config(); err != nil {
		return nil, &exitError{exitUsage, err}
	}
	o.Build = batch.Build()
	if q, err = queue.Connect(o); err != nil {
		return nil, queueError(fmt.Errorf("--queue: %w", err))
	}
	return q, nil
}

// queueError converts queue.ErrRefused, such as a bad address or login, into a usage error.
func queueError(err error) error {
	if errors.Is(err, queue.ErrRefused) {
		return &exitError{exitUsage, err}
	}
	return err
}
