package main

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"purgelab/internal/excerpt"
	"purgelab/internal/spelling"
	"purgelab/traces/vectors/driver/client"
)

// This file explains the mistakes that end "purgelab vectors run" before its first case.

// caseHint suggests names for a case that does not exist. A number stands for the generated cases that have it.
func caseHint(typed string, names, written []string) string {
	wanted, err := strconv.Atoi(typed)
	if err != nil {
		return spelling.Hint(typed, slices.Concat(names, written))
	}
	return didYouMean("--case ", slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		number, err := strconv.Atoi(name[strings.LastIndexByte(name, '-')+1:])
		return err != nil || number != wanted
	}))
}

// helloError is adapterError for the adapter's first request.
func helloError(cmd *cobra.Command, err error) error {
	exit, ok := errors.AsType[*client.ExitError](err)
	if !ok || interrupted(cmd.Context(), err) {
		return adapterError(cmd, err)
	}
	var output strings.Builder
	if exit.Withheld != "" {
		output.WriteString("; " + exit.Withheld)
	}
	for line := range strings.Lines(exit.Stderr) {
		output.WriteString("\n  " + excerpt.Message(strings.TrimRight(line, "\r\n")))
	}
	return usageError("the adapter ended with %s before it had answered \"hello\"%s\n"+
		"An adapter for 'purgelab probe exec' has another protocol; docs/vectors.md has an example of this one.", exit.Status, &output)
}
