package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/history"
	"purgelab/linearizability/kafkarecord"
	"purgelab/linearizability/probe"
	"purgelab/linearizability/verdict/junit"
	"purgelab/model/undecided"
)

type recordCommand struct {
	kafkarecord.Options
	mechanism *choice
	timeout   time.Duration
	junit     junitFlag
}

func newRecordCmd() *cobra.Command {
	return group(&cobra.Command{Use: "record", Short: "Record the requests of any Kafka client on the wire, and check them"}, newRecordKafkaCmd())
}

func newRecordKafkaCmd() *cobra.Command {
	f := recordCommand{mechanism: newChoice(probe.Mechanisms()[0], probe.Mechanisms()...)}
	cmd := &cobra.Command{
		Use:   "kafka --bootstrap HOST:PORT --out FILE [-- COMMAND...]",
		Short: "Record Kafka's clients through a proxy, and check the history",
		Long: fmt.Sprintf(`Listen as a proxy for a Kafka-compatible cluster, and write its clients' requests to a
history. Read back their records and commits before each request that removes some, and
at the end. Then check the history as 'purgelab check' does. A pass accounts for every
acknowledged write. A removal or a commit that bypasses the proxy counts as the broker's.

Without a command, print the proxy's address, and record until Ctrl-C. With one, record
until it exits. The command gets the address in the variable %s, in
place of %s in its arguments, and in place of each argument or variable that equals
--bootstrap. If the command fails, the verdict is not a pass.

Clients may log in with SASL. The recorder's own requests then need
%s. The history holds no credentials, and only a
digest of each record. TLS cannot be recorded, and a frame may have %d MiB.
In the manual, docs/brokers.md has an example, and docs/checking.md says what is checked.

Exit codes: 0 pass, 1 the history is not linearizable, 2 undecided, 3 bad usage.`,
			addressVariable, addressPlaceholder, passwordLogin, kafkarecord.MaxFrame>>20),
		Example: `  purgelab record kafka --bootstrap localhost:9092 --out history.jsonl -- make test
  purgelab record kafka --bootstrap localhost:9092 --out history.jsonl -- kcat -b {addr} -P -t orders -l lines.txt
  purgelab record kafka --bootstrap localhost:19092 --listen localhost:9092 --out history.jsonl`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && cmd.ArgsLenAtDash() != 0 {
				return usageError("%s %s: a command must follow --", subcommandPath(cmd), args[0])
			}
			return nil
		},
		RunE: f.run,
	}
	fs := cmd.Flags()
	fs.StringSliceVar(&f.Bootstrap, "bootstrap", nil, "the `HOST:PORT` of one or more brokers (required)")
	fs.StringVar(&f.Out, "out", "", "write the history to this `file` (required)")
	fs.BoolVar(&f.Force, "force", false, "replace an earlier recording in --out")
	fs.StringVar(&f.Listen, "listen", "127.0.0.1:0", "the proxy's `HOST:PORT`; each further broker gets a free port of that host")
	fs.Var(f.mechanism, "sasl", "SASL mechanism of the recorder's own requests: "+f.mechanism.list())
	completeChoices(cmd, "sasl", f.mechanism)
	fs.StringSliceVar(&f.Allow, "allow", nil, "behaviours to tolerate besides those that the recording needs, as for 'purgelab check'")
	completeList(cmd, "allow", contract.OptionNames())
	fs.DurationVar(&f.Patience, "settle-timeout", 10*time.Second, "how long the final read may make no progress, and a removal may wait for the read before it")
	fs.DurationVar(&f.MaxDeletionDelay, "max-purge-delay", 0,
		"how long a broker may serve a deleted topic, or keep an ended transaction open (default "+contract.DefaultDeletionDelay+"; a deletion has no bound if a broker may have been cut off)")
	fs.DurationVar(&f.timeout, "timeout", 2*time.Minute, "time limit per partition of the check (0 leaves only the limit on search steps)")
	f.junit.add(cmd)
	return cmd
}

func (f *recordCommand) validate() error {
	switch {
	case len(f.Bootstrap) == 0:
		return usageError("--bootstrap: required, as the HOST:PORT of a broker")
	case f.Out == "" || f.Out == "-":
		return usageError("--out: required, as the file for the history")
	case f.Patience == 0:
		return usageError("--settle-timeout: must not be 0")
	}
	for _, address := range f.Bootstrap {
		if strings.Contains(address, "@") {
			return usageError("--bootstrap must not contain a login; set %s", passwordLogin)
		}
		host, port, err := net.SplitHostPort(address)
		if number, _ := strconv.ParseUint(port, 10, 32); err != nil || host == "" || number == 0 || number > 65535 {
			return usageError("--bootstrap %q: expected HOST:PORT", address)
		}
	}
	if _, _, err := net.SplitHostPort(f.Listen); err != nil {
		return usageError("--listen %q: expected HOST:PORT", f.Listen)
	}
	if _, err := contract.Declared(&history.Declaration{Semantics: "kafka", Allow: f.Allow}); err != nil {
		return usageError("--allow: %w", err)
	}
	return nil
}

// login returns nil if the environment has none.
func (f *recordCommand) login() sasl.Mechanism {
	user, password := os.Getenv("PURGELAB_USER"), os.Getenv("PURGELAB_PASSWORD")
	switch {
	case user == "":
		return nil
	case f.mechanism.value == "scram-sha-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	case f.mechanism.value == "scram-sha-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	}
	return plain.Auth{User: user, Pass: password}.AsMechanism()
}

func (f *recordCommand) run(cmd *cobra.Command, args []string) error {
	if err := f.validate(); err != nil {
		return err
	}
	if err := findCommand(args); err != nil {
		return err
	}
	begin := time.Now()
	summary, err := f.record(cmd, args)
	if err != nil {
		return err
	}
	if summary.Operations == 0 {
		cause := "the clients must connect to the recorder's address"
		if len(summary.Errors) > 0 {
			cause = strings.Join(summary.Errors, "; ")
		}
		return undecidedBecause(undecided.NothingRecorded, "no request to a partition was recorded: %s", cause)
	}
	var text strings.Builder
	line, err := f.check(cmd, &text)
	if err != nil {
		return err
	}
	f.junit.record(junit.Case{Name: line.File, Verdict: line.Verdict, Reason: line.Reason, Output: text.String(), Time: time.Since(begin)})
	if jsonWanted(cmd) {
		err = writeJSON(cmd.OutOrStdout(), recordLine{line, summary.Errors})
	} else {
		_, err = io.WriteString(cmd.OutOrStdout(), text.String())
	}
	if err != nil {
		return err
	}
	return exitWith(line.Verdict.ExitCode())
}

// recordLine is the verdict on a recording.
type recordLine struct {
	*checkLine
	// Errors lists what went wrong besides the broker's replies. Each prevents a pass.
	Errors []string `json:"errors,omitempty"`
}

// record returns when the history is complete. A first interrupt ends the recording, and a second the final read.
func (f *recordCommand) record(cmd *cobra.Command, args []string) (kafkarecord.Summary, error) {
	interrupts := make(chan os.Signal, 1) // never read: it keeps an interrupt from ending the process
	signal.Notify(interrupts, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(interrupts)
	f.SASL, f.Warn = f.login(), func(text string) { fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: %s\n", text) }
	recorder, err := kafkarecord.Start(cmd.Context(), f.Options)
	if err != nil && cmd.Context().Err() != nil {
		return kafkarecord.Summary{}, undecidedBecause(undecided.Interrupted, "interrupted")
	} else if err != nil {
		return kafkarecord.Summary{}, &exitError{exitUsage, err}
	}
	failure := f.serve(cmd, args, recorder.Address())
	ctx, stop := untilNextInterrupt(cmd)
	defer stop()
	return recorder.Finish(ctx, failure)
}

// untilNextInterrupt returns a context that the interrupt which has ended the recording does not cancel.
func untilNextInterrupt(cmd *cobra.Command) (context.Context, context.CancelFunc) {
	return signal.NotifyContext(context.WithoutCancel(cmd.Context()), os.Interrupt, syscall.SIGTERM)
}

// serve returns when the recording is to end.
func (f *recordCommand) serve(cmd *cobra.Command, args []string, address string) (err error) {
	switch {
	case len(args) > 0:
		fmt.Fprintf(cmd.ErrOrStderr(), "purgelab: recording at %s\n", address)
		return runRecorded(cmd, args, strings.Join(f.Bootstrap, ","), address)
	case jsonWanted(cmd):
		err = writeJSON(cmd.OutOrStdout(), map[string]string{"address": address})
	default:
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "recording at %s\n", address)
	}
	if err == nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "purgelab: give that address to the clients, and press Ctrl-C for the verdict")
		<-cmd.Context().Done()
	}
	return err
}

// check checks the history as 'purgelab check' does without flags.
func (f *recordCommand) check(cmd *cobra.Command, text io.Writer) (*checkLine, error) {
	defaults := &cobra.Command{}
	check := checkCommand{checker: addChecker(defaults), timeout: f.timeout}
	check.add(defaults)
	defaults.Flags().AddFlag(cmd.Flag("json"))
	ctx, stop := untilNextInterrupt(cmd)
	defer stop()
	defaults.SetContext(ctx)
	return check.check(defaults, text, []string{f.Out}, "")
}
