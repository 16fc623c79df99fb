// Command purgelab model-checks the specification, simulates replicas under faults,
// checks client histories, and validates traces against the specification.
//
// Results go to standard output and everything else to standard error; with
// --json each result is one JSON object on a line of its own. The exit code is
// 0 for pass, 1 when a property is violated, 2 when no verdict was reached,
// and 3 for bad usage or unreadable input. A verdict that was not reached is
// never printed as pass.
//
// This package parses flags and prints, with one file per command; the work is done
// in cmd/internal and the library packages. The scripts in testdata/script test every
// command from the outside.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

func main() { os.Exit(program(os.Args[1:])) }

// program runs the command line and returns the exit code. The first interrupt cancels the context,
// so that the command saves its progress and reports undecided. A second one exits at once.
func program(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return execute(ctx, args, os.Stdout, os.Stderr)
}
