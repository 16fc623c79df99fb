package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// The command of 'purgelab record' gets the recorder's address in these ways.
const addressVariable, addressPlaceholder = "KAFKA_BOOTSTRAP_SERVERS", "{addr}"

// exitGrace is how long that command may take to exit after an interrupt.
const exitGrace = 5 * time.Second

// findCommand returns a usage error if the program of a command does not exist.
func findCommand(args []string) error {
	if len(args) > 0 {
		if _, err := exec.LookPath(args[0]); err != nil {
			return &exitError{exitUsage, err}
		}
	}
	return nil
}

// runRecorded runs a command with the recorder's address in place of the brokers'.
func runRecorded(cmd *cobra.Command, args []string, bootstrap, address string) error {
	child := exec.CommandContext(cmd.Context(), args[0])
	for _, arg := range args[1:] {
		if arg == bootstrap {
			arg = address
		}
		child.Args = append(child.Args, strings.ReplaceAll(arg, addressPlaceholder, address))
	}
	for _, variable := range os.Environ() {
		if name, value, _ := strings.Cut(variable, "="); value == bootstrap {
			variable = name + "=" + address
		}
		child.Env = append(child.Env, variable)
	}
	child.Env = append(child.Env, addressVariable+"="+address)
	child.Stdin, child.Stdout, child.Stderr = os.Stdin, os.Stdout, os.Stderr
	if jsonWanted(cmd) {
		child.Stdout = os.Stderr
	}
	child.Cancel, child.WaitDelay = func() error { return child.Process.Signal(os.Interrupt) }, exitGrace
	switch err := child.Run(); {
	case err == nil, child.ProcessState != nil && child.ProcessState.Success():
		return nil
	case cmd.Context().Err() != nil:
		return fmt.Errorf("the command %s was interrupted", args[0])
	default:
		return fmt.Errorf("the command %s failed: %w", args[0], err)
	}
}
