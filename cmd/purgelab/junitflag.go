package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"purgelab/internal/output"
	"purgelab/linearizability/verdict"
	"purgelab/linearizability/verdict/junit"
)

// junitFlag implements --junit. A command records its verdicts as JUnit test cases, which are written
// when it returns. The file shows a success only if the command exits with 0.
type junitFlag struct {
	path  string
	cases []junit.Case
}

// add registers --junit on cmd. It wraps cmd.RunE, which must be set.
func (j *junitFlag) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&j.path, "junit", "", "also write the verdicts to this `file` as JUnit XML")
	markNotReplayed(cmd.Flags(), "junit")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if j.path == "" {
			return run(cmd, args)
		}
		// Writing now detects a bad path early, and leaves no stale pass if the command is killed.
		if err := j.write(cmd, junit.Case{Name: cmd.Name(), Reason: "the command did not finish"}); err != nil {
			return &exitError{exitUsage, err}
		}
		err := run(cmd, args)
		if err != nil && codeOf(err) != j.verdict().ExitCode() {
			j.record(junit.Case{Name: cmd.Name(), Reason: err.Error()})
		}
		return errors.Join(err, j.write(cmd, j.cases...))
	}
}

// record adds a test case to the JUnit report.
func (j *junitFlag) record(c junit.Case) { j.cases = append(j.cases, c) }

// verdict returns the worst verdict of the recorded JUnit test cases.
func (j *junitFlag) verdict() verdict.Verdict {
	worst := verdict.Pass
	for _, c := range j.cases {
		worst = verdict.Worst(worst, c.Verdict)
	}
	return worst
}

func (j *junitFlag) write(cmd *cobra.Command, cases ...junit.Case) error {
	err := output.Write(j.path, junit.Kind, func(w io.Writer) error { return junit.Write(w, cmd.CommandPath(), cases...) })
	if err != nil {
		return fmt.Errorf("--junit: %w", err)
	}
	return nil
}
