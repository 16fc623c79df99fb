package main

import (
	"context"
	"errors"
	"fmt"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/output"
	"purgelab/model/undecided"
)

// Exit codes, as every command uses them.
const (
	exitPass      = 0
	exitViolated  = 1 // a property is violated
	exitUndecided = 2 // time-out, tool missing, interrupted
	exitUsage     = 3 // bad usage or unreadable input
)

// exitError ends the program with a code. err is nil when the verdict that
// the code stands for has been printed already.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.err.Error()
}

func (e *exitError) Unwrap() error { return e.err }

// usageError returns an exitError for bad usage or input.
func usageError(format string, args ...any) error {
	return &exitError{exitUsage, fmt.Errorf(format, args...)}
}

// undecidedError is an exitError for a verdict that could not be reached. entryOf finds its entry in the manual.
func undecidedError(format string, args ...any) error {
	return &exitError{exitUndecided, fmt.Errorf(format, args...)}
}

// explainedAbove is an undecidedError that sums up an output whose parts have named their entries.
func explainedAbove(format string, args ...any) error {
	return undecidedBecause("", format, args...)
}

// undecidedBecause is an undecidedError that names its entry.
func undecidedBecause(name undecided.Name, format string, args ...any) error {
	return &exitError{exitUndecided, name.Because(format, args...)}
}

// exitWith converts an exit code into the error that a command returns to exit with that code.
func exitWith(code int) error {
	if code == exitPass {
		return nil
	}
	return &exitError{code: code}
}

// exitAfterParts ends a command whose verdict is the worst one of several checks.
func exitAfterParts(ctx context.Context, code int) error {
	switch {
	case code != exitUndecided:
		return exitWith(code)
	case ctx.Err() != nil:
		return undecidedBecause(undecided.Interrupted, "interrupted")
	}
	return undecidedBecause(undecided.PartUndecided, "a part of the check is undecided")
}

// entryOf returns the heading in the manual for the error that has ended a command, or "" if it needs none.
func entryOf(ctx context.Context, err error) undecided.Name {
	switch {
	case codeOf(err) != exitUndecided:
		return undecided.NameOf(err, "")
	case ctx.Err() != nil:
		return undecided.NameOf(err, undecided.Interrupted)
	case errors.Is(err, powerfs.ErrUnavailable):
		return undecided.NameOf(err, undecided.NoFUSE)
	}
	return undecided.NameOf(err, undecided.NotFinished)
}

// worse returns the more severe of two exit codes: bad input, then violated, then undecided, then
// pass.
func worse(a, b int) int {
	rank := func(code int) int {
		switch code {
		case exitUsage:
			return 3
		case exitViolated:
			return 2
		case exitPass:
			return 0
		}
		return 1
	}
	if rank(b) > rank(a) {
		return b
	}
	return a
}

// codeOf returns the exit code for a command's error. An error without a code, such as a full
// disk, means undecided.
func codeOf(err error) int {
	if err == nil {
		return exitPass
	}
	if errors.As(err, new(*output.Error)) {
		return exitUsage
	}
	var e *exitError
	if errors.As(err, &e) && !errors.Is(err, powerfs.ErrUnavailable) { // a missing FUSE is never the user's mistake
		return e.code
	}
	return exitUndecided
}
