package userspec

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/internal/spelling"
	"purgelab/internal/text"
	"purgelab/traces"
	"purgelab/traces/tlc"
)

// unknownNameError describes a name that the specification lacks, and suggests the right one.
func unknownNameError(file string, u tlc.UnknownName) error {
	// alternatives suggests the similar names, or else lists all.
	alternatives := func(what string) string {
		if hint := spelling.Hint(u.Name, u.Known); hint != "" {
			return hint
		}
		if len(u.Known) == 0 {
			return "; there are no " + what
		}
		return fmt.Sprintf("; the %s are %s", what, excerpt.Line(strings.Join(slices.Sorted(slices.Values(u.Known)), ", "), 1000))
	}
	name := excerpt.Value(u.Name)
	var message string
	switch u.Kind {
	case "action":
		message = fmt.Sprintf("unknown action %q%s", name, alternatives("actions"))
	case "definition":
		message = fmt.Sprintf("%s is defined, but it is no action of the configuration's next-state relation%s", name, alternatives("actions"))
	case "init":
		message = "only the first event can be Init; put each run of the program in a file of its own"
	case "parameter":
		message = fmt.Sprintf("%s has no parameter %q%s", u.Owner, name, alternatives("parameters"))
	case "position":
		message = fmt.Sprintf("too many arguments: %s(%s) takes %s", u.Owner, strings.Join(u.Known, ", "), text.Plural(len(u.Known), "argument"))
	case "variable":
		message = fmt.Sprintf("unknown variable %q%s", name, alternatives("variables"))
	default:
		message = fmt.Sprintf("unknown field %q in %s%s", name, u.Owner, alternatives("fields"))
	}
	if u.Line == 0 {
		return fmt.Errorf("%w: %s", ErrSilent, message)
	}
	return &traces.LineError{File: file, Line: u.Line, Err: errors.New(message)}
}
