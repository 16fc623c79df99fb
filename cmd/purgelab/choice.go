package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// choice is a flag whose value is one of a few names; any other value is
// refused with the names that are legal.
type choice struct {
	value string
	legal []string
	// other, if not nil, accepts values beyond the names.
	other func(string) bool
	hint  string // what other accepts, for messages
	// listedBy is the command that lists the names, if they are too many for an error.
	listedBy string
}

func newChoice(value string, legal ...string) *choice {
	return &choice{value: value, legal: legal}
}

func (c *choice) String() string { return c.value }

// Type returns the placeholder for the flag's value in the help text.
func (c *choice) Type() string { return "name" }

func (c *choice) Set(s string) error {
	if slices.Contains(c.legal, s) || c.other != nil && c.other(s) {
		c.value = s
		return nil
	}
	if c.listedBy != "" {
		return fmt.Errorf("unknown name; '%s' lists the valid ones", c.listedBy)
	}
	return fmt.Errorf("must be one of %s", c.list())
}

// list returns the flag's legal values, formatted for help texts and error messages.
func (c *choice) list() string {
	all := c.legal
	if c.hint != "" {
		all = append(slices.Clip(all), c.hint)
	}
	return strings.Join(all, ", ")
}

// completeChoices lets the shell complete the values of a flag.
func completeChoices(cmd *cobra.Command, flag string, c *choice) {
	completeList(cmd, flag, c.legal)
}

// completeList lets the shell complete a flag's names, and a usage error suggest them.
func completeList(cmd *cobra.Command, flag string, legal []string) {
	err := cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(legal, cobra.ShellCompDirectiveNoFileComp))
	if err == nil && cmd.Flags().Lookup(flag) != nil {
		err = cmd.Flags().SetAnnotation(flag, legalValues, legal)
	}
	if err != nil {
		panic(err) // the flag does not exist: a bug of the caller
	}
}

// flagError formats the error for an invalid flag value, with the flag, the value and what is
// allowed.
func flagError(err error) error {
	var bad *pflag.InvalidValueError
	if !errors.As(err, &bad) {
		return err
	}
	reason := errors.Unwrap(bad)
	switch bad.GetFlag().Value.Type() {
	case "uint64":
		reason = errors.New("must be a non-negative integer")
	case "uint16":
		reason = errors.New("must be an integer from 0 to 65535")
	case "int", "int64":
		reason = errors.New("must be an integer")
	case "duration":
		reason = errors.New("must be a duration, such as 30s or 2m")
	case "bool":
		reason = errors.New("must be true or false")
	}
	return fmt.Errorf("--%s %s: %w", bad.GetFlag().Name, bad.GetValue(), reason)
}
